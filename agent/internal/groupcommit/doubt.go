package groupcommit

import (
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// doubt collects the answers to the writes of a group that went unanswered, and were sent again one by one.
//
// The server may have stored all of the group, none, or a first part. It syncs such a part only with the next message that it stores,
// and may add the rest when it restarts. So neither a duplicate nor a refusal says anything until every write has its answer.
type doubt struct {
	sent time.Time // the group

	mu      sync.Mutex
	open    int
	answers []answer
	failure error // the first
}

type answer struct {
	write *write
	ack   wire.PubAck
	err   error
}

func doubtAll(list []*write, sent time.Time) {
	d := &doubt{sent: sent, open: len(list)}
	for _, x := range list {
		x.doubt = d
	}
}

// windowLeft returns for how long the stream still remembers the write's id. It is false if a repetition could come too late.
func (x *write) windowLeft(s Stream) (time.Duration, bool) {
	if x.doubt == nil || x.window <= 0 {
		return x.window, true
	}
	left := x.window - s.Now().Sub(x.doubt.sent)
	return left, left > wire.Wait(int64(len(x.msg.Data)))
}

// answer gives a write that went by itself, or not at all, its outcome.
func (x *write) answer(ack wire.PubAck, err error) {
	if x.doubt == nil {
		x.done(ack, err)
		return
	}
	for _, a := range x.doubt.add(answer{x, ack, err}) {
		a.write.done(a.ack, a.err)
	}
}

// add notes an answer. With the last one it returns them all, as far as they can be believed.
func (d *doubt) add(a answer) []answer {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.answers = append(d.answers, a)
	if d.failure == nil {
		d.failure = a.err
	}
	d.open--
	if d.open > 0 {
		return nil
	}
	for i := range d.answers {
		a := &d.answers[i]
		a.ack.Repeated = a.ack.Duplicate
		if a.err != nil || a.ack.Duplicate && d.failure != nil {
			// Only the cause's text: its type would say that nothing was stored.
			a.ack, a.err = wire.PubAck{}, fmt.Errorf("%w: it was sent with others, and then: %s", wire.ErrOutcomeUnknown, d.failure.Error())
		}
	}
	return d.answers
}
