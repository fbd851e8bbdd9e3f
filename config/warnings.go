package config

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// This file detects values that are valid but probably mistaken. It only warns, because files with such values must
// keep loading.

// foreignVariable matches the variable syntax of shells, Kubernetes and Windows, which this package does not expand.
var foreignVariable = regexp.MustCompile(`(?:^|/)(\$[A-Z0-9_]+\b|\$\(\w+\)|%[A-Z_]{3,}%)`)

// textWarning returns a warning if a value has unsupported variable syntax, surrounding white space or typographic
// quotes, and "" otherwise. written is the value in the file, and text is the value after expansion. If secret is true,
// the warning does not quote the value.
func textWarning(written, text string, secret bool) string {
	name := func(shown string) string {
		if secret {
			return "the value"
		}
		return shown
	}
	if m := foreignVariable.FindStringSubmatch(written); m != nil {
		return name(shorten(m[1])) + " is taken literally: write ${NAME} for a variable, or $$ for a dollar sign"
	}
	switch {
	case strings.TrimSpace(text) != text:
		return name(strconv.Quote(shorten(text))) + " begins or ends with white space, which becomes part of the value: remove the white space"
	case strings.TrimLeft(text, "“‘„") != text:
		return `typographic quotes become part of the value: write plain quotes (")`
	}
	return ""
}

// hasKind reports whether the setting's kind is one of the named entries of kinds.
func (f field) hasKind(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return f.kind == kinds[name] })
}

// warnOfSpelling warns if a text setting looks mistyped, or if a rate had to be converted to a supported period.
// written is the value in the file, and text is the value after expansion.
func (d *decoder) warnOfSpelling(written, text, at string, f field) {
	switch {
	case f.hasKind("path", "folder", "socket", "user", "tenant", "template", "stream", "header", "field", "address"):
		warning := textWarning(written, text, f.isSecret())
		d.warn(warning != "", at, "%s", warning)
		d.warnOfReference(text, at, f)
	case f.hasKind("config.Rate", "config.CostRate"):
		if r, err := parse.Rate(text); err == nil && r.Converted {
			d.warn(true, at, "the value is read as %s, because a rate must be per second, minute, hour or day", CostRate{r.Count, r.Per})
		}
	}
}

// resolvePath expands a leading ~/ in a path setting, and removes the unix: prefix from a socket setting. It returns
// the values of all other settings unchanged.
func (d *decoder) resolvePath(path, at string, f field) string {
	if !f.hasKind("path", "folder", "socket") {
		return path
	}
	if f.hasKind("socket") {
		if rest, ok := strings.CutPrefix(path, "unix:"); ok && strings.Trim(rest, "/") != "" {
			path = strings.TrimPrefix(rest, "//")
		}
		d.warn(parse.IsNetworkAddress(path), at, "the value looks like a network address, but is used as a file name. "+
			"The agent serves only on Unix sockets. Write a path such as /run/fairlead/agent.sock")
	}
	if !strings.HasPrefix(path, "~") || path == "~" { // a lone ~ is YAML's null
		return path
	}
	home, _ := d.lookup("HOME")
	switch {
	case home == "" || !strings.HasPrefix(path, "~/"):
		d.warn(true, at, "~ is taken literally here: write the full path. The agent expands ~/ only at the start of a path, and only if HOME is set")
	case !f.hasKind("socket") && d.exists != nil && d.exists(path):
		// Earlier versions took ~ literally. Keep using that path, so that existing data is not left behind.
		d.warn(true, at, "./%s exists in a folder that is literally named ~, so the agent uses that path. Move it to your home folder, or start the path with ./ to keep it there", path)
	default:
		return filepath.Join(home, path[len("~/"):])
	}
	return path
}

// keyName returns a user-defined mapping key, such as a tenant or plan name, with its variables expanded. taken holds
// the other keys of the mapping. If expansion fails or gives an empty or duplicate name, keyName warns and returns the
// key as written.
func (d *decoder) keyName(key *yaml.Node, at string, taken map[string]pair) string {
	name, warning := key.Value, ""
	if d.lookup == nil {
		return name
	}
	if strings.Contains(name, "${") {
		expanded, err := expand(name, d.lookup)
		other, twice := taken[expanded]
		switch {
		case err != nil:
			warning = "this key is taken literally, because its variable cannot be expanded: " + err.Error()
		case expanded == "":
			warning = "the variable is empty, so the key is taken literally: write ${VAR:-default}"
		case twice:
			warning = fmt.Sprintf("this key expands to %q, which is already set on line %d: remove one of the two", shorten(expanded), other.key.Line)
		default:
			name = expanded
			taken[name] = pair{key: key}
		}
	}
	if strings.HasPrefix(name, "*") || strings.HasSuffix(name, "*") {
		warning = "* is not a wildcard here, so this key names one tenant: use plans.default for all other tenants"
	}
	if warning = cmp.Or(warning, textWarning(key.Value, name, false)); warning != "" {
		d.warnAt(key, join(at, key.Value), "%s", warning)
	}
	return name
}

// warnOfNames warns about misleading names: a level "low" that outranks the level "high", or a plan that is called
// "default" with different capitalisation.
func (d *decoder) warnOfNames(c *Config) {
	for i, q := range c.Queues {
		at := index("queues", i)
		low, noLow := parse.Name("low", q.LevelNames)
		high, noHigh := parse.Name("high", q.LevelNames)
		d.warn(noLow == nil && noHigh == nil && low < high, at+".priority_levels", "this order gives \"low\" a higher priority than \"high\": list the highest level first")
		plans := slices.Sorted(maps.Keys(q.Plans))
		if n, err := parse.Name(DefaultPlan, plans); err == nil && plans[n] != DefaultPlan {
			d.warn(true, join(at+".plans", plans[n]), `this plan is not the default plan: to apply it to all tenants without a plan, name it "default" in lower case`)
		}
	}
}

// warnOfOpenResults warns if a capsule restricts who may pull, while every user of the socket may publish. Publishers
// can look up jobs, so the restriction does not protect the jobs' results.
func (d *decoder) warnOfOpenResults(c *Config) {
	l := &c.Listen
	if d.dev || len(l.PublishUIDs)+len(l.PublishGIDs) > 0 {
		return
	}
	within := func(some, all []uint32) bool {
		return !slices.ContainsFunc(some, func(id uint32) bool { return !slices.Contains(all, id) })
	}
	for i, capsule := range c.Capsules {
		setting := ".allow_uids"
		if len(capsule.AllowUIDs) == 0 {
			setting = ".allow_gids"
		}
		restricted := len(capsule.AllowUIDs)+len(capsule.AllowGIDs) > 0
		allMayPull := len(l.AllowUIDs)+len(l.AllowGIDs) > 0 && within(l.AllowUIDs, capsule.AllowUIDs) && within(l.AllowGIDs, capsule.AllowGIDs)
		d.warn(restricted && !allMayPull, index("capsules", i)+setting, "this setting does not protect results. Every user who can connect may publish, "+
			"and publishers can read the outputs and errors of jobs. Set listen.publish_uids or listen.publish_gids")
	}
}
