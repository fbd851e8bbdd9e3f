package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

func manyTenants(t *testing.T, def config.Queue, tenants int) *stream {
	s := newStream(t, def)
	for range 3 {
		for i := range tenants {
			s.publish(fmt.Sprint("p0.t", i))
		}
	}
	return s
}

func TestAReloadOfLimitsKeepsTheListing(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*config.Queue)
		keeps  bool
	}{
		"in flight":  {func(d *config.Queue) { d.Limits.InFlight = 3 }, true},
		"rate":       {func(d *config.Queue) { d.Limits.Rate = config.Rate{Starts: 5, Per: time.Second} }, true},
		"plans":      {func(d *config.Queue) { d.Plans = map[string]config.Plan{"default": {InFlight: 1}} }, true},
		"weights":    {func(d *config.Queue) { d.FairShare.Weights = map[string]config.Weight{"t1": 3000} }, true},
		"levels":     {func(d *config.Queue) { d.Levels = 2 }, false},
		"ttl":        {func(d *config.Queue) { d.TTL = time.Hour }, false},
		"order":      {func(d *config.Queue) { d.OrderedKeys = true }, false},
		"by time":    {func(d *config.Queue) { d.FairShare.By = config.ShareByTime }, false},
		"no tenants": {func(d *config.Queue) { d.FairShare.Enabled = false }, false},
	} {
		s := manyTenants(t, fair(1), 2)
		def := s.q.def
		c.change(&def)
		s.q.Reload(s.now, def)
		if s.q.HasListing() != c.keeps {
			t.Errorf("%s: the listing is kept: %v, want %v", name, s.q.HasListing(), c.keeps)
		}
	}
}

func TestNoJobStartsUnderAnOutdatedPlan(t *testing.T) {
	const tenants = 3 * maxPerStep
	s := manyTenants(t, fair(1), tenants)
	def := s.q.def
	def.Plans = map[string]config.Plan{"default": {InFlight: 1}}
	s.q.Reload(s.now, def)
	if got := len(s.next(3 * tenants)); got != tenants { // no step of Chores has run
		t.Fatalf("%d jobs started, want one for each of %d tenants", got, tenants)
	}

	def.Plans = map[string]config.Plan{"default": {InFlight: 2}}
	s.q.Reload(s.now, def)
	steps := 1
	for turn := 0; s.q.Chores(s.now); turn = testloop.Next(turn) {
		steps++
	}
	if got := len(s.next(3 * tenants)); got != tenants || steps != 3 {
		t.Errorf("%d more jobs started after %d steps, want %d after 3", got, steps, tenants)
	}
}

func TestAPlanThatIsAddedAppliesToMessagesInMemory(t *testing.T) {
	s := newStream(t, fair(1))
	for range 2 {
		m := s.store("p0.acme")
		m.Plan = "small"
		s.q.Stored(m.Line, m.Mark(), m.Plan)
	}
	s.fill()
	def := s.q.def
	def.Plans = map[string]config.Plan{"small": {InFlight: 1}}
	if s.q.Reload(s.now, def); !s.q.HasListing() {
		s.list()
	}
	if got := len(s.next(2)); got != 1 {
		t.Errorf("%d jobs started, want 1", got)
	}
}

func TestAChangedCapReachesTenantsThatHaveJobs(t *testing.T) {
	s := newStream(t, config.Queue{ConcurrencyPerKey: 1})
	s.publish(repeat(9, "p0.a")...)
	s.next(9)
	def := s.q.def
	def.ConcurrencyPerKey = 3
	s.q.Reload(s.now, def)
	s.q.Chores(s.now)
	s.wantStarts(s.next(9), 2, 3)
}
