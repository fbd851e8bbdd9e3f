package fairshare

import (
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func withTwoTenants() *TimePicker {
	p := new(TimePicker)
	p.Wake(0, "a", 1)
	p.Wake(0, "b", 2)
	return p
}

func TestANewArrivalNumberChangesWhoWinsATie(t *testing.T) {
	p := withTwoTenants()
	p.Wake(0, "a", 3)
	key, _ := p.Next(0)
	expect.Equal(t, "the next tenant", key, "b")
}

func TestEndsAndRefundsOfUnknownJobsAreIgnored(t *testing.T) {
	p := withTwoTenants()
	for _, key := range []string{"a", "unknown"} {
		p.Refund(5, key, 5)
		p.End(5, key, Ticket{}, 5)
	}
	expect.Equal(t, "the picker", p, withTwoTenants())
}

func TestATenantThatHasNoMoreJobsPaysInFullWhileAnotherWaits(t *testing.T) {
	p := withTwoTenants()
	p.Sleep("a")
	for _, ticket := range []Ticket{p.Start(0, "a", One), p.Start(0, "a", One)} {
		p.End(800, "a", ticket, 800)
	}
	expect.Equal(t, "the pass", p.keys["a"].pass, 1600)
	expect.Equal(t, "the mean time", p.keys["a"].mean, 800)
}

func TestTheLeastServedTenantIsChargedAtOnceAndOthersEachSecond(t *testing.T) {
	p := new(TimePicker)
	p.Wake(0, "a", 1)
	p.Start(0, "a", 3*One)
	p.Start(0, "b", One)
	for now := range Microseconds(10) {
		p.Next(now)
	}
	expect.Equal(t, "the virtual time, with its fractions", p.virtual, 3)
	expect.Equal(t, "the other pass", p.keys["b"].pass, 0)
	p.Next(Microseconds(second))
	expect.Equal(t, "the other pass after a second", p.keys["b"].pass, second)
	p.Start(0, "b", One)
	expect.Equal(t, "the other pass after a step back in time", p.keys["b"].pass, second)
}

func TestRebasingKeepsTheDifferencesBetweenTenants(t *testing.T) {
	from := func(base int64) *TimePicker {
		p := withTwoTenants()
		for key, lead := range map[string]int64{"a": 0, "b": 7} {
			p.keys[key].pass = base + lead
		}
		p.updateRank(p.keys["b"])
		p.updateRank(p.keys["a"])
		p.Next(0)
		return p
	}
	expect.Equal(t, "the picker", from(rebaseTime), from(0))
}

func TestAnIdleTenantWithoutADebtIsForgotten(t *testing.T) {
	byTime, byTurns := withTwoTenants(), new(Picker)
	byTurns.Wake("a", 1)
	byTurns.Wake("b", 2)
	byTime.Sleep("a")
	byTurns.Sleep("a")
	expect.Equal(t, "a picker knows the tenant", byTime.Knows("a") || byTurns.Knows("a"), false)
}
