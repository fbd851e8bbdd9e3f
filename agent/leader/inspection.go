package leader

import (
	"errors"
	"math"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// inspection checks a recovered journal state against the queue's stream. Since the journal was written, the stream may
// have been replaced, restored or truncated, and its sequences may now belong to other messages.
type inspection struct {
	l        *leader
	state    *journal.State
	evidence journal.Evidence
}

// begin starts the inspection. It fetches the stream's bounds first, and then the first message that was stored after
// the journal's newest one. With that order, new messages cannot hide a truncation: either the bounds still show it, or
// the second request finds a new message under a reused sequence. The second case assumes that the server's clock has
// not gone back, so the later steps also read the journal's newest message and compare its stored time.
func (i *inspection) begin() {
	i.l.bufferedNotices = nil // they may describe lost messages; the listing covers the rest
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

// handleLaterMessage records the first message that was stored after the journal's newest one, and starts the reads
// that the journal state asks for.
func (i *inspection) handleLaterMessage(later journal.Mark, err error) {
	if i.handleError(err) {
		return
	}
	i.evidence.Later = later
	seen, fork := i.state.Probes(&i.evidence)
	i.probe(seen, &i.evidence.AtSeen, func() { i.probe(fork, &i.evidence.AtFork, i.probeVanished) })
}

// probeVanished checks whether messages that left the stream unfinished have reappeared. It reads once for each range
// of such messages, and then makes the inspection's last read.
func (i *inspection) probeVanished() {
	suspect := i.state.Suspect(&i.evidence)
	if suspect == 0 || suspect == i.evidence.Gone { // the suspect is in the stream again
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

// probe stores in found the mark of the first message at or after the sequence from, and then calls next. It leaves
// found unchanged if there is no such message, or if from is 0.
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

// conclude reconciles the journal state with the collected evidence, and resumes the recovery.
func (i *inspection) conclude() {
	cut, why := i.state.Bind(&i.evidence)
	if cut != nil {
		i.l.m.log.Error(string(why)+"; all jobs in the stream now count as new", "from", max(cut.Seq, i.evidence.First))
	}
	i.l.finishInspection(i.state, cut)
}

// handleError reports whether the current step of the inspection must stop, because of err or because the term has
// ended. A missing stream or permission ends the term. Any other error restarts the inspection after a delay.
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
