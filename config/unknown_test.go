package config

import (
	"strings"
	"testing"
)

// What people type, by habit or at the wrong level, and what they are told.
func TestUnknownKeys(t *testing.T) {
	const lease = "lease of a capsule, the time that an app has for each delivery"
	for _, c := range []struct{ section, setting, want string }{
		// a queue's
		{"queue", "dlq: x", "unknown key: did you mean dead_letters?"},
		{"queue", "dead_letter: {}", "unknown key: did you mean dead_letters?"},
		{"queue", "deadLetterQueue: x", "unknown key: did you mean dead_letters?"},
		{"capsule", "dlq: x", "unknown key: did you mean dead_letters of a queue?"},
		{"queue", "retry: {dead_letters: {}}", "unknown key: did you mean dead_letters of the queue?"},
		{"queue", "priorities: 3", "unknown key: did you mean priority_levels?"},
		{"queue", "priority: 3", "unknown key: did you mean priority_levels, how many levels there are; or default_priority, the level of jobs without a priority?"},
		{"capsule", "priority: 3", "unknown key: did you mean consumer_priority?"},
		{"queue", "retries: 3", "unknown key: did you mean retry.max_attempts, which counts the first attempt too?"},
		{"queue", "max_retries: 3", "unknown key: did you mean retry.max_attempts, which counts the first attempt too?"},
		{"queue", "retry: {max_retries: 3}", "unknown key: did you mean max_attempts, which counts the first attempt too?"},
		{"queue", "max_attempts: 3", "unknown key: did you mean retry.max_attempts?"},
		{"queue", "dead_letters: {max_attempts: 3}", "unknown key: did you mean retry.max_attempts of the queue?"},
		{"capsule", "max_attempts: 3", "unknown key: did you mean retry.max_attempts of a queue?"},
		{"root", "max_attempts: 3", "unknown key: did you mean retry.max_attempts of a queue?"},
		{"queue", "max_deliver: 3", "unknown key: did you mean retry.max_attempts?"},
		{"queue", "retry: {delay: 5s}", "unknown key: did you mean backoff?"},
		{"queue", "max_age: 1h", "unknown key: did you mean ttl?"},
		{"queue", "dead_letters: {ttl: 1h}", "unknown key: did you mean max_age?"},
		{"queue", "max_msgs: 5", "unknown key: did you mean limits.max_messages?"},
		{"capsule", "max_messages: 5", "unknown key: did you mean limits.max_messages of a queue?"},
		{"queue", "duplicate_window: 5m", "unknown key: did you mean dedup_window?"},
		{"queue", "enabled: false", "unknown key"}, // of fair_share, or of dead_letters?

		// a capsule's
		{"capsule", "max_concurrency: 5", "unknown key: did you mean concurrency?"},
		{"queue", "max_concurrency: 5", "unknown key: did you mean concurrency of a capsule?"},
		{"queue", "concurrency: 5", "unknown key: did you mean concurrency of a capsule?"},
		{"root", "max-concurrency: 5", "unknown key: did you mean concurrency of a capsule?"},
		{"capsule", "workers: 5", "unknown key: did you mean concurrency?"},
		{"queue", "workers: 5", "unknown key: did you mean concurrency of a capsule?"},
		{"root", "workers: 5", "unknown key: did you mean concurrency of a capsule?"},
		{"queue", "visibility_timeout: 30s", "unknown key: did you mean " + lease + "?"},
		{"queue", "job_timeout: 30s", "unknown key: did you mean timeout, the time limit for one run?"},
		{"capsule", "timeout: 30s", "unknown key: did you mean lease, the time that an app has for each delivery?"},
		{"capsule", "ack_wait: 30s", "unknown key: did you mean lease, the time that an app has for each delivery?"},
		{"queue", "lease: 30s", "unknown key: did you mean lease of a capsule?"},

		// the agent's own: there the same words mean something else, or nothing
		{"root", "agent: {timeout: 30s}", "unknown key: did you mean drain_timeout?"},
		{"nats", "{url: nats://n, timeout: 5s}", "unknown key"},
		{"root", "agent: {top_keys: 5}", "unknown key: did you mean metrics.top_keys?"},

		{"queue", "cron: 0 3 * * *", "unknown key: did you mean schedules?"},
		{"queue", "global_concurrency: 5", "unknown key: did you mean limits.in_flight?"},
		{"queue", "rate_limit: 5", "unknown key: did you mean limits.rate?"},
		{"capsule", "rate_limit: 5", "unknown key: did you mean limits.rate of a queue?"},
		{"root", "tenants: {}", "unknown key: did you mean tenants of a queue?"},
	} {
		got := strings.Join(problems(t, at(t, c.section, c.setting)), "\n")
		if _, message, _ := strings.Cut(got, ": "); !strings.HasSuffix(message, ": "+c.want) || strings.Contains(got, "\n") {
			t.Errorf("%s %s:\n got %s\nwant %s", c.section, c.setting, got, c.want)
		}
	}
}

// Each row of the table leads to a setting, and none hides a later one.
func TestHabitsLeadToSettings(t *testing.T) {
	there, seen := map[string]bool{}, map[string]bool{}
	for _, f := range root.descendants() {
		there[f.path] = true
	}
	for _, h := range foreignNames {
		if !there[h.setting] {
			t.Errorf("%s: there is no setting %s", h.words, h.setting)
		}
		for word := range strings.FieldsSeq(h.words) {
			if seen[word] || seen[h.in+" "+word] || normalizeKey(word) != word {
				t.Errorf("%s in %q is in an earlier row, or nobody can write it", word, h.in)
			}
			seen[strings.TrimSpace(h.in+" "+word)] = true
		}
	}
}
