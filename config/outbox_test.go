package config

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const besideOutbox = "nats: {embedded: {}}\nqueues: [{name: q}]\n"

func lookupOnly(name, value string) func(string) (string, bool) {
	return func(asked string) (string, bool) { return value, asked == name }
}

func TestTheOutboxTakesTheURLThatTheAppHas(t *testing.T) {
	for _, scheme := range []string{"postgres", "postgresql", "postgis", "postgresql+psycopg2", "postgresql+psycopg_async", "POSTGRES"} {
		url := scheme + "://app:hunter2@db/shop"
		for _, setting := range []string{"env:DATABASE_URL", `"${DATABASE_URL}"`, url} {
			lookup := lookupOnly("DATABASE_URL", url)
			c, warnings, err := Parse("f", []byte(besideOutbox+"outbox: {url: "+setting+"}"), lookup)
			if err != nil || len(warnings) > 0 {
				t.Fatalf("%s: %v, %v", setting, err, warnings)
			}
			if got, err := c.Outbox.DatabaseURL(lookup); string(got) != "postgresql://app:hunter2@db/shop" {
				t.Errorf("%s with %s: got %s, %v", setting, scheme, string(got), err)
			}
			encoded, _ := json.Marshal(c)
			if shown := fmt.Sprintf("%s %+v %#v", encoded, c.Outbox, c.Outbox); strings.Contains(shown, "hunter2") {
				t.Errorf("the URL is shown in %s", shown)
			}
		}
	}
}

func TestAWrongVariableOfTheOutboxIsNamedWithoutItsValue(t *testing.T) {
	for value, want := range map[string]string{
		" \n":                                    "the variable DATABASE_URL is not set, or is empty",
		"mysql://app:hunter2@db/shop":            "in the variable DATABASE_URL, the scheme mysql:// is not",
		"jdbc:postgresql://db?password=hunter2":  "the scheme jdbc:postgresql:// is not",
		`"postgres://app:hunter2@db/shop"`:       "remove the quotes",
		"host=db password=hunter2":               "is not a URL",
		"app:hunter2@db/shop?next=postgres://db": "is not a URL",
	} {
		lookup := lookupOnly("DATABASE_URL", value)
		c, _, err := Parse("f", []byte(besideOutbox+"outbox: {url: env:DATABASE_URL}"), lookup)
		if err != nil {
			t.Fatalf("%s: the file needs the variable: %v", value, err)
		}
		if _, err = c.Outbox.DatabaseURL(lookup); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q and no password", value, err, want)
		}
	}
}

func TestAWrongOutboxIsRefusedWithoutItsURL(t *testing.T) {
	const url = "postgres://app:hunter2@db/shop?password=hunter2"
	for section, want := range map[string]string{
		"{}":                                "this setting is missing",
		"true":                              "expected a mapping such as {url: env:DATABASE_URL}",
		url:                                 "expected a mapping",
		"${URL}":                            "expected a mapping",
		"[\"" + url + "\"]":                 "expected a mapping",
		"\n  url:" + url:                    "expected a mapping",
		"{url:postgres://db/hunter2}":       "in place of a key",
		"{\"" + url + "\"}":                 "in place of a key",
		"{url: [\"" + url + "\"]}":          "expected text",
		"{url: DATABASE_URL}":               "write env:NAME",
		"{url: $DATABASE_URL}":              "write env:NAME",
		"{url: /run/secrets/url}":           "write env:NAME",
		`{url: ""}`:                         "write env:NAME",
		`{url: "env:${URL}"}`:               "not followed by a variable's name",
		`{url: "env: URL"}`:                 "not followed by a variable's name",
		"{url: mysql://app:hunter2@db}":     "the scheme mysql://",
		`{url: "postgres://a:${hunter2@b"}`: "cannot be read as plain text",
		"{uri: env:DATABASE_URL}":           "unknown key",
	} {
		_, _, err := Parse("f", []byte(besideOutbox+"outbox: "+section), lookupOnly("URL", url))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q and no password", section, err, want)
		}
	}
}

func TestOnlyTheRelayNeedsTheVariableOfTheOutbox(t *testing.T) {
	for _, setting := range []string{"env:OUTBOX_TEST_URL", `"${OUTBOX_TEST_URL}"`} {
		path := filepath.Join(t.TempDir(), "fairlead.yaml")
		if err := os.WriteFile(path, []byte(besideOutbox+"outbox: {url: "+setting+"}"), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("OUTBOX_TEST_URL", "")
		if _, warnings, err := LoadForTools(path); err != nil || len(warnings) > 0 {
			t.Errorf("%s, for tools: %v, %v", setting, err, warnings)
		}
		if c, warnings, err := LoadDev(path, t.TempDir()); err != nil || c.Outbox != nil || !strings.Contains(fmt.Sprint(warnings), "relays no rows") {
			t.Errorf("%s, in development without the variable: %v, %v", setting, err, warnings)
		}
		t.Setenv("OUTBOX_TEST_URL", "postgres:///shop")
		if c, warnings, err := LoadDev(path, t.TempDir()); err != nil || c.Outbox == nil || len(warnings) > 0 {
			t.Errorf("%s, in development: %v, %v", setting, err, warnings)
		}
	}
}
