package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestTheNewestPlanWinsInAnyReadOrder(t *testing.T) {
	for _, failover := range []bool{false, true} {
		def := fair(2)
		def.Plans = map[string]config.Plan{"free": {InFlight: 1}, "premium": {InFlight: 9}}
		s := newStream(t, def)
		s.store("p0.a").Plan = "premium"
		s.store("p1.a").Plan = "free"
		s.store("p0.a").Plan = "premium"
		s.list()
		reads := s.q.Reads()
		s.q.Got(reads[0], s.messages[:1], false)
		s.fill() // the rest of level 0
		if failover {
			s.ack(s.q.Take(s.now, journal.Delivery{Boot: "b", Take: 1}, 0, 2))
			s.clean(true, some)
			s.restart()
		}
		s.answer(reads[1])
		if got := s.q.PlanOf("a"); got != "premium" {
			t.Errorf("failover %t: the plan is %q", failover, got)
		}
	}
}

func TestSharesAndReadAheadSurviveAListing(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(10, "p0.a")...)
	s.publish(repeat(10, "p0.b")...)
	var got []string
	for range 4 {
		got = append(got, s.order(1, 1))
		s.list()
	}
	if order := strings.Join(got, " "); order != "p0.a p0.b p0.a p0.b" || s.read != 20 {
		t.Errorf("got %s, reading %d messages", order, s.read)
	}
}

func TestReadAheadIsBoundedInBytes(t *testing.T) {
	const tenants, each, size = 400, 10, 100_000
	for name, tenant := range map[string]func(int) int{
		"in turn":   func(i int) int { return i % tenants },
		"in blocks": func(i int) int { return i / each },
	} {
		s := newStream(t, fair(1))
		for i := range tenants * each {
			s.store(fmt.Sprint("p0.t", tenant(i))).Size = size
		}
		s.list()
		for round := range each {
			got := strings.Fields(s.order(tenants, 8))
			slices.Sort(got)
			if n := len(slices.Compact(got)); n != tenants {
				t.Fatalf("%s: %d tenants in round %d", name, n, round)
			}
		}
		t.Logf("%s: %d bytes, %d requests, %d messages read", name, s.most, s.reads, s.read)
		if s.most > backlog.DefaultLimit*3/2 || s.read > 3*tenants*each {
			t.Errorf("%s: too much", name)
		}
	}
}

func TestAHighJobNeedsOneReadBesideAFullWindow(t *testing.T) {
	s := newStream(t, fair(2))
	for i := range 1000 {
		s.store(fmt.Sprint("p1.t", i)).Size = 100_000
	}
	s.list()
	s.next(1)
	s.fill()
	s.publish("p0.urgent")
	s.reads = 0
	if got := s.next(1); got[0].Level != 0 || s.reads != 1 {
		t.Errorf("%v came after %d reads", lines(got), s.reads)
	}
}

func TestExpiryTakesShortSteps(t *testing.T) {
	const expired = 20_000
	s := newStream(t, fair(2))
	for range expired {
		s.store("p1.a").Expires = start
	}
	s.list()
	s.fill()
	if s.q.HasWork(s.now); len(takeAndReset(&s.effects().Ops)) > maxPerStep || !takeAndReset(&s.effects().Resume) {
		t.Error("one step expires the whole window")
	}
	s.publish("p0.a")
	if got := s.next(1); len(got) != 1 || len(takeAndReset(&s.effects().Ops)) != 1 {
		t.Errorf("the high job waits for expiry: %v", lines(got))
	}
	if s.next(1); s.q.state.Finished.Floor() != expired+1 {
		t.Errorf("expired are those below %d", s.q.state.Finished.Floor())
	}
}

func TestANewLeaderDoesNotReadJobsThatBackOff(t *testing.T) {
	const all = 20_000
	s := newStream(t, fair(2))
	for i := range all {
		s.publish(fmt.Sprintf("p%d.t%d", i%2, i%101))
	}
	for _, m := range s.next(all) {
		s.settle(m, Nack, time.Hour)
	}
	s.publish("p1.fresh")
	s.restart()
	s.read = 0
	if got := s.order(9, 9); got != "p1.fresh" || s.read != 1 {
		t.Errorf("got %q, reading %d messages", got, s.read)
	}
}

// The flood always has a backlog of its own, and a job in flight.
func TestAFloodBehindAPausedJobIsPurgedBySubject(t *testing.T) {
	const rounds, each = 50, 400
	s := newStream(t, fair(1))
	s.q.Control(api.QueueControls{PausedKeys: []api.PausedKey{{Key: "paused"}}})
	s.publish("p0.paused")
	s.publish(repeat(20, "p0.t0")...)
	requests := 0
	for range rounds {
		for i := range each {
			s.publish(fmt.Sprint("p0.t", i%2))
		}
		s.order(each-1, 64)
		running := s.next(1)
		for _, op := range s.clean(false, Litter{Some: 1000, Most: 2000}) {
			requests += max(len(op.Seqs), 1)
		}
		s.ack(running)
		if len(s.messages) > 2100 {
			t.Fatalf("%d messages are stored", len(s.messages))
		}
	}
	if requests > rounds {
		t.Errorf("%d requests removed %d messages", requests, rounds*each-len(s.messages))
	}
}
