package leader

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/backlog"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

// listingWorld lets a test answer listings and fire timers.
type listingWorld struct {
	stubWorld
	answer func(*Listing, error)
	timers []func()
}

func (w *listingWorld) List(done func(*Listing, error))    { w.answer = done }
func (w *listingWorld) After(_ time.Duration, f func())    { w.timers = append(w.timers, f) }
func (w *listingWorld) Chance(time.Duration) time.Duration { return 0 }

func (w *listingWorld) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	done(slices.DeleteFunc(slices.Clone(w.has), func(m *queue.Message) bool { return m.Seq < r.From }), true, nil)
}

func (w *listingWorld) fire() {
	timers := w.timers
	w.timers = nil
	for _, f := range timers {
		f()
	}
}

func TestAFailedListingKeepsTheOrder(t *testing.T) {
	for _, reload := range []bool{true, false} {
		w := &listingWorld{}
		for seq := range uint64(3) {
			w.has = append(w.has, &queue.Message{Seq: seq + 1, Line: "p0.a", Content: "text"})
		}
		l := leaderOf(w, journal.NewState())
		l.q.Begin(w.Now(), queue.NewListing(1, 2, map[string]int{"p0.a": 2}))
		if reload {
			l.q.Define(config.Queue{Levels: 1, OrderedKeys: true})
		}
		l.startListing()
		w.answer(nil, errors.New("timeout"))
		l.handleNotice(w.has[2])
		l.handleTake(&Request{Boot: "b", Take: &Take{Max: 1}}, func(*Answer) {}, nil)
		l.makeProgress()
		if served := len(l.q.State().Out) > 0; served == reload {
			t.Errorf("reload %t: served from the old listing: %t", reload, served)
		}
		w.answer = nil
		w.fire()
		w.answer(&Listing{First: 1, Last: 3, Lines: map[string]int{"p0.a": 3}}, nil)
		if _, first := l.q.State().Out[1]; !first {
			t.Errorf("reload %t: handed out is %v", reload, l.q.State().Out)
		}
	}
}

func TestALongListingTakesStepsAndSurvivesAReload(t *testing.T) {
	const tenants = 4097
	w, list := &listingWorld{}, &Listing{First: 1, Last: tenants, Lines: map[string]int{}}
	for i := range tenants {
		list.Lines[fmt.Sprint("p0.t", i)] = 1
	}
	l := leaderOf(w, journal.NewState())
	l.startListing()
	w.answer(list, nil)
	if n := l.q.Size(); n == 0 || n > 1024 || l.q.HasListing() {
		t.Errorf("one step has taken in %d subjects", n)
	}
	l.q.Define(config.Queue{Levels: 2})
	for turn := 0; l.listing; turn = testloop.Next(turn) {
		w.fire()
	}
	if n := l.q.Size(); n != tenants {
		t.Errorf("%d of %d are counted", n, tenants)
	}
}

func TestQueuesShareAnAgentsReadAhead(t *testing.T) {
	var pool ReadAhead
	shares, sum := make([]ReadShare, 50), 0
	for i := range shares {
		shares[i].Update(&pool, true)
	}
	for i := range shares {
		sum += shares[i].Update(&pool, true)
	}
	for i := range shares {
		shares[i].Update(&pool, false)
	}
	if alone := shares[0].Update(&pool, true); sum > ReadAheadBytes || alone != backlog.DefaultLimit {
		t.Errorf("50 busy queues get %d bytes, and one among idle ones %d", sum, alone)
	}
}

func TestNoticesBehindAListingAreTakenInDespiteAFlood(t *testing.T) {
	w, last := &listingWorld{}, uint64(0)
	l := leaderOf(w, journal.NewState())
	flood := func() {
		for range 3 * noticesPerStep {
			last++
			l.handleNotice(&queue.Message{Seq: last, Line: "p0.a"})
		}
	}
	l.startListing()
	flood()
	w.answer(&Listing{First: 1}, nil)
	if n := l.q.Size(); n != noticesPerStep {
		t.Errorf("one step has taken in %d notices", n)
	}
	for range 2 {
		flood()
		w.fire()
	}
	if l.listing || l.q.Known() != last {
		t.Errorf("%d of %d are known; still listing: %t", l.q.Known(), last, l.listing)
	}
}

// A successor reads only the messages that the journal has not seen.
func TestAReplacementIsDecidedInTheStepThatSeesIt(t *testing.T) {
	w := &listingWorld{}
	l := leaderOf(w, journal.NewState())
	l.startListing()
	for seq := uint64(1); seq <= 2*noticesPerStep; seq++ {
		m := &queue.Message{Seq: seq, Line: "p0.a"}
		if seq <= 2 {
			m.ID, m.Replaces = "x", &queue.Replacement{ID: "a:x", Turn: seq, Seq: seq, Line: m.Line}
		}
		l.Stored(m)
	}
	w.answer(&Listing{First: 1}, nil)
	if s := l.q.State(); s.Seen.Seq != noticesPerStep || !s.Finished.Has(1) {
		t.Errorf("%d are seen; the first one is replaced: %t", s.Seen.Seq, s.Finished.Has(1))
	}
}

func TestATakeOfNothingHoldsUpNobody(t *testing.T) {
	w := &stubWorld{has: []*queue.Message{{Seq: 1, Line: "p0.a", Content: "text"}}}
	l := leaderOf(w, journal.NewState())
	l.q.Begin(w.Now(), queue.NewListing(1, 1, map[string]int{"p0.a": 1}))
	for most := range 2 {
		l.handleTake(&Request{Boot: fmt.Sprint(most), Take: &Take{Max: most}}, func(*Answer) {}, nil)
	}
	if l.makeProgress(); len(l.q.State().Out) != 1 {
		t.Error("the second take got nothing")
	}
}
