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

// publishing is one publication on its way into a queue, or among its delayed jobs.
//
// Every kind takes the same steps: its own questions to the leader, if it has any, then write, then complete. The ticket says when each
// step may run. An ordinary publish that nothing holds back sends at once, and gets a goroutine only if its answer needs more work.
type publishing struct {
	Publication
	c      *Client
	queue  *config.Queue
	inlet  *inlet
	ticket *lanes.Ticket
	token  string    // of its tenant
	now    time.Time // when it counts as published
}

// written is the answer to one write.
type written struct {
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
	j := &publishing{Publication: p, c: c, queue: q, inlet: c.inletOf(q.Name), token: token, now: now}
	arrival := lanes.Publish{Lane: laneOf(q, token), Ordered: !p.single, Exclusive: p.Replace || j.unique() || p.ID != "" && j.isDelayed()}
	if p.ID != "" {
		arrival.ID = j.name()
	}
	arrival.Steps = arrival.Exclusive || p.Lock != "" && !j.inlet.locks.valid()
	var straight bool
	if j.ticket, straight = j.inlet.Arrive(arrival); straight {
		j.sendStraight(done)
		return
	}
	j.More = false // the next publish may be waiting for this one
	go func() { done(j.end(j.run())) }()
}

// name returns the publication's id together with its tenant, as the leader knows it.
func (j *publishing) name() string { return j.token + ":" + j.ID }

// level returns the level at which the publication is served.
func (j *publishing) level() int {
	if j.Level < 0 {
		return j.queue.DefaultPriority
	}
	return min(j.Level, j.queue.Levels-1)
}

func (j *publishing) isDelayed() bool { return j.At.After(j.now) }

// run takes all steps of a publish that cannot go straight. It blocks.
func (j *publishing) run() (Receipt, error) {
	var err error
	if j.Lock != "" {
		err = j.inlet.locks.await()
	}
	j.ticket.AwaitID() // also after a refusal, or the next publish of the id would begin too early
	switch {
	case err != nil:
		return Receipt{}, err
	case j.Replace:
		return j.replace()
	case j.unique():
		return j.unlessHeld(j.storeNew)
	}
	return j.storeNew()
}

// end frees the ticket, and counts a refusal.
func (j *publishing) end(r Receipt, err error) (Receipt, error) {
	j.ticket.End()
	if err != nil {
		j.c.refused(j.queue.Name, err)
	}
	return r, err
}

// sendStraight is storeNew for an ordinary publish that need not wait. It does not block.
func (j *publishing) sendStraight(done func(Receipt, error)) {
	m, err := j.newMessage()
	if err != nil {
		done(j.end(Receipt{}, err))
		return
	}
	j.send(m, func(w written) {
		if w.err != nil || w.ack.Duplicate || j.isDelayed() && j.Plan != "" {
			go j.finishStraight(m, w, done)
			return
		}
		j.finishStraight(m, w, done) // it has nothing to wait for
	})
}

// finishStraight answers the publisher after the write of sendStraight.
func (j *publishing) finishStraight(m *nats.Msg, w written, done func(Receipt, error)) {
	done(j.end(j.awaitStream(j.complete(m, w))))
}

// storeNew stores the publication as it is.
func (j *publishing) storeNew() (Receipt, error) {
	m, err := j.newMessage()
	if err != nil {
		return Receipt{}, err
	}
	return j.awaitStream(j.store(m))
}

func (j *publishing) newMessage() (*nats.Msg, error) {
	m, err := j.c.message(j.queue, &j.Publication, j.token, j.now)
	if err != nil {
		return nil, err
	}
	if id := m.Header.Get(headers.MsgID); j.single && strings.HasPrefix(id, ownMark) && !j.isDelayed() {
		j.c.recent.Keep(id, m.Subject, m.Data)
	}
	return m, nil
}

// awaitStream passes an outcome on, unless nobody answers at the stream. That may still come, because it is being created or its servers
// are electing a leader, so the publication is stored again for a while.
func (j *publishing) awaitStream(r Receipt, err error) (Receipt, error) {
	if !errors.Is(err, wire.ErrNobody) {
		j.c.absent.Delete(j.queue.Name)
		return r, err
	}
	if since, _ := j.c.absent.LoadOrStore(j.queue.Name, time.Now()); time.Since(since.(time.Time)) >= leaderless {
		return r, err
	}
	time.Sleep(askAgain)
	return j.storeNew()
}

// store stores a message in the queue, or among the delayed jobs if its time is yet to come.
func (j *publishing) store(m *nats.Msg) (Receipt, error) {
	if j.isDelayed() {
		if r, err := j.holdID(m); r.Duplicate || err != nil {
			return r, err
		}
	}
	return j.complete(m, j.write(m))
}

// write sends a message when its turn has come, lets the next publish go on, and waits for the answer.
func (j *publishing) write(m *nats.Msg) written {
	answer := make(chan written, 1)
	if isStandIn(m.Header) { // it is worth no room, and its place in the order does not matter
		j.inlet.StoreAside(m, rulesOf(j.queue), func(ack wire.PubAck, err error) { answer <- written{ack: ack, err: err} })
		return <-answer
	}
	j.ticket.AwaitTurn()
	j.send(m, func(w written) { answer <- w })
	j.ticket.Release()
	return <-answer
}

// send sends a message without waiting. If the answer means that it may be sent again, the publish takes its place in the lane back
// before then is called. Answers come in order, so such publishes keep their order too.
func (j *publishing) send(m *nats.Msg, then func(written)) {
	switch {
	case j.isDelayed():
		j.c.Delays.Store(*j.queue, m, j.At, j.now, func(own names.Delayed, ack wire.PubAck, err error) {
			if errors.Is(err, wire.ErrNobody) {
				j.ticket.Hold()
			}
			then(written{ack: ack, err: err, delayed: own})
		})
	default:
		rules := rulesOf(j.queue)
		rules.Terms.More, j.More = j.More, false // nothing follows a second try
		j.ticket.Store(m, rules, func(ack wire.PubAck, err error) {
			if ack.Duplicate || errors.Is(err, wire.ErrNobody) {
				j.ticket.Hold()
			}
			then(written{ack: ack, err: err})
		})
	}
}

// complete turns the answer to a write into a receipt. It blocks only for a duplicate, or for a delayed job with an id or a plan.
func (j *publishing) complete(m *nats.Msg, w written) (Receipt, error) {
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
