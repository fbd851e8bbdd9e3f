package config

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

// oneQueue is followed by the queue's settings, from line 4 on.
const oneQueue = "nats: {embedded: {}}\nqueues:\n  - name: q\n    "

var writersEnv = env(map[string]string{"HOME": "/home/ann", "BIG": "acme", "EMPTY": "", "N": "10\n"})

func TestSpellingsMeanTheSame(t *testing.T) {
	const q = oneQueue
	const noServer = "queues: [{name: q}]\n"
	for _, c := range [][2]string{
		{q + "\n---\n", q},
		{"---\n# head\n---\n" + q + "\n...\n", q},
		{"%YAML 1.2\n---\n" + q, q},
		{"x-defaults: &d\n  ttl: 1h\n" + q + "<<: *d", q + "ttl: 1h"},
		{q + "limits: {max_messages: 1e+06, max_bytes: 64Mi, rate: 100/min}", q + "limits: {max_messages: 1000000, max_bytes: 64MiB, rate: 100/m}"},
		{q + `limits: {in_flight: "10", max_messages: 1_000, overflow: Ring, rate: 0}`, q + "limits: {in_flight: 10, max_messages: 1000, overflow: ring}"},
		{q + "revision: ${N}", q + "revision: 10"},
		{q + "dead_letters: {max_age: 7d}", q + "dead_letters: {max_age: 168h}"},
		{q + "dead_letters: off", q + "dead_letters: {enabled: false}"},
		{q + "schedules: [{name: 1, every: 1 hour, key: 007, data: !!str 1.10}]", q + `schedules: [{name: "1", every: 1h, key: "007", data: "1.10"}]`},
		{q + "priority_levels: [high, low]\n    default_priority: Low", q + "priority_levels: [high, low]\n    default_priority: 1"},
		{q + "fair_share:\n      weights:\n        ${BIG}: 5", q + "fair_share: {weights: {acme: 5}}"},
		{q + "plans: {p: {}}\n    tenants: {'${BIG}': p}", q + "plans: {p: {}}\n    tenants: {acme: p}"},
		{q + "fair_share: yes", q + "fair_share: true"},
		{q + "compress: true", q + "compress: {}"},
		{q + "compress: gzip", q + "compress: {}"},
		{q + "compress: false\n    ttl: 0\n    history: 0", q},
		{q + "retry: {backoff: 5s, jitter: 20%}", q + "retry: {backoff: [5s], jitter: 0.2}"},
		{q + "\nlog: {level: WARNING}", q + "\nlog: {level: warn}"},
		{q + "\ncapsules: [{name: q, queues: q}]", q},
		{q + "\nlisten: {socket: 'unix:///a/b.sock', mode: 0o600}", q + "\nlisten: {socket: /a/b.sock, mode: '0600'}"},
		{noServer + "nats: {embedded: true}", q},
		{noServer + "nats: {embedded: {store_dir: ~/f}}", noServer + "nats: {embedded: {store_dir: /home/ann/f}}"},
		{noServer + "nats: {url: nats://n, creds: ~/c}", noServer + "nats: {url: nats://n, creds: /home/ann/c}"},
	} {
		got, warnings, err := Parse("f", []byte(c[0]), writersEnv)
		want, _, _ := Parse("f", []byte(c[1]), nil)
		if err != nil || len(warnings) > 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngives %+v %v %v\nwant  %+v", c[0], got, warnings, err, want)
		}
	}
}

func TestDoubtfulFilesLoadWithAWarning(t *testing.T) {
	for setting, want := range map[string]string{
		"fair_share: ${EMPTY}":                          "fair_share: the variable is empty",
		"limits: ${EMPTY}":                              "limits: the variable is empty",
		"fair_share: {weights: {'${UNSET}': 2}}":        "UNSET is not set",
		"fair_share: {weights: {'${BIG}': 2, acme: 3}}": "remove one of the two",
		"fair_share: {weights: {$BIG: 2}}":              "$BIG is taken literally",
		"fair_share: {weights: {“acme”: 2}}":            "typographic quotes",
		"fair_share: {weights: {'*': 2}}":               "not a wildcard",
		"limits: {rate: 0.5/s}":                         "is read as 30/m",
		"priority_levels: [low, high]":                  "highest level first",
		"plans: {Default: {in_flight: 1}}":              "lower case",
		"\nlisten: {socket: 'tcp://localhost:80'}":      "only on Unix sockets",
		"\nlisten: {socket: $HOME/a.sock}":              "$HOME is taken literally",
		"\nlisten: {socket: ~bob/a.sock}":               "~ is taken literally",
	} {
		_, warnings, err := Parse("f", []byte(oneQueue+setting), writersEnv)
		if err != nil || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("%s: got %v, %v; want the warning %q", setting, warnings, err, want)
		}
	}
}

