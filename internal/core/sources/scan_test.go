package sources

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// subscriber is a table with an event subscription, and the operations that it has journalled.
type subscriber struct {
	*Table
	ops  []journal.Op
	last journal.Mark
}

func newSubscriber() *subscriber {
	s := &subscriber{last: journal.Mark{At: time.Unix(1, 0)}}
	s.Table = NewTable(journal.NewState(), func(op journal.Op) { s.ops = append(s.ops, op) })
	s.Define(&config.Queue{Subscribe: []string{"orders"}})
	return s
}

// copyIn scans the queue's next message, which is stored after the given pause.
func (s *subscriber) copyIn(pause time.Duration, from *Origin) {
	s.last = journal.Mark{Seq: s.last.Seq + 1, At: s.last.At.Add(pause)}
	s.Scan(1, s.last, from)
}

func event(seq uint64) *Origin { return &Origin{Event: true, Seq: seq} }

func TestOnlyAQueueWithASourceIsScanned(t *testing.T) {
	s := newSubscriber()
	expect.Equal(t, "with a subscription", s.Next(), 1)
	s.Define(&config.Queue{})
	s.copyIn(0, new(Origin))
	expect.Equal(t, "without one", s.Next(), 0)
	for i := range maxPositions + 1 {
		s.copyIn(0, &Origin{Stream: fmt.Sprint(i), Seq: 1})
	}
	expect.Equal(t, "the sources that headers can add", len(s.state.Sources.Positions), maxPositions)
}

func TestPausesBetweenEventsAreReportedUpToALimit(t *testing.T) {
	s := newSubscriber()
	s.copyIn(time.Hour, event(1))
	s.copyIn(minRestartPause-1, event(2))
	before := s.Events()
	s.copyIn(minRestartPause, event(3))
	s.copyIn(time.Hour, &Origin{Stream: "other", Seq: 1})
	s.copyIn(time.Hour, &Origin{Stream: "other", Seq: 2})
	expect.Equal(t, "the pauses", s.TakePauses(), []journal.SourcePosition{before})
	expect.Equal(t, "the copies", s.Events().Copies, 3)
	for seq := range uint64(maxPauses + 1) {
		s.copyIn(time.Hour, event(4+seq))
	}
	expect.Equal(t, "many pauses", len(s.TakePauses()), maxPauses)
}

func TestAReplyDecidesOnlyAboutLaterCopiesOfEarlierEvents(t *testing.T) {
	for _, first := range []uint64{5, 6} {
		s := newSubscriber()
		s.copyIn(0, event(5))
		s.copyIn(0, event(5))
		expect.Equal(t, "a question is open", s.Waiting(), true)
		question, _ := s.Ask(9)
		renumbered := s.Answer(&question, Reply{First: first, HasOlder: true})
		expect.Equal(t, "the source was renumbered", renumbered, first == 5)
		expect.Equal(t, "the restarts", s.Events().Restarts, 6-first)
		expect.Equal(t, "the second copy repeats", s.Repeats(2, event(5)), !renumbered)
		expect.Equal(t, "anything else repeats", s.Repeats(1, event(5)) || s.Repeats(3, event(6)) || s.Repeats(3, event(0)), false)
		if renumbered {
			expect.Equal(t, "a reply about the old position counts", s.Answer(&question, Reply{}), false)
		}
	}
}

func TestARepeatDoesNotMoveThePosition(t *testing.T) {
	s := newSubscriber()
	s.copyIn(0, event(5))
	before := s.Events()
	s.Judge(2, event(5))
	question, _ := s.Ask(2)
	s.Answer(&question, Reply{HasOlder: true})
	s.copyIn(0, event(5))
	expect.Equal(t, "the repeat is scanned", s.Scanned(2), true)
	expect.Equal(t, "the position", s.Events(), before)
}

func TestTheJournalNeverHasAScanAheadOfItsSources(t *testing.T) {
	s := newSubscriber()
	flush := func() (kinds []journal.Kind) {
		s.ops = nil
		s.Flush()
		for _, op := range s.ops {
			kinds = append(kinds, op.Kind)
		}
		return kinds
	}
	s.copyIn(0, event(1))
	expect.Equal(t, "after a copy", flush(), []journal.Kind{journal.Source, journal.Scanned})
	expect.Equal(t, "without a change", flush(), nil)
	s.Scan(2, journal.Mark{Seq: 2}, &Origin{Stream: "new", Seq: 1})
	expect.Equal(t, "after a new source", flush(), []journal.Kind{journal.Scanned, journal.Source})
}
