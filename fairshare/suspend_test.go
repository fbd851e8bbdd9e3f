package fairshare

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestSuspendedTenantsKeepTheirTurns(t *testing.T) {
	var p Picker
	var order []string
	weights := map[string]Weight{"heavy": 2 * One, "light": One}
	for range 6 {
		p.Wake("heavy", 1)
		p.Wake("light", 2)
		key, _ := p.Next()
		p.Serve(weights[key])
		order = append(order, key)
		p.Suspend("heavy")
		p.Suspend("light")
		p.Suspend("light")
		expect.Equal(t, "the waiting tenants", p.Waiting(), 0)
		p.Wake("other", 3)
		for range 5 {
			p.Serve(One)
		}
		p.Sleep("other")
	}
	expect.Equal(t, "the order", strings.Join(order, " "), "heavy light heavy heavy light heavy")
	p.Sleep("heavy")
	p.Sleep("light")
	expect.Equal(t, "the tenants that are left", len(p.keys)+len(p.skipped), 0)
}

func TestASuspendedTenantEarnsNoTurns(t *testing.T) {
	var p Picker
	p.Suspend("held")
	p.Wake("other", 2)
	for range 10 {
		p.Serve(One)
	}
	p.Wake("held", 1)
	p.Serve(One)
	p.Serve(One)
	next, _ := p.Next()
	expect.Equal(t, "the tenant after two turns", next, "other")
}

func TestASuspendedTenantIsStillChargedForItsTime(t *testing.T) {
	const later = Microseconds(100 * second)
	var p TimePicker
	p.Wake(0, "long", 1)
	p.Suspend(0, "idle")
	ticket := p.Start(0, "long", One)
	p.Suspend(0, "long")
	_, ok := p.Next(0)
	expect.Equal(t, "a tenant is next", ok, false)
	p.End(later, "long", ticket, later)
	p.Wake(later, "long", 1)
	p.Wake(later, "idle", 2)
	next, _ := p.Next(later)
	expect.Equal(t, "the next tenant", next, "idle")
	p.Suspend(later, "long")
	p.Sleep("long")
	p.Sleep("idle")
	expect.Equal(t, "the tenants that are left", len(p.keys), 0)
}
