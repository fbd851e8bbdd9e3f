package config

import (
	"strings"
	"testing"
)

func TestStorageSharesAreStoredOnlyIfSet(t *testing.T) {
	for settings, want := range map[string]int64{"1": 1, "9007199254740992": 1 << 53} {
		q := mustQueue(t, "fair_share: {storage: true}, limits: {max_retrying: "+settings+"}")
		if !q.FairShare.Enabled || !q.FairShare.Storage || q.Limits.MaxRetrying != want {
			t.Errorf("got %+v and %+v", q.FairShare, q.Limits)
		}
	}
	wantNotStored(t, mustQueue(t, "fair_share: {storage: false}"), "max_retrying")
	if stored, _ := mustQueue(t, "fair_share: {storage: false}").MarshalJSON(); strings.Count(string(stored), `"storage"`) != 1 {
		t.Errorf("only the section should be named storage: %s", stored)
	}
}

func TestMistakesInStorageSharesNameTheirCause(t *testing.T) {
	wantQueueErrors(t, map[string]string{
		"fair_share: {enabled: false, storage: true}": "while fair_share is off",
		"fair_share: {storage: 1GiB}":                 "true or false",
		"limits: {max_retrying: 0}":                   "from 1",
		"limits: {max_retrying: 9007199254740993}":    "from 1",
		"limits: {max_retrying: many}":                "number",
	})
}

func TestWarningsAboutWhatIsNotSharedFairly(t *testing.T) {
	const shared = "fair_share: {storage: true}, "
	const sized = shared + "dead_letters: {overflow: wait}, limits: {max_bytes: 1GiB}, storage: {delayed_bytes: 1GiB, dead_letter_bytes: 1GiB"
	for _, c := range []struct {
		settings string
		want     []string
	}{
		{shared + "steps: true", []string{"limits.max_bytes", "storage.delayed_bytes", "storage.dead_letter_bytes", "storage.step_bytes"}},
		{shared + "subscribe: [a], storage: {delayed_bytes: 1GiB, dead_letter_bytes: 1GiB}", []string{"limits.max_bytes", "{overflow: ring}"}},
		{"dead_letters: {overflow: ring}", nil},
		{"dead_letters: {enabled: false, overflow: ring}", []string{"no effect"}},
		{shared + "limits: {max_messages: 9}, dead_letters: {enabled: false}", []string{"storage.delayed_bytes"}},
		{sized + "}, history: 1h", nil},
		{sized + ", step_bytes: 1GiB}", nil},
		{"fair_share: true, limits: {max_retrying: 9}", []string{"no effect without fair_share: {storage: true}"}},
		{"fair_share: true, limits: {cost_rate: 9/s}", []string{"{by: cost}"}},
		{"fair_share: {by: turns}, limits: {cost_rate: 9/s}", nil},
		{"fair_share: {by: cost}, limits: {cost_rate: 9/s}", nil},
		{"fair_share: true, plans: {default: {cost_rate: 9/s}}", nil},
		{"limits: {cost_rate: 9/s}", nil},
		{"fair_share: {spare_slots: true}", nil},
		{"fair_share: {spare_slots: true, slow_start: true}", nil},
		{"fair_share: {spare_slots: true, slow_start: true, enabled: false}", []string{"spare_slots", "slow_start"}},
		{"fair_share: {spare_slots: true, enabled: false}", []string{"spare_slots"}},
		{"fair_share: {spare_slots: true}, single_active_consumer: true", []string{"spare_slots"}},
	} {
		_, warnings, err := Parse("f", []byte("nats: {url: nats://n}\nqueues: [{name: q, "+c.settings+"}]"), nil)
		if err != nil || len(warnings) != len(c.want) {
			t.Errorf("%s: got %v and %v, want %q", c.settings, warnings, err, c.want)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(warnings[i].String(), want) {
				t.Errorf("%s: got %q, want %q in it", c.settings, warnings[i], want)
			}
		}
	}
}

func TestTheSlowStartNeedsSpareSlots(t *testing.T) {
	for _, settings := range []string{"{slow_start: true}", "{slow_start: true, spare_slots: false}"} {
		_, _, err := Parse("f", []byte("nats: {url: nats://n}\nqueues: [{name: q, fair_share: "+settings+"}]"), nil)
		if err == nil || !strings.Contains(err.Error(), "slow_start") || !strings.Contains(err.Error(), "needs spare_slots") {
			t.Errorf("%s: got %v, want an error that names both settings", settings, err)
		}
	}
}
