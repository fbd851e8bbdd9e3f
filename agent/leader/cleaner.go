package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// cleaner removes finished messages from the stream, afterwards and together.
type cleaner struct {
	reader
	cleaning bool
	again    bool // as soon as the present removal is over
	cut      *journal.Op
	waiting  []func() // publishers that were refused for want of room
}

const (
	// mostLitter and mostLitterBytes are how many finished messages may lie among unfinished ones, and how much room they may take.
	mostLitter      = 1_000_000
	mostLitterBytes = 1 << 30
	// batch is how many are deleted one by one at a time, at least: of very many, one in as many, because to choose them takes a look at all.
	batch = 256
)

// tidy removes finished messages from the stream, twice a second.
func (l *leader) tidy() {
	if l.stopped {
		l.share.update(nil, false)
		return
	}
	l.w.After(l.m.o.Beat/2, l.tidy)
	l.q.NoteBegins(l.m.o.Litter)
	l.q.Audit()
	l.sweepStream(false)
	l.commit(nil)
	l.pump()
}

// sweepStream chooses finished messages, writes their removal into the journal, and then removes them. all is for a stream at its limit.
func (l *leader) sweepStream(all bool) {
	if l.cleaning || l.listing {
		l.again = l.again || all
		return
	}
	all, l.again = all || l.again, false
	litter := queue.Litter{Some: l.m.o.Litter, Most: mostLitter}
	if n := l.ends.Messages; n > 0 {
		litter.Most = int(min(mostLitter, mostLitterBytes/max(l.ends.Bytes/n, 1)))
	}
	op, more := l.q.Clean(l.w.Now(), all || l.tight(), litter, min(max(batch, l.q.State().Remains.Len()/batch), litter.Some))
	if op.Kind != journal.Clean {
		l.cleaned()
		return
	}
	l.cleaning = true
	l.commit(func() {
		l.clean(op, func() {
			l.cleaning = false
			if l.again || more {
				l.sweepStream(false)
				return
			}
			l.cleaned()
		})
	})
}

// clean carries out a removal that the journal has, until it is done.
func (l *leader) clean(op journal.Op, then func()) {
	if op.Kind != journal.Clean {
		then()
		return
	}
	l.w.Remove(op, func(err error) {
		switch {
		case l.stopped:
		case err != nil:
			l.w.After(l.m.pause(), l.unless(func() { l.clean(op, then) }))
		default:
			then()
		}
	})
}

// cleaned lets publishers try again that were refused.
func (l *leader) cleaned() {
	waiting := l.waiting
	l.waiting = nil
	for _, f := range waiting {
		f()
	}
	l.makeRoom()
}

// tight reports whether the stream is near a limit, or the store is full: then everything that is finished goes at once.
func (l *leader) tight() bool {
	if l.full > 0 {
		return true
	}
	limits := &l.q.Definition().Limits
	near := func(have uint64, most int64) bool { return most > 0 && have > uint64(most)/10*9 }
	return near(uint64(l.q.Size()), limits.MaxMessages) || near(l.ends.Bytes, limits.MaxBytes)
}

// reserve makes room in a full store for an agent that wants to lead: it removes finished messages, and records that no recovery
// needs.
func (l *leader) reserve(again func()) {
	l.recover(l.from, nil, func(state *journal.State) {
		op := journal.Op{Kind: journal.Clean, Seq: state.Finished.Floor()}
		for seq := range state.Remains.All() {
			if seq >= op.Seq && len(op.Seqs) < l.m.o.Litter {
				op.Seqs = append(op.Seqs, seq)
			}
		}
		later := func(error) { l.w.After(l.m.pause(), again) }
		l.w.Remove(op, func(err error) {
			switch {
			case l.from == 0 || l.full > 0:
				later(err)
			default: // and again at once: publishers want that room as well
				l.full++
				l.w.Trim(l.from, func(error) { again() })
			}
		})
	})
}

// deadLettersAtOnce bounds how many dead letters are being stored.
const deadLettersAtOnce = 16

// moveDeadLetters stores the dead letters of messages that were given up, now that the journal says so, and then finishes them.
func (l *leader) moveDeadLetters() {
	for l.ready && len(l.deadLetters) > 0 && l.storing < deadLettersAtOnce {
		seq := l.deadLetters[0]
		l.deadLetters = l.deadLetters[1:]
		given, back := l.q.State().Back[seq]
		if !back || given.Final == "" {
			continue
		}
		l.storing++
		l.readOne(seq, func(m *queue.Message) {
			done := func(err error) {
				l.storing--
				if l.stopped {
					return
				}
				if err != nil {
					l.m.log.Warn("a message that was given up cannot be moved to the dead letters yet", "seq", seq, "error", err)
					l.moved(seq)
					l.refusals = min(l.refusals+1, 10)
					l.w.After(time.Duration(l.refusals)*time.Second+l.m.pause(), l.unless(func() { l.deadLetters = append(l.deadLetters, seq); l.moveDeadLetters() }))
					return
				}
				l.refusals = 0
				l.q.DeadLettered(seq)
				l.moved(0)
				l.commit(nil)
				l.pump()
				l.moveDeadLetters()
			}
			if m == nil {
				done(nil)
				return
			}
			l.w.DeadLetter(m, given, done)
		})
	}
}
