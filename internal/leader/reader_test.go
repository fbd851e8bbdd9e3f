package leader

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// stubWorld is a world in which only a few things happen.
type stubWorld struct {
	World
	has     []*queue.Message
	removed func(error)
	lists   int
	longest time.Duration // of all timers
	ends    Ends
	soon    []func()
	records []journal.Entry
}

func (w *stubWorld) Now() time.Time { return time.Unix(1, 0) }

func (w *stubWorld) After(d time.Duration, _ func()) { w.longest = max(w.longest, d) }

func (w *stubWorld) Look(done func(Ends, error)) { done(w.ends, nil) }

func (w *stubWorld) List(func(*Listing, error)) { w.lists++ }

func (w *stubWorld) Remove(_ journal.Op, done func(error)) { w.removed = done }

func (w *stubWorld) Read(_ queue.Read, done func([]*queue.Message, bool, error)) {
	done(w.has, true, nil)
}

// A new leader lists the stream when the removal that the last one had begun is over, also when messages are published meanwhile.
func TestTheListingComesAfterTheRemoval(t *testing.T) {
	w, state := &stubWorld{}, journal.NewState()
	state.Cleaning = journal.Op{Kind: journal.Clean, Seq: 5}
	l := leaderOf(w, state)
	l.ends = Ends{First: 1, Last: 9}
	l.installQueue(l.q)
	l.handleNotice(&queue.Message{Seq: 10, Line: "p0.a"})
	if w.lists != 0 {
		t.Error("it is listed before")
	}
	if w.removed(nil); w.lists != 1 || len(l.bufferedNotices) != 1 {
		t.Errorf("then it is listed %d times, and %d messages are noted", w.lists, len(l.bufferedNotices))
	}
}

// What a purge finishes is noted as seen: should the server lose it, other messages come in its place.
func TestAPurgeSeesMessages(t *testing.T) {
	w := &stubWorld{has: []*queue.Message{{Seq: 5, Line: "p0.a", Stored: time.Unix(1, 0)}}}
	l := leaderOf(w, journal.NewState())
	l.handlePurge(&Purge{Until: 9}, func(*Answer) {})
	if s := l.q.State(); !s.Finished.Has(5) || s.Seen.Seq != 5 {
		t.Errorf("finished: %t, seen: %+v", s.Finished.Has(5), s.Seen)
	}
}

// A leader that has stopped is not kept in memory by a message that waits for hours.
func TestNoTimerIsLong(t *testing.T) {
	state := journal.NewState()
	state.Back[1] = journal.Returned{Line: "p0.a", Until: time.Unix(1, 0).Add(time.Hour)}
	w := &stubWorld{}
	l := leaderOf(w, state)
	if l.armTimer(w.Now()); w.longest != time.Second {
		t.Errorf("a timer runs for %v", w.longest)
	}
}

// An operator can remove what waits, and JetStream what has expired long ago. The leader counts anew then, or it would believe for ever that
// the stream is full of messages, and that the oldest one is unfinished.
func TestWhatOthersRemoveIsNoticed(t *testing.T) {
	w := &stubWorld{ends: Ends{First: 6, Last: 9}}
	l := leaderOf(w, journal.NewState())
	l.q.Begin(w.Now(), queue.NewListing(5, 9, map[string]int{"p0.a": 5}))
	if l.pollStream(); w.lists != 1 {
		t.Error("the stream is not listed again")
	}
	l.listing = false
	l.q.Begin(w.Now(), queue.NewListing(6, 9, nil))
	if l.pollStream(); w.lists != 1 {
		t.Error("it is listed again and again")
	}
}

// What was heard of and what is read can be two messages, when the server has lost the first one and given its number again.
func TestAnotherMessageWithTheSameNumber(t *testing.T) {
	for _, stored := range []int64{1, 2} {
		w := &stubWorld{has: []*queue.Message{{Seq: 5, Stored: time.Unix(stored, 0), Content: "text"}}}
		heard := &queue.Message{Seq: 5, Line: "p0.a", Stored: time.Unix(1, 0)}
		l := leaderOf(w, journal.NewState())
		l.lastNotice = heard
		if !l.answerFromNotice(queue.Read{Filter: "p0.>", From: 5, Max: 1}) {
			t.Fatal("it is not read early")
		}
		if has := heard.Content != nil; has != (stored == 1) {
			t.Errorf("stored at %d, heard of at 1: it has a content: %t", stored, has)
		}
	}
}

// Nobody is told that there is nothing, or no room, before the leader has heard of all that the stream holds.
func TestFirstEverythingIsHeardOf(t *testing.T) {
	w, answered := &stubWorld{ends: Ends{First: 1, Last: 9}}, false
	l := leaderOf(w, journal.NewState())
	l.handleTake(&Request{Take: &Take{Max: 1, Sure: true}}, func(*Answer) { answered = true }, nil)
	if l.makeProgress(); answered || len(l.takes) != 1 || l.takes[0].After != 9 {
		t.Errorf("a take is answered: %t", answered)
	}
	if l.isCaughtUpFor(&capacityRequest{last: 9}) {
		t.Error("a newcomer is refused")
	}
}

// An answer to another agent has to fit into a message of NATS. One to the leader's own apps does not.
func TestFarAnswersAreBounded(t *testing.T) {
	for near, want := range map[bool]int{true: 3, false: 2} {
		w, got := &stubWorld{}, -1
		l := leaderOf(w, journal.NewState())
		for seq := range uint64(3) {
			w.has = append(w.has, &queue.Message{Seq: seq + 1, Line: "p0.a", Size: maxRemoteAnswerBytes * 2 / 3, Content: "text"})
		}
		l.q.Begin(w.Now(), queue.NewListing(1, 3, map[string]int{"p0.a": 3}))
		l.handleTake(&Request{Near: near, Take: &Take{Max: 3}}, func(a *Answer) { got = len(a.Taken) }, nil)
		l.makeProgress()
		w.settle()
		if got != want {
			t.Errorf("near %t: %d messages came, want %d", near, got, want)
		}
	}
}
