package socket

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/delivery"
)

const (
	// drainPause is the longest that a pull waits while the agent drains: long enough that clients do not spin.
	drainPause = time.Second
	// maxPullAttempts is how often a pull whose time is over asks again because nothing that it got could be handed out.
	maxPullAttempts = 10
	// responseChunk is up to where an answer is kept back, to know its length. Beyond it, it is sent in pieces of this size.
	responseChunk = 1 << 20
)

// pullParams holds the parameters of a pull.
type pullParams struct {
	capsule string
	request capsule.Request
	lease   time.Duration
	session *delivery.Session
	// awaitSettlements waits until the settlements that came with the pull are carried out, and returns what did not end well.
	awaitSettlements func() []api.SettleResult
}

// readPullParams reads the parameters of a pull.
func (x *exchange) readPullParams() (*pullParams, error) {
	settings, err := x.findCapsule()
	if err != nil {
		return nil, err
	}
	t := &pullParams{capsule: settings.Name, awaitSettlements: func() []api.SettleResult { return nil }}
	t.request.Max = x.query.integer("max", 1, maxPull, 1)
	t.request.Wait = x.query.duration("wait", 0, maxWait, 0)
	t.lease = x.query.duration("lease", delivery.MinLease, delivery.MaxLease, settings.Lease)
	if x.query.err != nil {
		return nil, x.query.err
	}
	switch id := x.query.Get("session"); id {
	case "":
	case "connection":
		t.session = x.conn().ensureSession()
	default:
		var ok bool
		if t.session, ok = x.Book.Session(id); !ok {
			return nil, unknownSession()
		}
	}
	if t.session != nil {
		t.request.Worker = t.session.Worker
	}
	if err := x.readSlots(t); err != nil {
		return nil, err
	}
	x.w.Header()[api.HeaderConcurrency] = []string{strconv.Itoa(settings.Concurrency)}
	return t, nil
}

func unknownSession() *api.Error {
	return newError(api.CodeUnknownSession, "there is no such session. Either its connection has closed, or the session belongs to another agent. Open a new session with GET /v1/session")
}

// handlePull hands out messages, and settles earlier ones beside that.
func (x *exchange) handlePull() (any, error) {
	t, err := x.readPullParams()
	if err != nil {
		return nil, err
	}
	list, err := x.readSettlements()
	if err != nil {
		return nil, err
	}
	if len(list) > 0 {
		x.startSettlements(t, list)
	}
	err = x.deliver(t, func(ds []delivery.Delivery) bool { return x.writePullResponse(ds, t.awaitSettlements()) })
	if err != nil || x.headerWritten {
		return nil, err
	}
	if failed := t.awaitSettlements(); len(failed) > 0 {
		x.writePullResponse(nil, failed)
	} else {
		x.writeNoContent()
	}
	return nil, nil
}

// startSettlements begins to settle. When the messages are there, or none came, the end is waited for, for the time that settlements have at
// most. The leader hears of the settlements before it is asked for more: one record of the journal then has both.
func (x *exchange) startSettlements(t *pullParams, list []delivery.Settlement) {
	done, results := x.Book.Begin(list)
	t.request.After = done
	t.awaitSettlements = sync.OnceValue(func() []api.SettleResult {
		ok := func(r api.SettleResult) bool { return r.Status == api.StatusOK }
		return slices.DeleteFunc(results(x.workCtx, x.limits.settleTimeout), ok)
	})
}

// deliver asks the capsule for messages, enters them into the book and has them written. The lease begins when the answer can be
// written, so not before the settlements are done. When none of the messages can be handed out, it asks again.
func (x *exchange) deliver(t *pullParams, write func([]delivery.Delivery) bool) error {
	end := time.Now().Add(t.request.Wait)
	for try := 0; try < maxPullAttempts || t.request.Wait > 0; try++ {
		msgs, owner, err := x.fetch(t)
		t.awaitSettlements()
		if err != nil || len(msgs) == 0 {
			return err
		}
		ds, err := x.Book.Hand(owner, msgs, t.lease, t.session)
		switch {
		case errors.Is(err, delivery.ErrSessionEnded):
			return unknownSession()
		case errors.Is(err, delivery.ErrClosed):
			return context.Canceled
		}
		if len(ds) > 0 && write(ds) {
			return nil
		}
		t.request.Wait = max(time.Until(end), 0)
	}
	return nil
}

// fetch waits for messages. It ends early with the client, its session, and the server.
func (x *exchange) fetch(t *pullParams) ([]*broker.Message, delivery.Owner, error) {
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	defer context.AfterFunc(x.stopping, cancel)()
	if t.session != nil {
		defer context.AfterFunc(t.session.Context, cancel)()
	}
	if x.state() == api.StateDraining {
		pause, over := context.WithTimeout(ctx, min(t.request.Wait, drainPause))
		defer over()
		<-pause.Done()
		return nil, nil, nil
	}
	msgs, owner, err := x.Agent.Pull(ctx, t.capsule, t.request)
	if c, ok := owner.(interface{ Concurrency() int }); ok { // it can follow the sessions' slots
		x.w.Header()[api.HeaderConcurrency] = []string{strconv.Itoa(c.Concurrency())}
	}
	if c, ok := owner.(interface{ Limited() bool }); ok && c.Limited() {
		x.w.Header()[api.HeaderLimited] = []string{"concurrency"}
	}
	switch {
	case err == nil || ctx.Err() == nil:
		return msgs, owner, err
	case t.session != nil && t.session.Context.Err() != nil:
		return nil, nil, unknownSession()
	case x.stopping.Err() != nil:
		return nil, nil, nil // the last answer of this agent: nothing
	}
	return nil, nil, err
}

// encoderPool keeps the memory of answers.
var encoderPool = sync.Pool{New: func() any { return new(encoder) }}

// writePullResponse writes the answer of a pull. It is false when none of the deliveries can be handed out; then nothing was written.
func (x *exchange) writePullResponse(ds []delivery.Delivery, failed []api.SettleResult) bool {
	e, _ := encoderPool.Get().(*encoder)
	e.Reset()
	defer func() {
		if e.Cap() <= 2*responseChunk {
			encoderPool.Put(e)
		}
	}()
	a := deliveryWriter{exchange: x, contentType: api.TypeNDJSON, ds: ds}
	if e.frames = strings.Contains(x.r.Header.Get("Accept"), api.TypeFrames); e.frames {
		a.contentType = api.TypeFrames
	}
	if len(failed) > 0 {
		e.writeFailures(failed)
	}
	deliverable := len(ds) == 0
	for i := range ds {
		data, ok := x.preparePayload(&ds[i])
		if !ok {
			continue
		}
		deliverable = true
		if ds[i].Message.Tenure != nil {
			a.fenced = append(a.fenced, ds[i])
		}
		if e.writeDelivery(&ds[i], data); e.Len() >= responseChunk && i < len(ds)-1 {
			a.write(e.Bytes(), i+1)
			e.Reset()
		}
	}
	if deliverable {
		a.write(e.Bytes(), len(ds))
	}
	return deliverable
}
