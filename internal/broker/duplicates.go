package broker

import (
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// reusedIDPrefix starts the JetStream message id of a job that reuses the id of a withdrawn job. It cannot collide
	// with a publisher's id, because no encoded tenant key starts with it.
	reusedIDPrefix = "=again:"
	// expectedPollInterval is how often the leader is asked about an id while a delayed job with that id is being
	// published.
	expectedPollInterval = 5 * time.Millisecond
)

// errOwnWithdrawn is returned if the agent has retried a write, and the first write may have been stored and then
// cancelled or purged. Storing the job again would undo that, so the outcome is reported as unknown.
var errOwnWithdrawn = wire.Explain(wire.ErrOutcomeUnknown, "a job with this id was cancelled or purged while the agent was repeating your publish")

// resolveDuplicate checks whether a job really is a duplicate, after JetStream has rejected its message because an
// earlier message had the same id. It either returns a receipt that reports the duplicate, or stores the job after all.
//
// An earlier job that was withdrawn (cancelled, purged, evicted or expired) no longer blocks its id. JetStream does not
// know about withdrawals, so resolveDuplicate asks the queue's leader. If the earlier job was withdrawn, the message is
// stored under a new id that is derived from that job's sequence. Concurrent publishers all derive the same id, so
// JetStream stores only one of their jobs.
func (j *publishOp) resolveDuplicate(m *nats.Msg, ack wire.PubAck) (Receipt, error) {
	s, err := j.awaitIDStatus(m, ack.Sequence)
	if err != nil {
		return Receipt{}, err // reporting a duplicate could lose the job
	}
	id, standIn := reusedIDPrefix+strconv.FormatUint(s.Withdrawn, 36), isStandIn(m.Header)
	// A job that replaces a delayed one takes its id. Under a generated id, JetStream would not know the new holder.
	// A repeated write is left to get a generated id, which spares its publisher errOwnWithdrawn.
	if j.Replace && !standIn && !ack.Repeated {
		s.Delayed = ids.Claim{}
	}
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

// awaitIDStatus asks the queue's leader whether an earlier message, given by its sequence, still blocks the id of the
// job being published. While another publish of a delayed job with that id is in progress, awaitIDStatus repeats the
// question, for up to [ids.ExpectedFor].
func (j *publishOp) awaitIDStatus(m *nats.Msg, holder uint64) (queue.Standing, error) {
	for end := time.Now().Add(ids.ExpectedFor); ; time.Sleep(expectedPollInterval) {
		s, err := j.publisher.idStatuses.ask(queue.Holder{Seq: holder, ID: j.qualifiedID()})
		// Unless the publisher has asked otherwise, delayed and undelayed jobs are not duplicates of each other.
		switch {
		case j.dedupsAcrossDelay(), j.repeatsDelayed(s.Delayed):
		case !isStandIn(m.Header):
			s.Delayed, s.Expected = ids.Claim{}, s.Expected && !j.At.IsZero()
		case s.Delayed.Taken:
			s.Withdrawn = holder
		}
		if err != nil || !s.Expected || time.Now().After(end) {
			return s, err
		}
	}
}

// repeatsDelayed reports whether the publish repeats that of the delayed job which holds its id, after the job's time has
// passed.
func (j *publishOp) repeatsDelayed(holder ids.Claim) bool {
	return !j.isDelayed() && holder.Taken && names.IsDueAt(holder.Holder, j.At)
}
