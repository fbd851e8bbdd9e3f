package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// testFleet is a fleet that is large enough for a relay.
type testFleet struct {
	t       *testing.T
	store   *Store
	members []*member
	demand  map[string]bool // the truth, by live agent
	joined  int
}

func withFleet(t *testing.T, n int, test func(*testFleet)) {
	synctest.Test(t, func(t *testing.T) {
		c := &testFleet{t: t, store: NewStore(), demand: map[string]bool{}}
		defer func() {
			for _, m := range c.members {
				m.crash()
			}
		}()
		for range n {
			c.add()
		}
		pass(3 * testInterval)
		test(c)
	})
}

func (c *testFleet) add() {
	c.joined++
	id := fmt.Sprintf("a%03d", c.joined)
	c.members = append(c.members, join(c.t, c.store, testConfig(id, id)))
	c.demand[id] = false
}

func (c *testFleet) remove(m *member, how func(*member)) {
	how(m)
	delete(c.demand, m.cfg.Agent)
	c.members = slices.DeleteFunc(c.members, func(other *member) bool { return other == m })
}

func (c *testFleet) flip(m *member) {
	c.demand[m.cfg.Agent] = !c.demand[m.cfg.Agent]
	m.SetDemand("work", c.demand[m.cfg.Agent])
}

// watchers returns the agents that watch all heartbeats, the relay first.
func (c *testFleet) watchers() (list []*member) {
	for _, m := range c.members {
		m.mu.Lock()
		if m.relay.last.Relay == m.key {
			list = slices.Insert(list, 0, m)
		} else if !m.relay.following {
			list = append(list, m)
		}
		m.mu.Unlock()
	}
	return list
}

func (c *testFleet) allKnow(after time.Duration, what string) {
	c.t.Helper()
	pass(after)
	for _, m := range c.members {
		seen := map[string]bool{m.cfg.Agent: c.demand[m.cfg.Agent]}
		for _, p := range m.Peers() {
			seen[p.Agent] = p.Demand
		}
		if !maps.Equal(seen, c.demand) {
			c.t.Fatalf("%s: %s sees %v, want %v", what, m.cfg.Agent, seen, c.demand)
		}
	}
}

func (c *testFleet) sent() (n int) {
	for _, m := range c.members {
		m.mirror.mu.Lock()
		n += m.mirror.sent
		m.mirror.mu.Unlock()
	}
	return n
}

func TestAnIdleAgentCostsTheSameInAnyFleet(t *testing.T) {
	longtest.Only(t)
	cost := func(n int) (each float64) {
		withFleet(t, n, func(c *testFleet) {
			before := c.sent()
			c.allKnow(20*time.Second, "idle")
			each = float64(c.sent()-before) / float64(n)
		})
		return each
	}
	if few, many := cost(10), cost(100); many > 1.15*few {
		t.Errorf("records for each agent: %.1f among 10, %.1f among 100", few, many)
	}
}

func TestFollowersHearInTime(t *testing.T) {
	withFleet(t, 14, func(c *testFleet) {
		const soon = 2 * roundTrip
		c.flip(c.members[13])
		c.allKnow(soon, "demand")
		c.remove(c.watchers()[0], (*member).stop)
		c.allKnow(soon, "the relay stops")
		c.remove(c.watchers()[0], (*member).crash)
		c.allKnow(testStale+soon, "the relay dies")
		for _, m := range c.watchers() {
			c.remove(m, (*member).crash)
		}
		c.allKnow(testStale+4*testInterval+soon, "all watchers die")
		for len(c.members) > 2 {
			c.remove(c.members[len(c.members)-1], (*member).stop)
			c.allKnow(soon, "the fleet shrinks")
		}
	})
}

func TestTheRelayUnderChurn(t *testing.T) {
	for seed := range longtest.Size[uint64](1, 20) {
		withFleet(t, 10, func(c *testFleet) {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 30 {
				m := c.members[random.IntN(len(c.members))]
				switch random.IntN(5) {
				case 0:
					c.remove(m, (*member).crash)
					c.add()
				case 1:
					m.mirror.Cut(true)
					time.AfterFunc(time.Duration(random.IntN(15))*time.Second, func() { m.mirror.Cut(false) })
				case 2:
					m.mirror.SetSilent(true)
				default:
					c.flip(m)
				}
				pass(time.Duration(random.IntN(2000)) * time.Millisecond)
			}
			c.allKnow(5*testStale, fmt.Sprint("seed ", seed))
			if n := len(c.watchers()); n != 1+standbys {
				t.Errorf("seed %d: %d agents watch all heartbeats", seed, n)
			}
		})
	}
}
