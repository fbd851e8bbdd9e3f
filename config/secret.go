package config

import (
	"regexp"
	"strings"
)

// This file keeps credentials out of problems. People write a secret where its file belongs, and problems end up in logs.

// isSecret reports whether the field names the file of a credential.
func (f field) isSecret() bool { return f.Tag.Get("secret") != "" }

// mayHoldSecret reports whether a value must not be repeated in a problem. Besides the credentials, that is an address or a key in
// place of its whole section.
func (f field) mayHoldSecret(v value) bool {
	isSection := f.key == "nats" || f.key == "tls"
	return f.isSecret() || isSection && (v.expanded || strings.Contains(v.Value, "@") && !strings.Contains(v.Value, "://"))
}

// wholeVariable matches a value that consists of one variable.
var wholeVariable = regexp.MustCompile(`^\$\{(\w+)(?::[-?][^}]*)?\}$`)

// checkInlineSecret refuses a variable that has put the lines of a credentials file in place of its path.
func (d *decoder) checkInlineSecret(written, text, at string, f field) {
	if m := wholeVariable.FindStringSubmatch(written); m != nil && f.isSecret() {
		d.check(strings.Contains(text, "\n"), at, "the variable has several lines, but this setting takes a path: to read the content from the variable, write env:%s", m[1])
	}
}
