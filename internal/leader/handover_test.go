package leader

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// When the leader ends, others are served again soon. Times are real ones.
func TestHandOver(t *testing.T) {
	for _, x := range []struct {
		how          string
		median, most time.Duration
	}{
		{"close", 100 * ms, 500 * ms},
		{"crash", 500 * ms, 1500 * ms},
		{"pause", 3 * sec, 5 * sec},
		{"server", 500 * ms, 1500 * ms}, // while only one agent may lead
	} {
		t.Run(x.how, func(t *testing.T) {
			t.Parallel()
			var gaps []time.Duration
			for seed := int64(0); len(gaps) < longtest.Size(3, 20); seed++ {
				w := faultProfile{}
				calm(&w)
				w.only, w.steady, w.messages, w.sole = x.how, false, 30, x.how == "server"
				c := simulate(seed, 0, w, nil)
				if len(c.fails) > 0 {
					t.Fatalf("seed %d: %s", seed, c.fails)
				}
				gaps = append(gaps, c.gaps...)
			}
			slices.Sort(gaps)
			median, most := gaps[len(gaps)/2], gaps[len(gaps)-1]
			t.Logf("nothing was handed out for %v, at most %v, of %d times", median, most, len(gaps))
			if median > x.median || most > x.most {
				t.Errorf("that is more than %v, or %v", x.median, x.most)
			}
		})
	}
}

// The simulation notices a limit that nobody keeps.
func TestLimitsAreNeeded(t *testing.T) {
	for what, change := range map[string]func(*faultProfile){
		"too many":   func(w *faultProfile) { w.total = 3 },
		"cap broken": func(w *faultProfile) { w.plans = true },
		"too fast":   func(w *faultProfile) { w.rates, w.backlog = true, true },
	} {
		w := fair()
		change(&w)
		w.define = func(q *config.Queue) { q.Limits, q.Plans, q.Tenants = config.Limits{}, nil, nil }
		found := false
		for seed := int64(0); !found && seed < 20; seed++ {
			found = slices.Contains(simulate(seed, 0, w, nil).fails, what)
		}
		if !found {
			t.Errorf("without the limit nothing is %s", what)
		}
	}
}

// Over all agents, at any size of pulls, levels are strict and shares exact, and again after each change of leader.
func TestShares(t *testing.T) {
	shares := func(seed int64, credit int, define func(*config.Queue)) []string {
		w := faultProfile{}
		calm(&w)
		w.only, w.steady, w.backlog, w.messages, w.credit, w.define = "crash", false, true, 15, credit, define
		if seed%2 > 0 {
			w.only = "close"
		}
		c := simulate(seed, 0, w, nil)
		if c.terms < 2 && len(c.fails) == 0 {
			t.Errorf("seed %d: there was only one leader", seed)
		}
		return c.fails
	}
	for seed := range max(*simSeeds, 1) {
		for _, credit := range []int{1, 8, 64} {
			if fails := shares(seed, credit, nil); len(fails) > 0 {
				t.Errorf("seed %d, pulls of %d: %s", seed, credit, fails)
			}
		}
	}
	if fails := shares(0, 8, func(q *config.Queue) { q.FairShare.Enabled = false }); !slices.Contains(fails, "unfair") {
		t.Errorf("in the order of arrival: %s", fails)
	}
	if fails := shares(0, 8, func(q *config.Queue) { q.Levels = 1 }); !slices.Contains(fails, "inversion") {
		t.Errorf("without levels: %s", fails)
	}
}
