package config

import (
	"regexp"
	"strings"
)

// This file keeps credentials out of error messages. Users sometimes write a secret in place of its file's path, and
// error messages end up in logs.

// Secret is a credential that is redacted when it is printed or encoded. Convert it to a string to use it.
type Secret string

// String returns a placeholder.
func (Secret) String() string { return "xxxxx" }

// GoString returns a placeholder.
func (s Secret) GoString() string { return s.String() }

// MarshalText returns a placeholder.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// isSecret reports whether the setting is a credential, or the path of a credentials file.
func (f field) isSecret() bool { return f.Tag.Get("secret") != "" }

// mayHoldSecret reports whether error messages must hide the value v. That applies to credential settings. It also
// applies to a scalar in place of the whole nats or tls section, which may be an address with a password, or a private key.
// Such a scalar is hidden if it comes from a variable, or has an @ but no URL scheme. A scalar in place of the outbox
// section is always hidden.
func (f field) mayHoldSecret(v value) bool {
	isSection := f.key == "nats" || f.key == "tls"
	return f.isSecret() || f.key == "outbox" || isSection && (v.expanded || strings.Contains(v.Value, "@") && !strings.Contains(v.Value, "://"))
}

// referenceForm matches the ways in which other tools refer to a secret. No hex or Base64 text with mixed case matches.
var referenceForm = regexp.MustCompile(strings.Join([]string{
	`^\$?[A-Za-z][A-Za-z+-]*:`,                      // file:/run/secrets/a, ENV:A, op://vault/a, C:\a
	`^(?i:env|os\.(get)?env|process\.env)\w*[.\[(]`, // ENV["A"], process.env.A
	`^(?i:env|file)=.`,
	"^([{<`]|[$#][{(]|%.*%$|@[./~])",      // templates, placeholders, commands, and curl's @FILE
	`^[a-z][a-z0-9_.-]*(/[a-z0-9_.-]+)+$`, // a relative path
	`^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$`,       // the bare name of a variable
}, "|"))

// foreignPrefix matches a reference in a setting that takes a path or a name.
var foreignPrefix = regexp.MustCompile(`^(?i:env|file):`)

// warnOfReference warns if a credential's path, or a user's name, begins like a reference that the agent does not follow.
func (d *decoder) warnOfReference(text, at string, f field) {
	const problem = "the value looks like a reference, but is taken literally: "
	if f.hasKind("user") {
		d.warn(foreignPrefix.MatchString(text), at, problem+"write ${NAME} for a variable")
	} else if f.isSecret() {
		d.warn(foreignPrefix.MatchString(text) && !strings.HasPrefix(text, "env:"), at, problem+"write only the path, or env:NAME in lower case")
	}
}

// wholeVariable matches a value that consists of one variable.
var wholeVariable = regexp.MustCompile(`^\$\{(\w+)(?::[-?][^}]*)?\}$`)

// checkInlineSecret reports a problem if a credential setting is a variable that expands to several lines. The variable
// then holds the content of a credentials file instead of its path.
func (d *decoder) checkInlineSecret(written, text, at string, f field) {
	if m := wholeVariable.FindStringSubmatch(written); m != nil && f.isSecret() && f.hasKind("path") {
		d.check(strings.Contains(text, "\n"), at, "the variable has several lines, but this setting takes a path: to read the content from the variable, write env:%s", m[1])
	}
}
