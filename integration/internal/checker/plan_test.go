package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func outline(p Plan) string {
	var text strings.Builder
	text.WriteString(p.Settings())
	for _, s := range p.scripts {
		for _, next := range s.steps {
			for _, m := range next.actions {
				fmt.Fprintf(&text, "%v %v [%s]\n", next.pause, m.after, m.name)
			}
		}
	}
	return text.String()
}

func TestASeedDecidesThePlan(t *testing.T) {
	first, again, other := outline(Draw(1)), outline(Draw(1)), outline(Draw(2))
	if first != again || first == other {
		t.Errorf("one seed gives one plan: %v; two seeds give two: %v", first == again, first != other)
	}
}

// TestChecker runs the first four seeds.
func TestFourSeedsShareIDsAfterEachHeader(t *testing.T) {
	drawn := map[api.Dedup]bool{}
	for seed := range 4 {
		for _, s := range Draw(seed + 1).scripts {
			drawn[s.drill.firstDedup] = drawn[s.drill.firstDedup] || !s.queue.isBounded()
		}
	}
	for _, dedup := range []api.Dedup{"", api.DedupWindow, api.DedupUnfinished} {
		if !drawn[dedup] {
			t.Errorf("no queue with room publishes an id first with the header %q", dedup)
		}
	}
}

func TestTwentySeedsDrawEveryOperation(t *testing.T) {
	var all strings.Builder
	for seed := range 20 {
		all.WriteString(outline(Draw(seed + 1)))
	}
	names := []string{string(agentStopped), string(agentKilled), string(agentRestarted), string(brokerRestarted), string(brokerFrozen)}
	for _, op := range operations {
		names = append(names, op.name)
	}
	for _, name := range names {
		if !strings.Contains(all.String(), "["+name+"]") {
			t.Errorf("no plan has %q", name)
		}
	}
}
