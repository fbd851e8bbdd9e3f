package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
)

// foreignNames maps the setting names of other queue systems to Fairlead's settings, for "did you mean" hints. The
// first matching row wins.
//
// In each row, words lists the foreign names without underscores, and setting is the path to suggest. note explains any
// difference in meaning. in restricts the row to one section; if it is "", the row applies at the top level and within
// queues and capsules.
var foreignNames = []struct{ words, in, setting, note string }{
	{"dlq dlx deadletter deadletterqueue deadletterexchange deadlettertopic deadletterpolicy redrivepolicy", "", "queues[].dead_letters", ""},
	{"priority", "capsules[]", "capsules[].consumer_priority", ""},
	{"priority", "", "queues[].priority_levels", ", how many levels there are; or default_priority, the level of jobs without a priority"},
	{"priorities maxpriority prioritynames", "", "queues[].priority_levels", ""},
	{"tenant", "", "queues[].tenants", ""},
	{"plan tiers", "", "queues[].plans", ""},
	{"schedule cron", "", "queues[].schedules", ""},
	{"tenantkey tenantfrom partitionkey groupby", "", "queues[].fair_share.key_from", ""},
	{"fair fairness", "", "queues[].fair_share", ""},

	{"retries maxretries retrylimit retrycount", "", "queues[].retry.max_attempts", ", which counts the first attempt too"},
	{"attempts maxtries maxdeliver maxdeliveries maxdeliveryattempts maxreceivecount", "", "queues[].retry.max_attempts", ""},
	{"max limit count", "queues[].retry", "queues[].retry.max_attempts", ""},
	{"retrydelay retrybackoff backoff", "", "queues[].retry.backoff", ""},
	{"delay delays interval", "queues[].retry", "queues[].retry.backoff", ""},

	{"maxconcurrency workers maxworkers parallelism prefetch prefetchcount", "", "capsules[].concurrency", ""},
	{"globalconcurrency maxinflight maxackpending", "", "queues[].limits.in_flight", ""},
	{"ratelimit maxrate throttle", "", "queues[].limits.rate", ""},

	{"handlertimeout jobtimeout processingtimeout timelimit", "", "queues[].timeout", ", the time limit for one run"},
	{"timeout visibilitytimeout acktimeout ackdeadline lockduration", "", "capsules[].lease", ", the time that an app has for each delivery"},
	{"ackwait leasettl", "capsules[]", "capsules[].lease", ", the time that an app has for each delivery"},
	{"ttl retention retentionperiod", "queues[].dead_letters", "queues[].dead_letters.max_age", ""},
	{"maxage messagettl expiration expiry expires retention retentionperiod", "", "queues[].ttl", ""},
	{"maxmsgs maxlength", "", "queues[].limits.max_messages", ""},
	{"maxmsgspersubject", "", "queues[].limits.max_messages_per_key", ""},
	{"maxmsgsize maxmessagesize", "", "queues[].limits.max_payload", ""},
	{"duplicatewindow deduplicationwindow dedup deduplication", "", "queues[].dedup_window", ""},
}

// suggestKey returns a "did you mean" suffix for the error about an unknown key in the section f. It returns "" if it
// has no good guess.
func suggestKey(f field, key string) string {
	word, first := normalizeKey(key), f.fields[0]
	section := strings.TrimSuffix(first.path, first.key)
	if section == "" && word == "preset" {
		return didYouMean(section, "defaults.preset") + "?"
	}
	// In other sections, the same words mean other things. For example, nats.timeout is not a job's timeout.
	if top, _, _ := strings.Cut(section, "."); top == "" || top == "queues[]" || top == "capsules[]" {
		for _, h := range foreignNames {
			if (h.in == "" || h.in+"." == section) && slices.Contains(strings.Fields(h.words), word) {
				return didYouMean(section, h.setting) + h.note + "?"
			}
		}
	}
	var inside []string
	best, rank, count := "", 3, 0 // rank is 0 in this section, 1 in a nested one, and 2 elsewhere
	for _, s := range root.descendants() {
		path, here := strings.CutPrefix(s.path, section)
		at := min(strings.Count(path, "."), 1)
		if here && !strings.ContainsAny(path, "[*") {
			inside = append(inside, path)
		} else if at = 2; s.key == "timeout" || !strings.Contains(s.key, "_") && s.path != "queues[]."+s.key && s.path != "capsules[]."+s.key {
			continue // outside this section, a one-word key is too ambiguous
		}
		if normalizeKey(s.key) == word && at <= rank {
			if at < rank {
				count = 0
			}
			best, rank, count = s.path, at, count+1
		}
	}
	switch {
	case count == 1:
		return didYouMean(section, best) + "?"
	case rank == 1: // several nested sections have this key, so a guess could be wrong
		return ""
	}
	return suggest(key, inside)
}

var ownerForm = regexp.MustCompile(`^(queue|capsule)s\[\]\.(.*)`)

// didYouMean formats a hint that suggests setting to a user who is editing section. A setting within that section is
// named by its relative path. Any other setting is named with its owner, as in "lease of a capsule".
func didYouMean(section, setting string) string {
	if inside, ok := strings.CutPrefix(setting, section); ok && section != "" {
		return ": did you mean " + inside
	}
	setting = ownerForm.ReplaceAllString(setting, "$2 of a $1")
	if strings.HasPrefix(section, "queues[]") {
		setting = strings.Replace(setting, " a queue", " the queue", 1)
	}
	return ": did you mean " + setting
}

// suggest returns a "did you mean" suffix with the entry of known that is most similar to word, or "" if none is
// similar. If an entry is a dotted path, only its last key is compared.
func suggest(word string, known []string) string {
	word = fold(word)
	best, least := "", 4
	for _, k := range known {
		name := fold(k[strings.LastIndexByte(k, '.')+1:])
		distance := levenshtein.ComputeDistance(word, name)
		if distance > min(2, (len(name)-1)/3) { // short names allow fewer edits
			if len(word) < 4 || strings.Contains(k, ".") || !strings.Contains(name, word) && (len(name) < 3 || !strings.Contains(word, name)) {
				continue
			}
			distance = 3
		}
		if distance < least {
			best, least = k, distance
		}
	}
	if best == "" {
		return ""
	}
	return ": did you mean " + best + "?"
}

// fold normalizes a key for comparison, so that max-messages and MAX_MESSAGES both become max_messages.
func fold(key string) string {
	return strings.ToLower(strings.ReplaceAll(key[:min(len(key), 64)], "-", "_"))
}

// normalizeKey converts a key to lower case and removes its separators, so that maxMessages, max-messages and
// MAX_MESSAGES compare equal.
func normalizeKey(key string) string { return strings.ReplaceAll(fold(key), "_", "") }
