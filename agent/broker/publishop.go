package broker

import (
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/internal/lanes"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

// publishOp is one publication on its way into a queue, or among its delayed jobs.
//
// Every kind takes the same steps: its own questions to the leader, if it has any, then write, then complete. The ticket says when each
// step may run. An ordinary publish that nothing holds back sends at once, and gets a goroutine only if its answer needs more work.
type publishOp struct {
	Publication
	c         *Client
	queue     *config.Queue
	publisher *publisher
	ticket    *lanes.Ticket
	token     string    // of its tenant
	now       time.Time // when it counts as published
}

// writeResult is the answer to one write.
type writeResult struct {
	ack     wire.PubAck
	err     error
	delayed names.Delayed // the zero value unless it was written among the delayed jobs
}

// publishAt is PublishAsync at a given time. It delays messages that are to come later than that.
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
	arrival.Steps = arrival.Exclusive || p.Lock != "" && !j.publisher.locks.isValid()
	var fastPath bool
	if j.ticket, fastPath = j.publisher.Arrive(arrival); fastPath {
		j.sendFastPath(done)
		return
	}
	j.More = false // the next publish may be waiting for this one
	go func() { done(j.finish(j.runSlowPath())) }()
}

// qualifiedID returns the publication's id together with its tenant, as the leader knows it.
func (j *publishOp) qualifiedID() string { return j.token + ":" + j.ID }

// level returns the level at which the publication is served.
func (j *publishOp) level() int {
	if j.Level < 0 {
		return j.queue.DefaultPriority
	}
	return min(j.Level, j.queue.Levels-1)
}

func (j *publishOp) isDelayed() bool { return j.At.After(j.now) }

// runSlowPath takes all steps of a publish that cannot go straight. It blocks.
func (j *publishOp) runSlowPath() (Receipt, error) {
	var err error
	if j.Lock != "" {
		err = j.publisher.locks.await()
	}
	j.ticket.AwaitID() // also after a refusal, or the next publish of the id would begin too early
	switch {
	case err != nil:
		return Receipt{}, err
	case j.Replace:
		return j.replace()
	case j.dedupsUnfinished():
		return j.storeUnlessHeld(j.storeNew)
	}
	return j.storeNew()
}

// finish frees the ticket, and counts a refusal.
func (j *publishOp) finish(r Receipt, err error) (Receipt, error) {
	j.ticket.End()
	if err != nil {
		j.c.recordRefusal(j.queue.Name, err)
	}
	return r, err
}

// sendFastPath is storeNew for an ordinary publish that need not wait. It does not block.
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
		j.finishFastPath(m, w, done) // it has nothing to wait for
	})
}

// finishFastPath answers the publisher after the write of sendFastPath.
func (j *publishOp) finishFastPath(m *nats.Msg, w writeResult, done func(Receipt, error)) {
	done(j.finish(j.retryIfNoStream(j.complete(m, w))))
}

// storeNew stores the publication as it is.
func (j *publishOp) storeNew() (Receipt, error) {
	m, err := j.newMessage()
	if err != nil {
		return Receipt{}, err
	}
	return j.retryIfNoStream(j.store(m))
}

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

// retryIfNoStream passes an outcome on, unless nobody answers at the stream. That may still come, because it is being created or its servers
// are electing a leader, so the publication is stored again for a while.
func (j *publishOp) retryIfNoStream(r Receipt, err error) (Receipt, error) {
	if !errors.Is(err, wire.ErrNobody) {
		j.c.streamAbsentSince.Delete(j.queue.Name)
		return r, err
	}
	if since, _ := j.c.streamAbsentSince.LoadOrStore(j.queue.Name, time.Now()); time.Since(since.(time.Time)) >= leaderTimeout {
		return r, err
	}
	time.Sleep(retryInterval)
	return j.storeNew()
}

// store stores a message in the queue, or among the delayed jobs if its time is yet to come.
func (j *publishOp) store(m *nats.Msg) (Receipt, error) {
	if j.isDelayed() {
		if r, err := j.storeStandIn(m); r.Duplicate || err != nil {
			return r, err
		}
	}
	return j.complete(m, j.write(m))
}

// write sends a message when its turn has come, lets the next publish go on, and waits for the answer.
func (j *publishOp) write(m *nats.Msg) writeResult {
	answer := make(chan writeResult, 1)
	if isStandIn(m.Header) { // it is worth no room, and its place in the order does not matter
		j.publisher.StoreAside(m, rulesOf(j.queue), func(ack wire.PubAck, err error) { answer <- writeResult{ack: ack, err: err} })
		return <-answer
	}
	j.ticket.AwaitTurn()
	j.send(m, func(w writeResult) { answer <- w })
	j.ticket.Release()
	return <-answer
}

// send sends a message without waiting. If the answer means that it may be sent again, the publish takes its place in the lane back
// before then is called. Answers come in order, so such publishes keep their order too.
func (j *publishOp) send(m *nats.Msg, then func(writeResult)) {
	switch {
	case j.isDelayed():
		j.c.Delays.Store(*j.queue, m, j.At, j.now, func(own names.Delayed, ack wire.PubAck, err error) {
			if errors.Is(err, wire.ErrNobody) {
				j.ticket.Hold()
			}
			then(writeResult{ack: ack, err: err, delayed: own})
		})
	default:
		rules := rulesOf(j.queue)
		rules.Terms.More, j.More = j.More, false // nothing follows a second try
		j.ticket.Store(m, rules, func(ack wire.PubAck, err error) {
			if ack.Duplicate || errors.Is(err, wire.ErrNobody) {
				j.ticket.Hold()
			}
			then(writeResult{ack: ack, err: err})
		})
	}
}

// complete turns the answer to a write into a receipt. It blocks only for a duplicate, or for a delayed job with an id or a plan.
func (j *publishOp) complete(m *nats.Msg, w writeResult) (Receipt, error) {
	if w.err != nil {
		return Receipt{}, w.err
	}
	if w.delayed.Handle != "" {
		return j.completeDelayed(m, w)
	}
	// Any other message has an id of its own, and can only be a duplicate of its own first try.
	duplicate := w.ack.Duplicate && (isStandIn(m.Header) || headers.HasWindow(m.Header))
	if duplicate && j.c.Lead != nil {
		return j.resolveDuplicate(m, w.ack)
	}
	return Receipt{Seq: w.ack.Sequence, Level: j.level(), Duplicate: duplicate, Grouped: w.ack.Count > 1}, nil
}
