package leader

import (
	"errors"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// slowWorld holds back the answer to its first read.
type slowWorld struct {
	listingWorld
	late func()
}

func (w *slowWorld) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	answer := func() { w.listingWorld.Read(r, done) }
	if w.late == nil {
		w.late = answer
		return
	}
	w.Soon(answer)
}

func TestASlowReadKeepsTheOrder(t *testing.T) {
	for _, arrives := range []bool{true, false} {
		w := &slowWorld{}
		l := leaderOf(w, journal.NewState())
		l.q.Begin(w.Now(), queue.NewListing(1, 0, nil))
		for seq := uint64(1); seq <= 3; seq++ {
			w.has = append(w.has, &queue.Message{Seq: seq, Line: "p0.a", Content: "text"})
			l.Stored(&queue.Message{Seq: seq, Line: "p0.a"})
			w.settle()
		}
		w.fire()
		if arrives {
			w.late()
		}
		var got []uint64
		for no := range uint64(4) {
			l.Handle(&Request{Boot: "b", Supported: true, Take: &Take{No: no + 1, Max: 2}}, func(a *Answer) {
				for _, m := range a.Taken {
					got = append(got, m.Seq)
					if m.Attempt != 1 || m.Content == nil {
						t.Errorf("job %d has attempt %d and content %v", m.Seq, m.Attempt, m.Content)
					}
				}
			}, func() {})
			w.settle()
		}
		if !slices.Equal(got, []uint64{1, 2, 3}) {
			t.Errorf("the answer arrives: %t: delivered %v", arrives, got)
		}
	}
}

func TestLaggingNoticesCostNoListing(t *testing.T) {
	w := &listingWorld{ends: Ends{First: 1, Last: 9}}
	l := leaderOf(w, journal.NewState())
	l.q.Begin(w.Now(), queue.NewListing(1, 0, nil))
	l.pollStream()
	l.Stored(&queue.Message{Seq: 1, Line: "p0.a"})
	w.fire()
	if l.listing {
		t.Fatal("the stream is listed while notices arrive")
	}
	l.pollStream()
	w.fire()
	if !l.listing {
		t.Error("the stream is not listed when they have stopped")
	}
}

// blindWorld fails every look at the stream.
type blindWorld struct {
	listingWorld
	looks int
}

func (w *blindWorld) Look(done func(Ends, error)) {
	w.looks++
	done(Ends{}, errors.New("no responders"))
}

func TestANewcomerLooksOncePerPause(t *testing.T) {
	w, r := &blindWorld{}, &capacityRequest{}
	l := leaderOf(w, journal.NewState())
	for range 2 {
		for range 10 {
			l.isCaughtUpFor(r)
		}
		w.fire()
	}
	if w.looks != 2 {
		t.Errorf("%d looks in two pauses", w.looks)
	}
}
