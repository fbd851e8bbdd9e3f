package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/base/parse"
)

// A kind describes how to parse and validate one type of setting value, such as a duration or a queue name.
type kind struct {
	expected string                    // names the type in "expected …, not …" messages
	form     *regexp.Regexp            // the pattern for text values and for the schema; nil allows any
	rule     string                    // describes the valid values, if expected and the range tag do not
	read     func(string) (any, error) // parses a value, with the errors of package parse; nil keeps it as text
	check    func(string) error        // an optional extra check of a text value
	raw      bool                      // the text may contain control characters
}

var (
	intForm    = regexp.MustCompile(`^[-+]?(0|[1-9][0-9]*)$`)
	numberForm = regexp.MustCompile(`^([-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$`)
	boolForm   = regexp.MustCompile(`^(true|True|TRUE|false|False|FALSE)$`)
	timeForm   = regexp.MustCompile(`^(0|[-+]?([0-9_.]+ ?[A-Za-zµ]+,? ?)+|P[0-9.WDTHMS]+|[0-9]+:[0-9]{2}:[0-9.]+)$`)
	sizeForm   = regexp.MustCompile(`^[0-9_.eE+]+ ?([KMGTkmgt][Ii])?([Bb]|bytes)?$`)
	rateForm   = regexp.MustCompile(`^(0?|[0-9.].*((/| per ).+|[Pp][SMsm]))$`)
	modeForm   = regexp.MustCompile(`^0o?[0-7]{3}$`)
	headerForm = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]{1,128}$")
	nameForm   = regexp.MustCompile(`^[A-Za-z0-9_-]{1,48}$`)
)

const (
	expectedDuration = "a duration such as 250ms, 30s, 2m or 720h"
	nameRule         = "write 1 to 48 of A-Z a-z 0-9 _ -"
)

