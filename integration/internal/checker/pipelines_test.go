package checker

import "testing"

func TestTheRulesForPipelines(t *testing.T) {
	for promise, spoil := range map[string]func(*pipeline){
		promiseDrains:     func(p *pipeline) { p.stuck = true },
		promiseOneOutcome: func(p *pipeline) { p.outcomes[1] = noSignal },
		promiseStepCost:   func(p *pipeline) { p.charges = 1 },
		promisePause:      func(p *pipeline) { p.kind = "mail" },
	} {
		p := &pipeline{pulls: []span{{2, 3}}, outcomes: []string{"1", "1"}, charges: 2, paid: declaredCost + usedCost, metered: true}
		if found := p.check(span{1, 4}); len(found) > 0 {
			t.Fatalf("a legal record breaks %v", found)
		}
		spoil(p)
		if found := p.check(span{1, 4}); len(found) != 1 || found[0].promise != promise {
			t.Errorf("got %v, want %q", found, promise)
		}
	}
}
