package config

import (
	"fmt"
	"strings"
	"testing"
)

// fileWith returns a file with the defaults on line 2, and with one queue on each line from 4.
func fileWith(defaults string, queues ...string) string {
	return "nats: {url: nats://n}\ndefaults: " + defaults + "\nqueues:\n- " + strings.Join(queues, "\n- ") + "\n"
}

// warningsOf gives the warnings of a valid text, as lines without the file name.
func warningsOf(t *testing.T, text string) []string {
	t.Helper()
	_, warnings, err := Parse("f.yaml", []byte(text), env(map[string]string{"EMPTY": ""}))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, w := range warnings {
		lines = append(lines, strings.TrimPrefix(w.String(), "f.yaml:"))
	}
	return lines
}

func TestAQueueMergesItsSettingsIntoTheDefaults(t *testing.T) {
	for _, c := range []struct{ defaults, own, want string }{
		{"ttl: 1h, timeout: 1m", "ttl: 2h", "ttl: 2h, timeout: 1m"},
		{"limits: {in_flight: 5, rate: 1/s}", "limits: {rate: 2/s}", "limits: {in_flight: 5, rate: 2/s}"},
		{"limits: {in_flight: 5}", "limits: ", "limits: {in_flight: 5}"},
		{"limits: {in_flight: 5}", "limits: {}", "limits: {in_flight: 5}"},
		{"fair_share: {by: cost, weights: {a: 2, b: 2}}", "fair_share: {weights: {b: 3, c: 4}}", "fair_share: {by: cost, weights: {a: 2, b: 3, c: 4}}"},
		{"fair_share: {weights: {'${T:-a}': 2}}", "fair_share: {weights: {a: 3}}", "fair_share: {weights: {a: 3}}"},
		{"plans: {a: {in_flight: 1, rate: 1/s}, b: {in_flight: 2}}, tenants: {x: a, y: a}", "plans: {a: {in_flight: 3}}, tenants: {y: b}",
			"plans: {a: {in_flight: 3, rate: 1/s}, b: {in_flight: 2}}, tenants: {x: a, y: b}"},
		{"default_priority: b", "priority_levels: [a, b]", "priority_levels: [a, b], default_priority: b"},

		// These are replaced.
		{"retry: {max_attempts: 9, backoff: [1s, 2s]}", "retry: {backoff: [3s]}", "retry: {max_attempts: 9, backoff: [3s]}"},
		{"priority_levels: [a, b, c]", "priority_levels: 2", "priority_levels: 2"},
		{"fair_share: {key_from: {header: X-T}}", "fair_share: {key_from: {json: t}}", "fair_share: {key_from: {json: t}}"},

		// Short forms keep the rest.
		{"fair_share: {by: cost}", "fair_share: true", "fair_share: {by: cost}"},
		{"fair_share: true", "fair_share: {by: cost}", "fair_share: {by: cost}"},
		{"steps: {max_bytes: 2MiB}", "steps: yes", "steps: {max_bytes: 2MiB}"},
		{"compress: {min_bytes: 5}", "compress: gzip", "compress: {min_bytes: 5}"},
		{"history: {max_age: 1h, max_jobs: 5}", "history: 2h", "history: {max_age: 2h, max_jobs: 5}"},
		{"history: {max_age: 1h, max_jobs: 5}", "history: true", "history: {max_age: 1h, max_jobs: 5}"},
		{"history: 1h", "history: {max_jobs: 5}", "history: {max_age: 1h, max_jobs: 5}"},

		// A queue switches off what it inherits, and on what the defaults switch off.
		{"fair_share: {by: cost}, history: 1h, steps: true, compress: true", "fair_share: false, history: 0s, steps: off, compress: none", ""},
		{"fair_share: {storage: true}", "fair_share: {enabled: false}", ""},
		{"dead_letters: {overflow: ring}", "dead_letters: false", "dead_letters: false"},
		{"timeout: 1m, ttl: 1h, priority_levels: 3, limits: {in_flight: 5}", "timeout: false, ttl: no, priority_levels: false, limits: false", ""},
		{"limits: {rate: 1/s, burst: 2, max_schedules_per_key: 3}", "limits: {burst: false, max_schedules_per_key: false}", "limits: {rate: 1/s}"},
		{"fair_share: {weights: {a: 2, b: 2}, key_from: {json: t}}", "fair_share: {weights: {a: false}, key_from: false}", "fair_share: {weights: {b: 2}}"},
		{"plans: {a: {}, off: {}}, tenants: {x: a}", "plans: {a: false}, tenants: {x: false, y: off}", "plans: {off: {}}, tenants: {y: off}"},
		{"fair_share: false, steps: false", "fair_share: true, steps: true", "fair_share: true, steps: true"},
		{"dead_letters: {enabled: false, max_age: 1h}", "dead_letters: true", "dead_letters: {max_age: 1h}"},
	} {
		text := fileWith("{"+c.defaults+"}", "{name: q, "+c.own+"}")
		if got, want := mustParse(t, text).Queues[0], mustQueue(t, c.want); got.Hash() != want.Hash() {
			t.Errorf("%sgives\n%+v, want\n%+v", text, got, want)
		}
		wantSameExpanded(t, text, nil)
	}
}

