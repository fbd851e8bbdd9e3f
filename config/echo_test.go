package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode"
)

// messagesFor returns all problems and warnings of a file whose only variable is SECRET.
func messagesFor(text, secret string) string {
	_, warnings, err := Parse("f.yaml", []byte(text), func(name string) (string, bool) { return secret, name == "SECRET" })
	if invalid, ok := errors.AsType[*Invalid](err); ok {
		warnings = append(warnings, invalid.Problems...)
	}
	return fmt.Sprint(warnings)
}

func TestProblemsEscapeInvisibleCharacters(t *testing.T) {
	for _, setting := range []string{
		`queues: [{name: q, schedules: [{name: s, cron: "0 3 * * * X"}]}]`,
		`queues: [{name: q, schedules: [{name: s, cron: "@X"}]}]`,
		`queues: [{name: q, ttl: "${A:?X}"}]`,
		`queues: [{name: q, tenants: {"${A:?X}": a}, plans: {a: {weight: 1}}}]`,
		`queues: [{name: q, sources: [{stream: S, subject: a, key: "{{X}}b"}]}]`,
		`queues: [{name: q, priority_levels: ["X", "X"]}]`,
		"queues: [{name: q}]\ncapsules: [{name: c, queues: [\"X\"]}]",
	} {
		for _, escape := range []string{`\u202e`, `\u2066`, `\u200b`, `\e`, `\n`, `\u009b`} {
			text := messagesFor("nats: {embedded: {}}\n"+strings.ReplaceAll(setting, "X", "a"+escape+"b"), "")
			if text == "[]" || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Errorf("%s with %s: %q", setting, escape, text)
			}
		}
	}
}

func TestProblemsDoNotRepeatSecrets(t *testing.T) {
	const address = "nats://app:hunter2@nats:4222"
	for _, c := range []struct{ nats, secret, want string }{
		{"${SECRET}", address, "expected a mapping"},
		{"${SECRET}", "app:hunter2@nats", "expected a mapping"},
		{"nats://app:hunter2" + strings.Repeat("x", 80) + "@nats", "", "nats://xxxxx@nats"},
		{`{url: "${UNSET-` + address + `}"}`, "", "not a variable's name"},
		{`{url=` + address + `}`, "", "unknown key"},
		{`{url: "${SECRET}"}`, "nats://hunter2/x@nats:4222", "%2F"},
		{`{url: "${SECRET}"}`, "nats://app:4#hunter2@nats:4222", "%23"},
		{`{embedded: {listen: "${SECRET}"}}`, address, "host:port"},
		{`{url: "nats://n", tls: "${SECRET}"}`, "hunter2", "expected a mapping"},
		{`{url: "nats://n", token_file: "${SECRET}"}`, "hunter2 ", "white space"},
		{`{url: "nats://n", token_file: $HUNTER2}`, "", "taken literally"},
		{`{url: "nats://n", token_file: 2222222}`, "", "expected a path"},
		{`{url: "nats://n", creds: "${SECRET}"}`, "-----BEGIN\nhunter2", "env:SECRET"},
		{`{url: "nats://n", tls: {cert: c, key: "${SECRET}"}}`, "-----BEGIN\nhunter2", "env:SECRET"},
	} {
		text := messagesFor("queues: [{name: q}]\nnats: "+c.nats, c.secret)
		if !strings.Contains(text, c.want) || strings.Contains(strings.ToLower(text), "hunter2") || strings.Contains(text, "2222222") {
			t.Errorf("%s with %q: %s, want %q", c.nats, c.secret, text, c.want)
		}
	}
}
