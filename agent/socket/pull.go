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
	// triesInVain is how often a pull whose time is over asks again because nothing that it got could be handed out.
	triesInVain = 10
	// wholeAnswer is up to where an answer is kept back, to know its length. Beyond it, it is sent in pieces of this size.
	wholeAnswer = 1 << 20
)

// take holds the parameters of a pull.
type take struct {
	capsule string
	request capsule.Request
	lease   time.Duration
	session *delivery.Session
	// settled waits until the settlements that came with the pull are carried out, and returns what did not end well.
	settled func() []api.SettleResult
}

// readTake reads the parameters of a pull.
func (x *exchange) readTake() (*take, error) {
	settings, err := x.findCapsule()
	if err != nil {
		return nil, err
	}
	t := &take{capsule: settings.Name, settled: func() []api.SettleResult { return nil }}
	t.request.Max = x.query.integer("max", 1, maxPull, 1)
	t.request.Wait = x.query.duration("wait", 0, maxWait, 0)
	t.lease = x.query.duration("lease", delivery.MinLease, delivery.MaxLease, settings.Lease)
	if x.query.wrong != nil {
		return nil, x.query.wrong
	}
	switch id := x.query.Get("session"); id {
	case "":
	case "connection":
		t.session = x.conn().ownSession()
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
	return refuse(api.CodeUnknownSession, "there is no such session. Either its connection has closed, or the session belongs to another agent. Open a new session with GET /v1/session")
}

// pull hands out messages, and settles earlier ones beside that.
func (x *exchange) pull() (any, error) {
	t, err := x.readTake()
	if err != nil {
		return nil, err
	}
	list, err := x.settlements()
	if err != nil {
		return nil, err
	}
	if len(list) > 0 {
		x.settleBeside(t, list)
	}
	err = x.hand(t, func(ds []delivery.Delivery) bool { return x.answerPull(ds, t.settled()) })
	if err != nil || x.begun {
		return nil, err
	}
	if failed := t.settled(); len(failed) > 0 {
		x.answerPull(nil, failed)
	} else {
		x.noContent()
	}
	return nil, nil
}

// settleBeside begins to settle. When the messages are there, or none came, the end is waited for, for the time that settlements have at
// most. The leader hears of the settlements before it is asked for more: one record of the journal then has both.
func (x *exchange) settleBeside(t *take, list []delivery.Settlement) {
	done, results := x.Book.Begin(list)
	t.request.After = done
	t.settled = sync.OnceValue(func() []api.SettleResult {
		ok := func(r api.SettleResult) bool { return r.Status == api.StatusOK }
		return slices.DeleteFunc(results(x.base, x.limits.settleTimeout), ok)
	})
}

// hand asks the capsule for messages, enters them into the book and has them written. The lease begins when the answer can be
// written, so not before the settlements are done. When none of the messages can be handed out, it asks again.
func (x *exchange) hand(t *take, write func([]delivery.Delivery) bool) error {
	end := time.Now().Add(t.request.Wait)
	for try := 0; try < triesInVain || t.request.Wait > 0; try++ {
		msgs, owner, err := x.ask(t)
		t.settled()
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

// ask waits for messages. It ends early with the client, its session, and the server.
func (x *exchange) ask(t *take) ([]*broker.Message, delivery.Owner, error) {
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

// buffers keeps the memory of answers.
var buffers = sync.Pool{New: func() any { return new(encoder) }}

// answerPull writes the answer of a pull. It is false when none of the deliveries can be handed out; then nothing was written.
func (x *exchange) answerPull(ds []delivery.Delivery, failed []api.SettleResult) bool {
	e, _ := buffers.Get().(*encoder)
	e.Reset()
	defer func() {
		if e.Cap() <= 2*wholeAnswer {
			buffers.Put(e)
		}
	}()
	a := handout{exchange: x, contentType: api.TypeNDJSON, ds: ds}
	if e.frames = strings.Contains(x.r.Header.Get("Accept"), api.TypeFrames); e.frames {
		a.contentType = api.TypeFrames
	}
	if len(failed) > 0 {
		e.failures(failed)
	}
	some := len(ds) == 0
	for i := range ds {
		data, ok := x.payload(&ds[i])
		if !ok {
			continue
		}
		some = true
		if ds[i].Message.Tenure != nil {
			a.fenced = append(a.fenced, ds[i])
		}
		if e.delivery(&ds[i], data); e.Len() >= wholeAnswer && i < len(ds)-1 {
			a.write(e.Bytes(), i+1)
			e.Reset()
		}
	}
	if some {
		a.write(e.Bytes(), len(ds))
	}
	return some
}
