package simulator

import (
	"strings"
	"testing"
)

// names writes rounds as words, with a letter for each job and a dot for an idle worker.
func names(rounds [][]int) string {
	var words []string
	for _, round := range rounds {
		var word strings.Builder
		for _, i := range round {
			word.WriteByte(".abc"[i+1])
		}
		words = append(words, word.String())
	}
	return strings.Join(words, " ")
}

func TestOrder(t *testing.T) {
	for name, c := range map[string]struct {
		workers int
		a, b, c Tenant
		arrival string
		want    string
	}{
		"equal":  {1, Tenant{4, 1, 1, 0}, Tenant{2, 1, 1, 0}, Tenant{1, 1, 1, 0}, "a a a a b b c", "a b c a b a a"},
		"levels": {1, Tenant{3, 1, 1, 0}, Tenant{2, 2, 1, 0}, Tenant{2, 0, 1, 0}, "a a a b b c c", "c c a a a b b"},
		"weight": {4, Tenant{6, 1, 3, 0}, Tenant{2, 1, 1, 0}, Tenant{}, "aaaa aabb", "abaa abaa"},
		"limit":  {3, Tenant{4, 1, 1, 1}, Tenant{3, 1, 1, 0}, Tenant{}, "aaa abb b", "abb ab. a.. a.."},
	} {
		tenants := []Tenant{c.a, c.b, c.c}
		if got := names(Arrival(c.workers, tenants)); got != c.arrival {
			t.Errorf("%s, in order of arrival: %s, want %s", name, got, c.arrival)
		}
		if got := names(Fairlead(c.workers, tenants)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestSlowJobsWinOnlyByTurns(t *testing.T) {
	for workers := 1; workers <= 6; workers++ {
		byTurns, byTime := SlowJobs(workers, 8)
		percent := func(rounds [][]int) int { return 100 * strings.Count(names(rounds), "a") / (workers * len(rounds)) }
		if turns, time := percent(byTurns), percent(byTime); turns < 85 || time < 45 || time > 58 {
			t.Errorf("%d workers: the slow tenant has %d %% by turns and %d %% by time", workers, turns, time)
		}
	}
}
