package broker

import (
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/broker/lanes"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// publishOp holds the state of one publish in flight, to a queue or to its delay stream.
//
// Every publish takes the same steps: it asks the leader if necessary, writes the message, and turns JetStream's ack
// into a receipt. The publish holds a ticket, which is its place in the order of the tenant's publishes. The ticket
// determines when each step can run.
//
// An ordinary publish that need not wait takes a fast path. It is sent at once, and gets a goroutine only if the
// response needs more work.
type publishOp struct {
	Publication
	c         *Client
	queue     *config.Queue
	publisher *publisher
	ticket    *lanes.Ticket
	token     string    // the encoded tenant key
	now       time.Time // the time at which the job counts as published
	handle    string    // of a delayed job with a token, once a marker names it; the job is then delayed even if it is due
}

// writeResult is JetStream's response to one write, or the write's error.
type writeResult struct {
	ack     wire.PubAck
	err     error
	delayed names.Delayed // the job's subject in the delay stream; zero if it is not delayed
}

// publishAt starts the publish of p, and calls done once with the result. It does not block. now is the time of the
// publish: the job is delayed if p.At is later than that.
func (c *Client) publishAt(now time.Time, q *config.Queue, p Publication, done func(Receipt, error)) {
	token, err := names.EncodeKey(p.Key)
	if err != nil {
		done(Receipt{}, err)
		return
	}
	j := &publishOp{Publication: p, c: c, queue: q, publisher: c.publisherOf(q.Name), token: token, now: now}
	arrival := lanes.Publish{Lane: laneOf(q, token), Ordered: !p.single, Exclusive: p.Replace || j.dedupsUnfinished() || p.ID != "" && j.isDelayed()}
	if p.ID != "" {
		arrival.ID = j.qualifiedID()
	}
	arrival.NeedsQuery = arrival.Exclusive || p.checksToken()
	var fastPath bool
	if j.ticket, fastPath = j.publisher.Arrive(arrival); fastPath {
		j.sendFastPath(done)
		return
	}
	j.More = false // do not wait for the next publish, which may be waiting for this one
	go func() { done(j.finish(j.runSlowPath())) }()
}

// qualifiedID returns the job's id in the form that the leader uses: the encoded tenant key, a colon and the id.
func (j *publishOp) qualifiedID() string { return j.token + ":" + j.ID }

// level returns the job's effective priority level. If the publisher gave no level, the result is the queue's default.
// A level that the queue does not have is clamped to the queue's lowest priority.
func (j *publishOp) level() int {
	if j.Level < 0 {
		return j.queue.DefaultPriority
	}
	return min(j.Level, j.queue.Levels-1)
}

func (j *publishOp) isDelayed() bool { return j.At.After(j.now) || j.handle != "" }

// shareLimit returns the tenant's pressure from which this publish is refused.
func (j *publishOp) shareLimit() storage.Pressure {
	if j.isDelayed() {
		return j.c.shareLimit(j.queue, api.StoreDelayed, &j.Publication)
	}
	return j.c.shareLimit(j.queue, api.StoreJobs, &j.Publication)
}

// runSlowPath performs a publish that has to ask the leader or wait for earlier publishes. It blocks until the publish
// has ended.
func (j *publishOp) runSlowPath() (Receipt, error) {
	j.ticket.AwaitID()
	if j.checksToken() {
		switch earlier, err := j.awaitTokenCheck(); {
		case earlier.Duplicate:
			return earlier, nil
		case err != nil:
			return Receipt{}, err
		}
	}
	switch {
	case j.Replace:
		return j.replace()
	case j.dedupsUnfinished():
		return j.storeUnlessHeld(j.storeNew)
	}
	return j.storeNew()
}

// finish ends the publish. It gives up the publish's place in the tenant's order, so that later publishes can proceed,
// and counts a refusal in the metrics. It returns its arguments unchanged.
func (j *publishOp) finish(r Receipt, err error) (Receipt, error) {
	j.ticket.End()
	if err != nil {
		j.c.recordRefusal(j.queue.Name, err)
	}
	return r, err
}

// sendFastPath sends an ordinary publish that need not wait for others, and calls done once with the result. It does
// not block. A response whose handling might block is handled on a new goroutine.
func (j *publishOp) sendFastPath(done func(Receipt, error)) {
	m, err := j.newMessage()
	if err != nil {
		done(j.finish(Receipt{}, err))
		return
	}
	j.send(m, func(w writeResult) {
		if w.err != nil || w.ack.Duplicate || j.isDelayed() && j.Plan != "" {
			go j.finishFastPath(m, w, done)
			return
		}
		j.finishFastPath(m, w, done) // this call cannot block
	})
}

// finishFastPath turns the result w of a fast-path write into a receipt, ends the publish and calls done. It may block
// if the write failed, was a duplicate, or stored a delayed job with a plan.
func (j *publishOp) finishFastPath(m *nats.Msg, w writeResult, done func(Receipt, error)) {
	done(j.finish(j.retryIfNoStream(j.complete(m, w))))
}

// storeNew builds the publication's message and stores it, without replacing jobs or reserving the id. It blocks, and
// retries while the stream does not respond.
func (j *publishOp) storeNew() (Receipt, error) {
	m, err := j.newMessage()
	if err != nil {
		return Receipt{}, err
	}
	return j.retryIfNoStream(j.store(m))
}

// newMessage builds the publication's NATS message. It also caches the payload, so that this agent need not read it
// back from the stream if it leads the queue. The payload is cached only if the job is not delayed, is not part of a
// batch, and has a generated message id.
func (j *publishOp) newMessage() (*nats.Msg, error) {
	m, err := j.c.buildMessage(j.queue, &j.Publication, j.token, j.now)
	if err != nil {
		return nil, err
	}
	if id := m.Header.Get(headers.MsgID); j.single && strings.HasPrefix(id, generatedIDPrefix) && !j.isDelayed() {
		j.c.recent.Keep(id, m.Subject, m.Data)
	}
	return m, nil
}

// retryIfNoStream stores the job again, after a pause, if the given error says that no stream responded to the write.
// For any other outcome it returns its arguments unchanged.
//
// A stream can fail to respond while it is being created, or while its servers elect a leader. The retries end once the
// stream has been absent for leaderTimeout. Retrying is safe, because this error means that nothing was stored.
func (j *publishOp) retryIfNoStream(r Receipt, err error) (Receipt, error) {
	if j.pauseForStream(err) {
		return j.storeNew()
	}
	return r, err
}

// pauseForStream reports whether a request that has ended with err is worth repeating, because its stream has not been
// absent for long. In that case it pauses first.
func (j *publishOp) pauseForStream(err error) bool {
	if !errors.Is(err, wire.ErrNobody) {
		j.c.streamAbsentSince.Delete(j.queue.Name)
		return false
	}
	if since, _ := j.c.streamAbsentSince.LoadOrStore(j.queue.Name, time.Now()); time.Since(since.(time.Time)) >= leaderTimeout {
		return false
	}
	time.Sleep(retryInterval)
	return true
}

// store writes the message to the queue's stream, or to the delay stream if the job is not due yet. It blocks, and
// returns the receipt. For a delayed job it first stores a placeholder in the queue's stream, to claim the job's id
// or its token there too.
func (j *publishOp) store(m *nats.Msg) (Receipt, error) {
	if j.isDelayed() && j.Once != "" {
		if err := j.storeMarker(m); err != nil {
			return Receipt{}, err
		}
	} else if j.isDelayed() {
		if r, err := j.storeStandIn(m); r.Duplicate || err != nil {
			return r, err
		}
	}
	return j.complete(m, j.write(m))
}

// write sends the message in its turn, and blocks until JetStream responds. Its turn comes when the earlier publishes
// in its lane have been sent. A lane normally holds the publishes of one tenant; see laneOf. The next publish can
// proceed as soon as this message is sent, so writes are pipelined but stay in order.
func (j *publishOp) write(m *nats.Msg) writeResult {
	answer := make(chan writeResult, 1)
	// A stand-in is not worth freeing capacity for, and its order does not matter.
	if isStandIn(m.Header) {
		j.publisher.StoreUnordered(m, rulesOf(j.queue), func(ack wire.PubAck, err error) { answer <- writeResult{ack: ack, err: err} })
		return <-answer
	}
	j.ticket.AwaitTurn()
	j.send(m, func(w writeResult) { answer <- w })
	j.ticket.Release()
	return <-answer
}

// send sends the message without blocking, and passes the result to the callback.
//
// Some results mean that the message might have to be sent again. In that case send holds back the tenant's later
// publishes before it calls the callback. Responses arrive in the order of the writes, so the publishes that are sent
// again keep their order too.
func (j *publishOp) send(m *nats.Msg, then func(writeResult)) {
	switch limit := j.shareLimit(); {
	case j.isDelayed():
		j.c.Delays.Within(limit).Under(j.handle).Store(*j.queue, m, j.At, j.now, func(own names.Delayed, ack wire.PubAck, err error) {
			if errors.Is(err, wire.ErrNobody) {
				j.ticket.Hold()
			}
			then(writeResult{ack: ack, err: err, delayed: own})
		})
	default:
		rules := rulesOf(j.queue)
		rules.Share = limit
		if meter := j.publisher.Meter; meter.HasWholeCount() && !storage.HoldsWholeRing(j.queue) { // the definition has changed
			meter.SetWholeCount(false)
		}
		rules.Terms.More, j.More = j.More, false // a retry is not followed by another publish
		j.ticket.Store(m, rules, func(ack wire.PubAck, err error) {
			if ack.Duplicate || errors.Is(err, wire.ErrNobody) {
				j.ticket.Hold()
			}
			then(writeResult{ack: ack, err: err})
		})
	}
}

// complete turns the result w of writing m into a receipt. It blocks only if it must ask the leader, which happens for
// a duplicate, and for a delayed job with an id or a plan.
func (j *publishOp) complete(m *nats.Msg, w writeResult) (Receipt, error) {
	if w.err != nil {
		return Receipt{}, w.err
	}
	if j.repeatsToken(w.ack) {
		r := Receipt{Delayed: j.handle, Level: j.level(), Duplicate: true}
		if !j.isDelayed() {
			r.Seq = w.ack.Sequence
		}
		return r, nil
	}
	if w.delayed.Handle != "" {
		return j.completeDelayed(m, w)
	}
	// Only a stand-in or a job with a dedup window can be a duplicate of another job. Any other message has a generated
	// id or that of its token, so here it can only be a duplicate of its own first write.
	duplicate := w.ack.Duplicate && (isStandIn(m.Header) || headers.HasWindow(m.Header))
	if duplicate {
		return j.resolveDuplicate(m, w.ack)
	}
	return Receipt{Seq: w.ack.Sequence, Level: j.level(), Grouped: w.ack.Count > 1}, nil
}