func TestOneQueuesSettingsReachNoOtherQueue(t *testing.T) {
	c := mustParse(t, fileWith("{preset: recommended, fair_share: {weights: {a: 2}}}", "{name: other, fair_share: {weights: {b: 3}, spare_slots: false}, storage: {size: 1GiB}}", "q"))
	diff(t, c.Queues[1], mustQueue(t, "preset: recommended, fair_share: {weights: {a: 2}}"))
}

func TestAQueueCanBeJustItsName(t *testing.T) {
	c := mustParse(t, "nats: {url: nats://n}\nqueues: [a, 007, '${Q:-c}', {name: d}]\n")
	diff(t, c.Queues, []Queue{defaultQueue("a"), defaultQueue("007"), defaultQueue("c"), defaultQueue("d")})
}

func TestProblemsOfDefaultsAreReportedOnceWhereTheyAreWritten(t *testing.T) {
	const shared = ": this setting cannot be shared by all queues: move it to one queue"
	for text, want := range map[string]string{
		fileWith("{name: a}", "q"):                            "2:12: defaults.name" + shared,
		fileWith("{sources: []}", "q"):                        "2:12: defaults.sources" + shared,
		fileWith("{subscribe: [a]}", "q"):                     "2:12: defaults.subscribe" + shared,
		fileWith("{schedules: []}", "q"):                      "2:12: defaults.schedules" + shared,
		fileWith("recommended", "q"):                          `2:11: defaults: expected a mapping such as {preset: recommended}, not the text "recommended"`,
		fileWith("{stepz: true}", "a", "b"):                   "2:12: defaults.stepz: unknown key: did you mean steps?",
		fileWith("{presets: recommended}", "a", "b"):          "2:12: defaults.presets: unknown key: did you mean preset?",
		fileWith("{size: 1GiB}", "a", "b"):                    "2:12: defaults.size: unknown key: did you mean storage.size?",
		fileWith("{preset: best}", "a", "b"):                  `2:20: defaults.preset: expected one of recommended, none, not the text "best"`,
		fileWith("{storage: {size: 1MiB}}", "a", "b"):         "2:28: defaults.storage.size: the value is 1MiB, and must be from 64MiB to 1048576GiB",
		fileWith("{ttl: 1h, ttl: 2h}", "a", "b"):              "2:21: defaults.ttl: this key appears twice, first on line 2: remove one of the two",
		fileWith("{ack_wait: 2h}", "a", "b"):                  "2:22: defaults.ack_wait: the value is 2h, and must be from 100ms to 1h",
		fileWith("{ack_wait: 2h}", "{name: a, ack_wait: 1s}"): "2:22: defaults.ack_wait: the value is 2h, and must be from 100ms to 1h",
		fileWith("{limits: {burst: 2}}", "a", "b"):            "2:28: queues[0].limits.burst: this setting needs a rate: set rate to a value such as 100/m",
		fileWith("{}", "{name: a, retry: false}"):             "4:20: queues[0].retry: expected a mapping such as {max_attempts: 5}, not false",
		fileWith("{}", "a", "a"):                              "5:3: queues[1].name: a appears twice, first on line 4: names must differ",
		fileWith("{}", "a.b"):                                 `4:3: queues[0].name: "a.b" is not a name: write 1 to 48 of A-Z a-z 0-9 _ -`,
		fileWith("{}", "name:a"):                              `4:3: queues[0]: expected a mapping such as {name: orders}, not the text "name:a": write a colon and a space between key and value`,
		minimal + "default: {preset: recommended}\n":          "4:1: default: unknown key: did you mean defaults?",
		minimal + "preset: recommended\n":                     "4:1: preset: unknown key: did you mean defaults.preset?",
		at(t, "queue", "timeout: false"):                      "queues[0].timeout: expected a duration such as 250ms, 30s, 2m or 720h, not false",
	} {
		if got := problems(t, text); len(got) != 1 || !strings.HasSuffix(got[0], want) {
			t.Errorf("%sgot  %s\nwant %s", text, strings.Join(got, "\n"), want)
		}
	}
}

