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
// Such a scalar is hidden if it comes from a variable, or has an @ but no URL scheme.
func (f field) mayHoldSecret(v value) bool {
	isSection := f.key == "nats" || f.key == "tls"
	return f.isSecret() || isSection && (v.expanded || strings.Contains(v.Value, "@") && !strings.Contains(v.Value, "://"))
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
