package queue

import (
	"errors"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/sources"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func sourcedStream(t *testing.T) *stream {
	def := fair(1)
	def.Sources = []config.Source{{Stream: "EVENTS", Subject: "events.>"}}
	return newStream(t, def)
}

// bringEvents stores copies of a source's messages, and shows them to the queue as a leader does.
func (s *stream) bringEvents(identity string, seqs ...uint64) {
	for _, seq := range seqs {
		s.now = s.now.Add(time.Second)
		m := s.store("p0.a")
		m.Source = sources.Origin{Stream: "EVENTS", Subject: "events.>", Seq: seq, Identity: identity}
		s.q.Stored(m.Line, m.Mark(), "")
		s.q.Admit(s.now, m)
		s.q.Sources().Scan(m.Seq, m.Mark(), &m.Source)
	}
}

// runEvents runs all jobs, and returns their sequences in the source. first and err are what the source answers if it is asked.
func (s *stream) runEvents(first uint64, err error) (ran []uint64) {
	for range 100 {
		s.fill()
		s.take++
		got := s.q.Take(s.now, journal.Delivery{Boot: "b", Take: s.take}, 0, 100)
		for _, m := range got {
			ran = append(ran, m.Source.Seq)
		}
		s.ack(got)
		if question, open := s.q.Sources().Ask(s.q.Known()); open && err != nil {
			s.q.Sources().Answer(&question, sources.Reply{})
		} else if open {
			s.q.Sources().Answer(&question, sources.Reply{First: first, HasOlder: first > 1})
		}
	}
	return ran
}

func TestWhichCopiesOfASourceRun(t *testing.T) {
	denied := errors.New("not permitted")
	for name, c := range map[string]struct {
		before, after string // the stream's identity
		first         uint64
		err           error
		between       func(*stream)
		want          int // of the events 1 to 6, after 1 to 4 have run
	}{
		"the same stream":            {first: 5, want: 2},
		"under the next leader":      {first: 5, between: (*stream).restart, want: 2},
		"a restored stream":          {before: "x", after: "y", first: 5, want: 2},
		"restored to an older state": {first: 3, want: 4},
		"a new stream":               {first: 1, want: 6},
		"unreadable, same identity":  {before: "x", after: "x", err: denied, want: 2},
		"unreadable, other identity": {before: "x", after: "y", err: denied, want: 6},
		"unreadable, no identity":    {err: denied, want: 6},
		"removed and added again": {first: 5, want: 6, between: func(s *stream) {
			def := s.q.def
			s.q.Define(fair(1))
			s.q.Define(def)
			s.messages = nil
			s.q.Clean(s.now, false, Litter{Some: 1, Most: 1}, 1)
			s.list()
		}},
		"the queue has lost the copies": {first: 5, want: 6, between: func(s *stream) {
			s.q.State().Apply(&journal.Op{Kind: journal.Cut, Seq: 1})
			s.messages, s.last = nil, 0
			s.restart()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := sourcedStream(t)
			s.bringEvents(c.before, 1, 2, 3, 4)
			s.runEvents(0, nil)
			if c.between != nil {
				c.between(s)
			}
			s.bringEvents(c.after, 1, 2, 3, 4, 5, 6)
			if ran := s.runEvents(c.first, c.err); len(ran) != c.want || ran[0] != uint64(7-c.want) {
				t.Errorf("the events %v have run, want the last %d", ran, c.want)
			}
		})
	}
}

func TestTheJournalHasAPositionBeforeItsCopyIsRemoved(t *testing.T) {
	s := sourcedStream(t)
	s.bringEvents("", 7)
	unscanned := s.store("p0.a")
	s.list()
	s.ack(s.next(2))
	op, _ := s.q.Clean(s.now, false, Litter{Some: 10, Most: 100}, 10)
	if op.Seq != unscanned.Seq {
		t.Errorf("the purge is %+v, want it to stop at %d", op, unscanned.Seq)
	}
	record, err := journal.Decode((&journal.Record{Ops: s.effects().Ops}).Encode(nil))
	if err != nil {
		t.Fatal(err)
	}
	state := journal.NewState()
	for i := 0; record.Ops[i].Kind != journal.Clean; i++ {
		state.Apply(&record.Ops[i])
	}
	if got := state.Sources; got.Scanned != 1 || got.Positions["EVENTS events.>"].Seq != 7 {
		t.Errorf("before the purge, the journal has %+v", got)
	}
}

func TestAJobThatHasStartedIsNeverTakenForARepeat(t *testing.T) {
	s := sourcedStream(t)
	s.bringEvents("same", 5, 5)
	expect.Equal(t, "the verdict on a second copy", s.q.sourceVerdict(s.newest()), sources.InDoubt)
	s.q.decide(journal.Op{Kind: journal.Back, Seq: 2, Line: s.newest().Line, Attempt: 1})
	expect.Equal(t, "the verdict on its retry", s.q.sourceVerdict(s.newest()), sources.New)
}