func TestResultsOpenToEveryPublisherAreAWarning(t *testing.T) {
	for listen, want := range map[string]int{
		"{}": 1, "{allow_uids: [7, 8]}": 1, "{allow_uids: [7], allow_gids: [7]}": 1, "{allow_uids: [7]}": 0, "{publish_uids: [8]}": 0, "{publish_gids: [8]}": 0,
	} {
		text := "nats: {embedded: {}}\nqueues: [{name: q}]\ncapsules: [{name: c, queues: [q], allow_uids: [7]}]\nlisten: " + listen
		_, warnings, err := Parse("f", []byte(text), nil)
		if err != nil || len(warnings) != want || want == 1 && !strings.Contains(warnings[0].String(), "listen.publish_uids") {
			t.Errorf("listen: %s: %v, %v", listen, warnings, err)
		}
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	const schedule = "schedules:\n      - name: s\n        "
	for setting, want := range map[string]string{
		"ttl: 1h\n    retry:\n      jitter: 0\n    limits:\n      in_flight: 3\n     rate: 1/s\n    revision: 1": "f:9:6: the file is not YAML: did not find expected key: check the indentation",

		"ttl: 1h\n   revision: 1\nlog: {}": "f:5:4:",
		"ttl: 1h\n     revision: 1":        "indentation",
		schedule + "cron: */5 * * * *":     "begins with * in quotes",
		schedule + "cron: @daily":          "begins with @ in quotes",
		schedule + "data: note: hi":        "colon in quotes",
		schedule + `data: {"a": 1}`:        "put it in quotes",
		schedule + `data: "C:\Users"`:      "single quotes",
		"\nlisten: {probes_http: :9464}":   "begins with : in quotes",
		"\nlisten: {probes_http: [::1]:9}": "an IPv6 address in quotes",
		"\nnats:\n  url: [::1]:4222":       "an IPv6 address in quotes",
		"\nlisten: {probes_http: 9464}":    ":9464 for all interfaces",
		"\nlisten: {probes_http: false}":   `write ""`,
		"limits: {max_bytes: 64MB}":        "write 64MiB",
		"limits: {max_messages: 1,000}":    "a comma ends the value",
		"limits: {in_flight:3}":            "a colon and a space",
		"fair_share: {weights: {a:3}}":     "a space after the colon",
		"\n```":                            "code fence",
		"retry:\n      jitter:\u00a00":     "no-break",
		"retry:\n      jitter:0":           "a colon and a space",
		"retry: 3":                         "{max_attempts: 5}",
		"retry:\n      backoff: 1s, 5s":    "expected a list",
		"\u00a0ttl: 1h":                    "no-break",
		"\n---\nlog: {}":                   "a second YAML document",
	} {
		if _, _, err := Parse("f", []byte(oneQueue+setting), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", setting, err, want)
		}
	}
}

func TestAStoreInAFolderNamedTildeIsKept(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	if err := os.MkdirAll("~/store", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("f", []byte("nats: {embedded: {store_dir: ~/store}}\nqueues: [{name: q}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, warnings, err := Load("f")
	if err != nil || c.NATS.Embedded.StoreDir != "~/store" || len(warnings) != 1 {
		t.Errorf("got %+v, %v, %v", c, warnings, err)
	}
}

func TestANoBreakSpaceAfterAKeyIsFoundInItsOwnLine(t *testing.T) {
	text := messagesFor("nats:\n  url:\u00a0nats://nats:4222\n  prefix: fl\nqueues: [{name: q}]\n", "")
	if !strings.Contains(text, "f.yaml:2:") || !strings.Contains(text, "U+00A0") {
		t.Error(text)
	}
}
