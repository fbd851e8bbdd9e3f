package config

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func parseEvents(text string) (*Config, string) {
	c, warnings, err := Parse("f.yaml", []byte("nats: {url: nats://a}\n"+text), nil)
	return c, fmt.Sprint(err, warnings)
}

func TestSubscribeIsChecked(t *testing.T) {
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf(`"t%d.>"`, i))
	}
	for queue, want := range map[string]string{
		`subscribe: [a.b, "a.*.c", "b.>", a.b.c.d.e.f.g.h]`:            "<nil> []",
		`subscribe: [a.b, a.b]`:                                        `"a.b" overlaps "a.b"`,
		`subscribe: ["a.>", "*.b"]`:                                    `"*.b" overlaps "a.>"`,
		`subscribe: ["a.>.b"]`:                                         `use ">" only as the last part`,
		`subscribe: ["a*"]`:                                            "mixes a wildcard with other characters",
		`subscribe: ["a b"]`:                                           "is not valid: write words separated by dots",
		`subscribe: [""]`:                                              "is not valid: write words separated by dots",
		`subscribe: ["a.b.c.d.e.f.g.h.>"]`:                             "has 9 parts",
		`subscribe: [` + strings.Join(many, ",") + `]`:                 "too many patterns",
		`subscribe: [a], limits: {max_messages_per_key: 5}`:            "cannot be combined with subscribe",
		`subscribe: [a], limits: {max_messages: 5, overflow: ring}`:    "A full queue drops no job for an event",
		`subscribe: [a], fair_share: {key_from: {json: tenant}}`:       "does not apply to events",
		`subscribe: [a], sources: [{stream: FL_EVENTS, subject: a.b}]`: "own event stream",
	} {
		if _, said := parseEvents("queues: [{name: q, " + queue + "}]"); !strings.Contains(said, want) {
			t.Errorf("%.80s: %s, want %q", queue, said, want)
		}
	}
}

func TestTheDefaultsOfEvents(t *testing.T) {
	c, said := parseEvents("events: {}\nqueues: [{name: q}]")
	if c == nil || *c.Events != DefaultEvents() {
		t.Fatalf("%+v, %s", c, said)
	}
	if stored, _ := json.Marshal(c.Queues[0]); strings.Contains(string(stored), "subscribe") {
		t.Errorf("older agents would see another definition: %s", stored)
	}
}

func TestAnOpenPatternCoversEveryLength(t *testing.T) {
	q := Queue{Subscribe: []string{"z", "a.b.c.d.e.>"}}
	if got, want := q.SubscriptionPatterns(), []string{"a.b.c.d.e.*", "a.b.c.d.e.*.*", "a.b.c.d.e.*.*.*", "z"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestASmallQueueThatNATSCopiesIntoIsAWarning(t *testing.T) {
	const none = "<nil> []"
	for queue, want := range map[string]string{
		`subscribe: [a], limits: {max_messages: 100}`:                    "A backlog of events then enters at about 100 jobs every 2s",
		`subscribe: [a], limits: {max_messages: 1999}`:                   "limits.max_messages",
		`subscribe: [a], limits: {max_bytes: 1MiB}`:                      "1048576 bytes every 2s",
		`sources: [{stream: S, subject: a}], limits: {max_messages: 10}`: "A backlog of source messages",
		`subscribe: [a], limits: {max_messages: 2000, max_bytes: 2MiB}`:  none,
		`limits: {max_messages: 100, max_bytes: 1MiB}`:                   none,
	} {
		if _, said := parseEvents("queues: [{name: q, " + queue + "}]"); !strings.Contains(said, want) {
			t.Errorf("%s: %s, want %q", queue, said, want)
		}
	}
}
