package broker

import (
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/ids"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// reusedIDPrefix begins the id of a message that follows a withdrawn one. No encoded key begins so.
	reusedIDPrefix = "=again:"
	// expectedPollInterval is the pause before the leader is asked again about a delayed job that is being published.
	expectedPollInterval = 5 * time.Millisecond
)

// errOwnWithdrawn answers a publish whose first try may have been stored and withdrawn since. To store it again would undo that.
var errOwnWithdrawn = wire.Explain(wire.ErrOutcomeUnknown, "a job with this id was cancelled or purged while the agent was repeating your publish")

// resolveDuplicate handles a message that JetStream has not stored, because an earlier one had its id.
//
// JetStream does not know whether that job was cancelled or purged, so the queue's leader is asked. If it was, the message is stored under
// an id that is made of the withdrawn job's sequence. Every publisher derives the same id, so they still suppress each other.
func (j *publishOp) resolveDuplicate(m *nats.Msg, ack wire.PubAck) (Receipt, error) {
	s, err := j.awaitIDStatus(m, ack.Sequence)
	if err != nil {
		return Receipt{}, err // to say "duplicate" could lose the job
	}
	id, standIn := reusedIDPrefix+strconv.FormatUint(s.Withdrawn, 36), isStandIn(m.Header)
	r := Receipt{Level: j.level(), Duplicate: true}
	switch {
	case s.Withdrawn == 0 || !s.Delayed.Taken && m.Header.Get(headers.MsgID) == id:
		r.Seq, r.Duplicate = ack.Sequence, j.dedupsAcrossDelay() || !standIn
		return r, nil
	case s.Delayed.Taken:
		if !s.Delayed.Entered {
			r.Delayed, r.Level = s.Delayed.Holder, queue.AddressOf(j.queue, s.Delayed.Line).Level
		}
		return r, nil
	case ack.Repeated && !standIn:
		return Receipt{}, errOwnWithdrawn
	}
	again := &nats.Msg{Subject: m.Subject, Header: maps.Clone(m.Header), Data: m.Data}
	again.Header[headers.MsgID] = []string{id}
	return j.complete(again, j.write(again))
}

// awaitIDStatus returns the standing of the message that holds m's id. It asks until no delayed job is expected under that id.
func (j *publishOp) awaitIDStatus(m *nats.Msg, holder uint64) (queue.Standing, error) {
	for end := time.Now().Add(ids.ExpectedFor); ; time.Sleep(expectedPollInterval) {
		s, err := j.publisher.idStatuses.ask(queue.Holder{Seq: holder, ID: j.qualifiedID()})
		switch { // unless the id covers both forms, jobs of the other form do not count
		case j.dedupsAcrossDelay():
		case !isStandIn(m.Header):
			s.Delayed, s.Expected = ids.Claim{}, false
		case s.Delayed.Taken:
			s.Withdrawn = holder
		}
		if err != nil || !s.Expected || time.Now().After(end) {
			return s, err
		}
	}
}
