package config

import "testing"

func TestMergesThatMisleadGetAWarning(t *testing.T) {
	const start = `nats: {url: nats://n}
x-defaults: &d
  fair_share: &share {by: time, spare_slots: true, weights: {a: 2}}
  history: 24h
  limits: &limits {max_bytes: 1GiB}
queues:
- `
	loses := func(place, line, settings string) []string {
		return []string{place + ": this replaces the whole merged (<<) value of line " + line + ", so the queue loses " + settings + ". " + defaultsAdvice}
	}
	unordered := []string{"3:3: queues[0].fair_share: queue q has a single active consumer, and this merged (<<) fair_share changes the order of its jobs: " +
		"write fair_share: false on that queue. The top-level defaults: {preset: recommended} gives such a queue no fair share",
		"3:46: queues[0].fair_share.spare_slots: this setting has no effect while fair_share is off, or with a single active consumer"}
	for queue, want := range map[string][]string{
		"{name: q, <<: *d}": nil,
		"{name: q, <<: *d, limits: {<<: *limits, in_flight: 5}}":                              nil,
		"{name: q, <<: *d, limits: {max_bytes: 2GiB}, history: {max_jobs: 5}}":                nil,
		"{name: q, <<: *d, fair_share: false, single_active_consumer: true}":                  nil,
		"{name: q, fair_share: true, single_active_consumer: true}":                           nil,
		"{name: q, <<: *d, limits: {in_flight: 5}}":                                           loses("7:21: queues[0].limits", "5", "max_bytes"),
		"{name: q, <<: *d, limits: }":                                                         loses("7:21: queues[0].limits", "5", "max_bytes"),
		"{name: q, <<: *d, fair_share: true}":                                                 loses("7:21: queues[0].fair_share", "3", "by, spare_slots, weights"),
		"{name: q, <<: *d, fair_share: {weights: {b: 3}}}":                                    loses("7:21: queues[0].fair_share", "3", "by, spare_slots, weights.a"),
		"{name: q, fair_share: {<<: *share, weights: {b: 3}}}":                                loses("7:38: queues[0].fair_share.weights", "3", "a"),
		"{name: q, <<: *d, single_active_consumer: true}":                                     unordered,
		"{name: q, <<: *d}\ncapsules: [{name: c, queues: [q], single_active_consumer: true}]": unordered,
		"{name: q, <<: *d}\n- emails":                                                         {"8:3: queues[1]: this queue gets none of the settings that other queues merge (<<). " + defaultsAdvice},
	} {
		t.Run(queue, func(t *testing.T) { diff(t, warningsOf(t, start+queue+"\n"), want) })
	}
}

func TestAKeyTwiceUnderAnAnchorGetsOneWarning(t *testing.T) {
	const text = "nats: {url: nats://n}\nx-d: &d\n  ack_wait: 1s\n  ack_wait: 2s\nqueues: [{name: a, <<: *d}, {name: b, <<: *d}]\n"
	diff(t, warningsOf(t, text), []string{"4:3: queues[0].ack_wait: this key appears twice, and only the one on line 3 counts: remove one of the two. " + defaultsAdvice})
	diff(t, mustParse(t, text).Queues[1].AckWait.String(), "1s")
}

func TestAMergeLosesNothingThatTheDefaultsBring(t *testing.T) {
	diff(t, warningsOf(t, fileWith("&d {limits: {max_bytes: 1GiB}}", "{name: q, <<: *d, limits: {in_flight: 5}}")), []string(nil))
}
