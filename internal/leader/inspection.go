package leader

import (
	"errors"
	"math"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// inspection checks a recovered journal state against the queue's stream. Since the journal was written, the stream may
// have been replaced, restored or truncated, and its sequences may now belong to other messages.
type inspection struct {
	l        *leader
	state    *journal.State
	evidence journal.Evidence
}

// begin starts checking whether the stream still matches the journal. It first fetches the stream's bounds. It then
// fetches the first message that was stored later than the journal's newest message.
//
// In that order, new messages cannot hide the loss of the stream's end. Either the bounds still show that the stream is
// too short, or the second request finds a new message under a sequence that the journal already knows.
//
// The second request relies on the server's clock not having gone back. So a later step also reads the journal's newest
// message from the stream, and compares its stored time.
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

// handleLaterMessage is the second step of checking the stream against the journal. It receives the first message that
// was stored later than the journal's newest message, and adds it to the evidence. It then reads the further messages
// that [journal.State.Probes] asks for.
func (i *inspection) handleLaterMessage(later journal.Mark, err error) {
	if i.handleError(err) {
		return
	}
	i.evidence.Later = later
	seen, fork := i.state.Probes(&i.evidence)
	i.probe(seen, &i.evidence.AtSeen, func() { i.probe(fork, &i.evidence.AtFork, i.probeVanished) })
}

// probeVanished checks whether messages that once disappeared from the stream while unfinished are back, for example
// after a restore. It makes one read for each range of such messages, and then goes on to the inspection's last read.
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

// probe reads the first message at or after the given sequence, and stores that message's sequence and stored time in
// *found. It then calls the callback. It leaves *found unchanged if there is no such message, or if the given sequence
// is 0.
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

// conclude ends the inspection. It corrects the journal's state according to what was read from the stream, and then
// resumes the leader's recovery.
func (i *inspection) conclude() {
	cut, why := i.state.Bind(&i.evidence)
	if cut != nil {
		i.l.m.log.Error(string(why)+"; all jobs in the stream now count as new", "from", max(cut.Seq, i.evidence.First))
	}
	i.l.finishInspection(i.state, cut)
}

// handleError reports whether the current step of the inspection must stop, either because of the error or because this
// agent no longer leads. If the stream does not exist or a NATS permission is missing, the leader steps down. Any other
// error restarts the inspection after a delay.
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
