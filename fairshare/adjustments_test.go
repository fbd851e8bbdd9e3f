package fairshare

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// turnsBefore counts the jobs of the given length that the tenant "b" runs before the tenant "a" is next.
func turnsBefore(p *TimePicker, now, length Microseconds) (turns int) {
	for ; turns < 1000; turns++ {
		if key, _ := p.Next(now); key == "a" {
			break
		}
		ticket := p.Start(now, "b", One)
		now += length
		p.End(now, "b", ticket, length)
	}
	return turns
}

func TestWhatATenantOwesForThreeJobs(t *testing.T) {
	const length = Microseconds(time.Second / time.Microsecond)
	for name, c := range map[string]struct {
		idleWorkers     bool
		refunded, turns int
	}{"all count": {false, 0, 3}, "one is refunded": {false, 1, 2}, "they used idle workers": {true, 0, 1}} {
		var p TimePicker
		if p.Wake(0, "a", 1); !c.idleWorkers {
			p.Wake(0, "b", 2)
		}
		tickets := []Ticket{p.Start(0, "a", One), p.Start(0, "a", One), p.Start(0, "a", One)}
		p.Wake(0, "b", 2)
		for i, ticket := range tickets {
			if i < c.refunded {
				p.Refund(length, "a", length)
			}
			p.End(length, "a", ticket, length)
		}
		if got := turnsBefore(&p, length, length); got != c.turns {
			t.Errorf("%s: the other tenant gets %d turns, want %d", name, got, c.turns)
		}
	}
}

func TestYieldingCostsAFewTurnsForAWhile(t *testing.T) {
	for length, want := range map[Microseconds]int{10_000: yieldJobs, 50_000: 5} {
		var p TimePicker
		for range 10 * overallMeanWindow {
			p.End(0, "earlier", p.Start(0, "earlier", One), length)
		}
		p.Wake(0, "a", 1)
		p.Wake(0, "b", 2)
		for _, key := range []string{"a", "unknown"} {
			p.Yield(key)
			p.Insist(key)
		}
		if got := turnsBefore(&p, 0, length); got != 0 || p.Knows("unknown") {
			t.Errorf("a tenant that insists waits for %d turns", got)
		}
		p.Yield("a")
		if got := turnsBefore(&p, 0, length); got != want {
			t.Errorf("with jobs of %d µs, a tenant yields %d turns, want %d", length, got, want)
		}
	}
}

func TestARefundUndoesOneChargeAndGivesNoCredit(t *testing.T) {
	var p Picker
	p.Wake("b", 1)
	p.Wake("a", 2)
	for range 10 {
		p.Serve(One)
	}
	p.Charge("a", One)
	before := p.Lead("a")
	p.Charge("a", 2*One)
	if p.Refund("a", TicketOf(2*One)); p.Lead("a") != before {
		t.Errorf("the lead is %v, want %v", p.Lead("a"), before)
	}
	for range 5 {
		p.Refund("a", TicketOf(One))
	}
	if pass := p.keys["a"].pass; pass != p.virtual {
		t.Errorf("the pass is %d, and virtual time is %d", pass, p.virtual)
	}
}

func TestARefundGoesBelowVirtualTimeOnlyWithinOneContest(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		var p Picker
		p.Wake("a", 1)
		p.Wake("b", 2)
		ticket := p.ChargeCost("a", One, 10)
		p.ChargeCost("b", One, 5)
		if interrupted {
			p.Sleep("a")
		}
		p.ChargeCost("b", One, 1)
		p.Wake("a", 1)
		p.Correct("a", ticket, 10, 1)
		expect.Equal(t, "the tenant has credit", p.keys["a"].pass < p.virtual, !interrupted)
	}
}

func TestPassesStayBetweenVirtualTimeAndTheirCap(t *testing.T) {
	p := Picker{virtual: 5 * turnStride}
	p.Wake("a", 1)
	p.Charge("a", 2*One)
	p.Refund("a", TicketOf(One))
	expect.Equal(t, "the pass after a large refund", p.keys["a"].pass, 5*turnStride)
	p.addToPass("a", rebaseAbove+1)
	expect.Equal(t, "the pass after a large charge", p.keys["a"].pass, 5*turnStride+rebaseAbove)
	p.Charge("a", One)
	expect.Equal(t, "the virtual time", p.virtual, 0)
	expect.Near(t, "the lead", p.Lead("a"), 1)
}
