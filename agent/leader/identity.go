package leader

import (
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// inspection compares a recovered state with the stream that now has the queue's name.
type inspection struct {
	l     *leader
	state *journal.State
	found journal.Evidence
}

// lateClock is by how much a server's clock has to be behind the leader's to be suspected of having gone back. It exceeds the time that
// an answer may take.
const lateClock = 10 * time.Second

// begin asks for the ends first: a message stored from now on is later than all that the journal has seen.
func (i *inspection) begin() {
	i.l.w.Look(func(ends Ends, err error) {
		if i.failed(err) {
			return
		}
		i.l.ends = ends
		i.found = journal.Evidence{Origin: ends.Origin, Created: ends.Created, First: ends.First, Last: ends.Last, Now: ends.Now}
		i.found.Late = !ends.Now.IsZero() && i.l.w.Now().Sub(ends.Now) > lateClock
		i.l.w.Since(i.state.Seen.At, i.gotLater)
	})
}

func (i *inspection) gotLater(later journal.Mark, err error) {
	if i.failed(err) {
		return
	}
	i.found.Later = later
	seen, fork := i.state.Probes(&i.found)
	probeKept := func() { i.probe(i.state.Kept(&i.found), &i.found.AtKept, i.conclude) }
	i.probe(seen, &i.found.AtSeen, func() { i.probe(fork, &i.found.AtFork, probeKept) })
}

var errUnread = errors.New("the stream did not say whether it has a message")

// probe finds the first message from a sequence on; 0 skips the read.
func (i *inspection) probe(from uint64, found *journal.Mark, next func()) {
	if from == 0 {
		next()
		return
	}
	i.l.w.Read(queue.Read{Filter: ">", From: from, Max: 1, Sure: true}, func(m []*queue.Message, complete bool, err error) {
		if err == nil && len(m) == 0 && !complete {
			err = errUnread
		}
		if i.failed(err) {
			return
		}
		if len(m) > 0 {
			*found = m[0].Mark()
		}
		next()
	})
}

func (i *inspection) conclude() {
	cut, why := i.state.Bind(&i.found)
	if cut != nil {
		i.l.m.log.Error(string(why)+"; what is there now is taken for new", "from", max(cut.Seq, i.found.First))
	}
	i.l.inspected(i.state, cut)
}

// failed reports whether the inspection cannot go on. It begins again if that may help.
func (i *inspection) failed(err error) bool {
	switch l := i.l; {
	case l.stopped():
	case err == nil:
		return false
	case errors.Is(err, ErrNoStream):
		l.stop("the queue's stream does not exist")
	case errors.Is(err, ErrForbidden):
		l.giveUp(err.Error())
	default:
		l.w.After(l.m.pause(), l.unless(i.begin))
	}
	return true
}
