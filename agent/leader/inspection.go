package leader

import (
	"errors"
	"math"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// inspection compares a recovered state with the stream that now has the queue's name.
type inspection struct {
	l        *leader
	state    *journal.State
	evidence journal.Evidence
}

// begin asks for the ends first: a message stored from now on is later than all that the journal has seen.
func (i *inspection) begin() {
	i.l.bufferedNotices = nil // they may be of a lost end, and the listing has the others
	asked := i.l.w.Now()
	i.l.w.Look(func(ends Ends, err error) {
		if i.handleError(err) {
			return
		}
		i.l.ends = ends
		i.evidence = journal.Evidence{Origin: ends.Origin, Created: ends.Created, First: ends.First, Last: ends.Last, Restart: i.l.m.o.Beat / 2}
		i.evidence.Now, i.evidence.Asked, i.evidence.Answered = ends.Now, asked, i.l.w.Now()
		i.l.w.Since(i.state.Seen.At, i.handleLaterMessage)
	})
}

func (i *inspection) handleLaterMessage(later journal.Mark, err error) {
	if i.handleError(err) {
		return
	}
	i.evidence.Later = later
	seen, fork := i.state.Probes(&i.evidence)
	i.probe(seen, &i.evidence.AtSeen, func() { i.probe(fork, &i.evidence.AtFork, i.probeVanished) })
}

// probeVanished looks for a message that had vanished, one run of them at a time.
func (i *inspection) probeVanished() {
	suspect := i.state.Suspect(&i.evidence)
	if suspect == 0 || suspect == i.evidence.Gone { // that one is stored
		i.probe(i.state.Kept(&i.evidence), &i.evidence.AtKept, i.conclude)
		return
	}
	next := journal.Mark{Seq: math.MaxUint64}
	i.probe(suspect, &next, func() {
		i.evidence.Gone = next.Seq
		i.probeVanished()
	})
}

var errInconclusiveRead = errors.New("NATS did not report whether a message is still in the stream")

// probe finds the first message from a sequence on; 0 skips the read.
func (i *inspection) probe(from uint64, found *journal.Mark, next func()) {
	if from == 0 {
		next()
		return
	}
	i.l.w.Read(queue.Read{Filter: ">", From: from, Max: 1, Sure: true}, func(m []*queue.Message, complete bool, err error) {
		if err == nil && len(m) == 0 && !complete {
			err = errInconclusiveRead
		}
		if i.handleError(err) {
			return
		}
		if len(m) > 0 {
			*found = m[0].Mark()
		}
		next()
	})
}

func (i *inspection) conclude() {
	cut, why := i.state.Bind(&i.evidence)
	if cut != nil {
		i.l.m.log.Error(string(why)+"; all jobs in the stream now count as new", "from", max(cut.Seq, i.evidence.First))
	}
	i.l.finishInspection(i.state, cut)
}

// handleError reports whether the inspection cannot go on. It begins again if that may help.
func (i *inspection) handleError(err error) bool {
	switch l := i.l; {
	case l.isStopped():
	case err == nil:
		return false
	case errors.Is(err, ErrNoStream):
		l.stop("the queue's stream does not exist")
	case errors.Is(err, ErrForbidden):
		l.giveUp(err.Error())
	default:
		l.w.After(l.m.retryDelay(), l.unlessStopped(i.begin))
	}
	return true
}