func TestAnEmptyVariableInheritsASectionWithAWarning(t *testing.T) {
	text := fileWith("{history: 1h}", "{name: q, history: ${EMPTY}}")
	diff(t, warningsOf(t, text), []string{"4:22: queues[0].history: " + emptyVariableWarning})
}

func TestASingleActiveConsumerMustNotInheritAFairShare(t *testing.T) {
	const capsule = "capsules: [{name: c, queues: [ledger], single_active_consumer: true}]\n"
	want := []string{"2:24: queues[0].fair_share: queue ledger has a single active consumer, and this fair share would change the order of its jobs: " +
		"write fair_share: false on that queue, or fair_share: true if its tenants should take turns"}
	diff(t, problems(t, fileWith("{fair_share: true}", "{name: ledger, single_active_consumer: true}")), want)
	diff(t, problems(t, fileWith("{fair_share: true}", "ledger")+capsule), want)
	for own, want := range map[string]bool{"true": true, "false": false} {
		diff(t, mustParse(t, fileWith("{fair_share: true}", "{name: ledger, fair_share: "+own+"}")+capsule).Queues[0].FairShare.Enabled, want)
	}
	mustParse(t, fileWith("{fair_share: false}", "ledger")+capsule)
}

func TestInheritanceIsBounded(t *testing.T) {
	numbered := func(format string, n int) (list []string) {
		for i := range n {
			list = append(list, fmt.Sprintf(format, i))
		}
		return list
	}
	weights := func(n int) string {
		return "{preset: recommended, fair_share: {weights: {" + strings.Join(numbered("t%d: 2", n), ", ") + "}}}"
	}
	diff(t, len(mustParse(t, fileWith(weights(20), numbered("q%d", 1000)...)).Queues), 1000)
	diff(t, len(mustParse(t, fileWith(weights(1000), numbered("q%d", 50)...)).Queues[49].FairShare.Weights), 1000)
	diff(t, problems(t, fileWith(weights(1000), numbered("q%d", 1000)...)),
		[]string{"2:11: defaults: the queues inherit more than 500000 values together: move long lists of tenants to the queues that need them"})
	diff(t, problems(t, fileWith("{}", numbered("q%d", 1001)...)), []string{"4:1: queues: the list has 1001 items, but the limit is 1000"})
}
