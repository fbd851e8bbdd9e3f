package config

import (
	"os"
	"testing"

	"pgregory.net/rapid"
)

// Agents of both releases share a queue, so this hash must never change.
func TestThePresetIsTheQueueOfTheInitOf140(t *testing.T) {
	file, err := os.ReadFile("testdata/init-1.4.0.yaml")
	if err != nil {
		t.Fatal(err)
	}
	text := fileWith("{preset: recommended}", "default")
	got := mustParse(t, text).Queues[0]
	diff(t, got, mustParse(t, string(file)).Queues[0])
	diff(t, got.Hash(), "83a04af3bdcbf5b4")
	diff(t, append(warningsOf(t, text), warningsOf(t, string(file))...), []string(nil))
}

func TestThePresetYieldsToWhatIsWritten(t *testing.T) {
	for own, change := range map[string]func(*Queue){
		"fair_share: true":                 func(*Queue) {},
		"fair_share: {weights: {acme: 3}}": func(q *Queue) { q.FairShare.Weights = map[string]Weight{"acme": 3000} },
		"fair_share: {by: turns}":          func(q *Queue) { q.FairShare.By = ShareByTurns },
		"fair_share: {spare_slots: false}": func(q *Queue) { q.FairShare.SpareSlots, q.FairShare.SlowStart = false, false },
		"fair_share: false":                func(q *Queue) { q.FairShare = FairShare{} },
		"fair_share: {enabled: false}":     func(q *Queue) { q.FairShare = FairShare{} },
		"single_active_consumer: true":     func(q *Queue) { q.SingleActiveConsumer, q.FairShare = true, FairShare{} },
		"dead_letters: false":              func(q *Queue) { q.DeadLetters.Enabled, q.DeadLetters.Overflow = false, "" },
		"dead_letters: {overflow: wait}":   func(q *Queue) { q.DeadLetters.Overflow = "wait" },
		"history: false":                   func(q *Queue) { q.History = nil },
		"history: {max_jobs: 5}":           func(q *Queue) { q.History.MaxJobs = 5 },
		"retry: {max_attempts: 3}":         func(q *Queue) { q.Retry.MaxAttempts = 3 },
		"unknown_kind_grace: false":        func(q *Queue) { q.UnknownKindGrace = 0 },
		"priority_levels: 5":               func(q *Queue) { q.Levels, q.LevelNames, q.DefaultPriority = 5, nil, 2 },
		"default_priority: low":            func(q *Queue) { q.DefaultPriority = 2 },
		"limits: {overflow: none}":         func(q *Queue) { q.Limits.MaxBytes = 0 },
		"limits: {max_bytes: 0}":           func(q *Queue) { q.Limits.MaxBytes = 0 },
		"storage: {journal_bytes: 2GiB}":   func(q *Queue) { q.Storage.JournalBytes = 2 << 30 },
		"storage: {type: memory}":          func(q *Queue) { q.Storage.Type = "memory" },
		"steps: false, fair_share: false":  func(q *Queue) { q.Steps, q.FairShare = nil, FairShare{} },
		"preset: none":                     func(q *Queue) { *q = defaultQueue("q") },
		"preset: false":                    func(q *Queue) { *q = defaultQueue("q") },
		"storage: {size: false}":           func(q *Queue) { q.Limits.MaxBytes, q.Storage = 0, defaultQueue("q").Storage },
		"single_active_consumer: true, fair_share: true": func(q *Queue) {
			q.SingleActiveConsumer, q.FairShare = true, FairShare{Enabled: true, Storage: true}
		},
	} {
		t.Run(own, func(t *testing.T) {
			want := mustQueue(t, "preset: recommended")
			change(&want)
			text := fileWith("{preset: recommended}", "{name: q, "+own+"}")
			diff(t, mustParse(t, text).Queues[0], want)
			diff(t, warningsOf(t, text), []string(nil))
			wantSameExpanded(t, text, nil)
		})
	}
}

func TestACapsulesSingleActiveConsumerGetsNoFairShareFromThePreset(t *testing.T) {
	text := fileWith("{preset: recommended}", "q", "other") + "capsules: [{name: c, queues: [q], single_active_consumer: true}]\n"
	c := mustParse(t, text)
	diff(t, c.Queues[0], mustQueue(t, "preset: recommended, single_active_consumer: true"))
	diff(t, c.Queues[1].StartsSlowly(), true)
	wantSameExpanded(t, text, nil)
}

func TestThePresetBringsNoProblemAndNoWarningOfItsOwn(t *testing.T) {
	choices := [][]string{
		{"fair_share: true", "fair_share: false", "fair_share: {spare_slots: no}", "fair_share: {storage: false}", "fair_share: {enabled: false}", "fair_share: {slow_start: false, by: cost}"},
		{"single_active_consumer: true", "ordered_keys: true", "concurrency_per_key: 2"},
		{"dead_letters: false", "dead_letters: {enabled: false}", "dead_letters: {max_age: 1h}"},
		{"limits: {overflow: none}", "limits: {overflow: ring, max_messages: 10}", "limits: {max_payload: 64MiB}", "limits: {max_bytes: 0}"},
		{"steps: false", "steps: {give_way: 1s}"},
		{"history: false", "history: 1h"},
		{"priority_levels: 1", "default_priority: 0"},
		{"storage: {type: memory}", "storage: {step_bytes: 1MiB}"},
	}
	rapid.Check(t, func(rt *rapid.T) {
		own := "name: q"
		for _, list := range choices {
			if rapid.Bool().Draw(rt, "set") {
				own += ", " + rapid.SampledFrom(list).Draw(rt, "setting")
			}
		}
		_, before, err := Parse("f.yaml", []byte(fileWith("{}", "{"+own+"}")), nil)
		if err != nil {
			return
		}
		if _, after, err := Parse("f.yaml", []byte(fileWith("{preset: recommended}", "{"+own+"}")), nil); err != nil || len(after) > len(before) {
			rt.Fatal(own, err, after)
		}
	})
}

func TestOneSizeGivesEachStreamAFixedPart(t *testing.T) {
	diff(t, mustQueue(t, "storage: {size: 64MiB}"), mustQueue(t, "limits: {max_bytes: 16MiB}, "+
		"storage: {journal_bytes: 16MiB, delayed_bytes: 16MiB, dead_letter_bytes: 4MiB, history_bytes: 4MiB, step_bytes: 4MiB, schedule_bytes: 1MiB}"))
	q := mustParse(t, fileWith("{preset: recommended, limits: {max_bytes: 2GiB}}", "{name: q, storage: {size: 100000001}}")).Queues[0]
	diff(t, []int64{q.Limits.MaxBytes, q.Storage.JournalBytes}, []int64{2 << 30, 25_000_000})
	diff(t, problems(t, fileWith("{storage: {size: 64MiB}}", "{name: q, limits: {max_payload: 32MiB}}")),
		[]string{"4:35: queues[0].limits.max_payload: the value is 32MiB, but a job that large would not fit into the jobs' part of storage.size (16MiB)"})
}
