package config

import (
	"os"
	"regexp"
	"testing"
)

// wantSameExpanded checks that the expanded form of a valid text means the same, and needs no inheritance.
func wantSameExpanded(t *testing.T, text string, lookup func(string) (string, bool)) {
	t.Helper()
	want, _, _ := Parse("f.yaml", []byte(text), lookup)
	expanded, err := Expand("f.yaml", []byte(text), lookup)
	if err != nil {
		t.Fatal(err)
	}
	d := newDecoder("f.yaml", len(expanded), orNoVariables(lookup))
	got, _, err := d.parse(expanded)
	if err != nil || d.inherits {
		t.Fatalf("%s\nexpands to\n%s\n%v", text, expanded, err)
	}
	want.sized = nil
	diff(t, got, want)
}

func TestExpandKeepsSecretsAndVariablesUnlessItNeedsThem(t *testing.T) {
	const text = `# a comment
x-levels: &levels [a, b]
nats: {url: "nats://u:${SECRET}@n", creds: env:SECRET}
dashboard: {user_header: X-User, proxy_secret: ${SECRET}}
defaults: {preset: ${PRESET}, timeout: ${TIMEOUT:-1m}, storage: {size: ${SIZE}}}
queues:
  - name: ${NAME}
    priority_levels: *levels
    fair_share: ${ON}
    history: ${AGE}
    retry: {backoff: [1s, "${AGE}"]}
    plans: {empty: , '007': {in_flight: 1}}
    schedules: [{name: s, every: 1h, data: '{"a": "$$1"}'}]
`
	lookup := env(map[string]string{"SECRET": "0123456789abcdef", "PRESET": "recommended", "SIZE": "1GiB", "NAME": "q", "ON": "true", "AGE": "2h"})
	got, err := Expand("f.yaml", []byte(text), lookup)
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/expanded.golden")
	if *update {
		want, err = got, os.WriteFile("testdata/expanded.golden", got, 0o644)
	}
	if err != nil || string(got) != string(want) || regexp.MustCompile("0123456789|preset|size:").Match(got) {
		t.Errorf("got\n%s\nwant\n%s%v", got, want, err)
	}
	wantSameExpanded(t, text, lookup)
}