// kinds holds all value kinds by name. A setting selects its kind with its `as` tag, or otherwise by the name of its Go
// type.
var kinds = map[string]*kind{
	"bool":             {expected: "true or false", form: boolForm, read: asReadFunc(parse.Bool)},
	"cancel":           {expected: "true, false or single", read: asReadFunc(parse.Bool)}, // decoder.set handles "single"
	"int":              {expected: "a whole number", form: intForm, read: readInt},
	"int64":            {expected: "a whole number", form: intForm, read: readInt},
	"uint32":           {expected: "a whole number", form: intForm, read: readInt},
	"float64":          {expected: "a number", form: numberForm, read: asReadFunc(parse.Float)},
	"levels":           {expected: "a number of levels, or a list of their names", form: intForm, read: readInt},
	"level":            {expected: "a level's number or name"},
	"fairshare.Weight": {expected: "a weight such as 3 or 0.5", form: numberForm, rule: "be above 0 and at most 1000, with at most three decimals", read: asReadFunc(parse.Weight)},
	"size":             {expected: "a size in bytes, KiB, MiB or GiB such as 64MiB", form: sizeForm, read: asReadFunc(parse.Size)},
	"time.Duration":    {expected: expectedDuration, form: timeForm, read: asReadFunc(parse.Duration)},
	"sync":             {expected: expectedDuration, form: regexp.MustCompile("^always$|" + timeForm.String()), read: readSync},
	"config.Rate":      {expected: "a rate such as 100/s, 600/m or 1000/h", form: rateForm, rule: "be from 1 to 1000000 in a second, a minute, an hour or a day", read: readRate},
	"config.CostRate":  {expected: "a rate such as 1000/s, 60000/m or 5000000/d", form: rateForm, rule: "be from 1 to 1000000000000 in a second, a minute, an hour or a day", read: readCostRate},
	"fs.FileMode":      {expected: `permission bits in octal such as "0660"`, form: modeForm, rule: `let the owner read and write, such as "0660"`, read: readMode},

	"agent":      {expected: "an agent's id", form: regexp.MustCompile(`^[A-Za-z0-9_.-]{0,253}$`), rule: "write up to 253 of A-Z a-z 0-9 _ - ."},
	"bucket":     {expected: "a bucket's name", form: regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`), rule: "write 1 to 64 of A-Z a-z 0-9 _ -"},
	"name":       {expected: "a name", form: nameForm, rule: nameRule}, // of a queue, a capsule or a schedule
	"level name": {expected: "a level's name", form: nameForm, rule: nameRule, check: rejectPatterns(`^[0-9]+$`, "a level's name cannot be a number: add a letter")},
	"plan":       {expected: "a plan's name", form: nameForm, rule: nameRule},
	"domain":     {expected: "a JetStream domain", form: regexp.MustCompile(`^[^\s.*>]{1,255}$`), rule: "write the server's domain, without spaces, dots or wildcards"},
	"prefix":     {expected: "a prefix", form: regexp.MustCompile(`^[a-z][a-z0-9_-]{0,15}$`), rule: "write a letter and up to 15 of a-z 0-9 _ -, in lower case"},
	"path":       {expected: "a path"},
	"folder":     {expected: "a path", check: rejectPatterns(`^$`, "the value is empty: write a path")},
	"socket":     {expected: "a path", check: checkSocket},
	"address":    {expected: "host:port", check: checkAddress},
	"server":     {expected: "a NATS address", check: checkServer},
	"user":       {expected: "a user's name"},
	"header":     {expected: "a header's name", form: headerForm, rule: "write a name such as X-Tenant", check: checkHeader},
	"field":      {expected: "a path of names", form: regexp.MustCompile(`^\.?[^.\s]+(\.[^.\s]+)*$`), rule: "write names with dots between, such as tenant.id"},
	"tenant":     {expected: "a tenant key", check: checkKey, raw: true},
	"template":   {expected: "a tenant key or a template"},
	"stream":     {expected: "a stream's name", form: regexp.MustCompile(`^[^\s.*>/\\]{1,255}$`), rule: "write it without spaces, dots, wildcards and slashes"},
	"subject":    {expected: "a subject", check: checkSubject},
	"topic":      {expected: "a topic, or a pattern of topics", check: checkPattern},
	"cron":       {expected: "a cron expression"},
	"zone":       {expected: "a time zone", check: checkZone},
	"job kind":   {expected: "a job's kind", check: checkJobKind},
	"lock":       {expected: "a lock's name", check: checkLockName},
	"data":       {expected: "text", raw: true},

	"header value":  {expected: "text"},
	"user header":   {expected: "a header's name", form: headerForm, rule: "write a name such as X-Forwarded-User", check: checkUserHeader},
	"public url":    {expected: "a URL", check: checkPublicURL},
	"config.Secret": {expected: "text"},
}

// oneOf formats the allowed values for an error message, as "one of a, b, c". It lists at most ten.
func oneOf(known []string) string { return "one of " + listOf(known, "or") }

// listOf joins at most ten words with commas. The number of further words follows the conjunction.
func listOf(words []string, conjunction string) string {
	if more := len(words) - 10; more > 0 {
		return fmt.Sprintf("%s, %s %d more", strings.Join(words[:10], ", "), conjunction, more)
	}
	return strings.Join(words, ", ")
}

// parseValue parses and validates a scalar value of the setting f. q is the queue in which to look up priority levels,
// and may be nil. parseValue can return a value together with an error, so that later checks can still use the value.
func (f field) parseValue(v value, q *Queue) (any, error) {
	k := f.kind
	switch {
	case v.Kind != yaml.ScalarNode && k.read == nil && v.Style&yaml.FlowStyle != 0 && (k.raw || k == kinds["template"]):
		return nil, fmt.Errorf("expected %s, not %s: put it in quotes", k.expected, v.describe())
	case v.Kind != yaml.ScalarNode:
		return nil, fmt.Errorf("expected %s, not %s", k.expected, v.describe())
	case k == kinds["level"]:
		return readLevel(v.Value, q)
	case f.hasKind("path", "folder", "socket") && !v.isQuoted() && !v.expanded && (boolForm.MatchString(v.Value) || numberForm.MatchString(v.Value)):
		return nil, fmt.Errorf("expected %s, not %s: put the value in quotes if it really is a path", k.expected, v.describe())
	case k.read == nil: // keep the text as written, so 007 keeps its zeros
		return v.Value, k.checkText(v.Value)
	}
	x, err := k.read(v.Value)
	switch {
	case errors.Is(err, parse.ErrSyntax):
		return nil, fmt.Errorf("expected %s, not %s", k.expected, v.describe())
	case errors.Is(err, parse.ErrRange), err == nil && x != SyncAlways && f.isOutOfRange(reflect.ValueOf(x)):
		return x, fmt.Errorf("the value is %s, and must %s", shorten(strings.TrimSpace(v.Value)), f.requirement())
	}
	return x, err
}

// requirement describes the valid values of the setting for an error message, as in "be from 1 to 100".
func (f field) requirement() string {
	low, high, _ := strings.Cut(f.Tag.Get("range"), " ")
	return cmp.Or(f.kind.rule, "be from "+low+" to "+high)
}

// isOutOfRange reports whether the number n violates the setting's range tag.
func (f field) isOutOfRange(n reflect.Value) bool {
	low, high, ranged := strings.Cut(f.Tag.Get("range"), " ")
	if !ranged {
		return false
	}
	x, _ := f.kind.read(low)
	y, _ := f.kind.read(high)
	least, most := reflect.ValueOf(x), reflect.ValueOf(y)
	if n.CanFloat() {
		return !(n.Float() >= least.Float() && n.Float() <= most.Float()) // NaN is out of range too
	}
	return n.Int() < least.Int() || n.Int() > most.Int()
}

// checkText validates a text value of this kind. It checks the encoding and the length, and then the kind's pattern and
// check function.
func (k *kind) checkText(s string) error {
	const most = 4096
	switch {
	case !utf8.ValidString(s) || !k.raw && strings.ContainsFunc(s, unicode.IsControl):
		return errors.New("the value has a control character or is not UTF-8")
	case len(s) > most:
		return fmt.Errorf("the value has %d bytes, but the limit is %d", len(s), most)
	case k.form != nil && !k.form.MatchString(s):
		return fmt.Errorf("%q is not %s: %s", shorten(s), k.expected, k.rule)
	case k.check != nil:
		return k.check(s)
	}
	return nil
}

// rejectPatterns returns a validation function. The arguments alternate between a regular expression and an error
// message. The function returns the message of the first expression that matches, or nil.
func rejectPatterns(pairs ...string) func(string) error {
	return func(s string) error {
		for pair := range slices.Chunk(pairs, 2) {
			if regexp.MustCompile(pair[0]).MatchString(s) {
				return errors.New(pair[1])
			}
		}
		return nil
	}
}

var (
	// checkHeader returns an error for a name that publishers cannot use for an application header.
	checkHeader = rejectPatterns(
		`(?i)^fairlead-header-.`, "the name has the prefix Fairlead-Header-: remove the prefix",
		`(?i)^(content-(type|encoding)$|nats-|fairlead-)`, "the value is not a valid name for an application header: write another name, such as X-Tenant")
	checkSubject = rejectPatterns(
		`^$|[ \t]`, "the value is not a subject: write words separated by dots, such as events.*.created",
		`(^|\.)(\.|$)`, "the subject has an empty token: remove the extra dot",
		`>\.`, `the wildcard ">" is not at the end of the subject: use ">" only as the last token`,
		`[^.][*>]|[*>][^.]`, `the subject mixes a wildcard with other characters: "*" or ">" must be a whole token`)
	checkPath = rejectPatterns(
		`^$`, "the value is empty: write a path",
		`^@`, "the value is an abstract socket, which has no owner and no file permissions: write a file path",
		`/$`, "the path names a folder: add the name of the socket file")
)

func checkSocket(path string) error {
	const most = 107 // the limit for a Unix socket's path on Linux
	if len(path) > most {
		return fmt.Errorf("the path has %d bytes, but the limit for a socket's path is %d: use a shorter folder", len(path), most)
	}
	return checkPath(path)
}

// checkAddress returns an error unless s is a host:port address, or is empty to turn the listener off.
func checkAddress(s string) error {
	if on, isSwitch := readSwitch(s); isSwitch && !on {
		return errors.New(`this setting takes an address, not a boolean: write "" to switch the listener off`)
	}
	if port, err := strconv.ParseUint(s, 10, 16); err == nil {
		return fmt.Errorf("the address is a port without a host: write 127.0.0.1:%d, or :%[1]d for all interfaces", port)
	}
	_, port, err := net.SplitHostPort(cmp.Or(s, ":0"))
	if err != nil {
		return fmt.Errorf("%q is not host:port: write 127.0.0.1:PORT, or :PORT for all interfaces", shorten(s))
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || strconv.FormatUint(n, 10) != port {
		return fmt.Errorf("%q has no port number from 0 to 65535", shorten(s))
	}
	return nil
}

// checkServer returns an error if s is not a valid NATS server URL. The error never includes the URL, which may contain
// a password.
func checkServer(s string) error {
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" {
		return errors.New("expected a NATS address: write nats://HOST:4222")
	}
	if !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme) {
		return fmt.Errorf("the scheme %s:// is not one of nats://, tls://, ws://, wss://", shorten(u.Scheme))
	}
	if hasStrayAt(u) && !strings.HasPrefix(u.Scheme, "ws") { // only WebSocket addresses have a path
		return errors.New("the password or token has a character that ends the address: write / as %2F, ? as %3F and # as %23")
	}
	return nil
}

// checkKey returns an error if a tenant's key exceeds 128 bytes after it is escaped for a NATS subject. Each escaped
// byte takes three bytes.
func checkKey(key string) error {
	const most = 128
	if n := 3*len(key) - 2*len(notInID.ReplaceAllString(key, "")); n > most {
		return fmt.Errorf("a tenant's key is limited to %d bytes, but this key has %d. Any byte outside [A-Za-z0-9_-] counts three times", most, n)
	}
	return nil
}

func checkZone(name string) error {
	if _, err := time.LoadLocation(name); err != nil || name == "" || name == "Local" {
		return errors.New("the value is not a time zone: write a name such as Europe/Berlin, or UTC")
	}
	return nil
}
