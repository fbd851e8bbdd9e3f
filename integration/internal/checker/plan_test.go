package checker

import (
	"fmt"
	"strings"
	"testing"
)

func outline(p Plan) string {
	var text strings.Builder
	text.WriteString(p.Settings())
	for _, s := range p.scripts {
		for _, next := range s.steps {
			for _, m := range next.moves {
				fmt.Fprintf(&text, "%v %v [%s]\n", next.rest, m.after, m.name)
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

func TestTwentySeedsDrawEveryOperation(t *testing.T) {
	var all strings.Builder
	for seed := range 20 {
		all.WriteString(outline(Draw(seed + 1)))
	}
	names := []string{string(agentStopped), string(agentKilled), string(brokerRestarted), string(brokerFrozen)}
	for _, op := range operations {
		names = append(names, op.name)
	}
	for _, name := range names {
		if !strings.Contains(all.String(), "["+name+"]") {
			t.Errorf("no plan has %q", name)
		}
	}
}
