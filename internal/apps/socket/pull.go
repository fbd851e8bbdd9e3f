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
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/broker"
)

const (
	// drainPause is the longest that a pull blocks while the agent is draining. It is long enough to keep clients from
	// polling in a tight loop.
	drainPause = time.Second
	// stopPause is the same for a session that has announced its stop. It is shorter, because the worker's exit waits for it.
	stopPause = 100 * time.Millisecond
	// maxPullAttempts limits how often a pull fetches jobs when none of the fetched jobs can be delivered. The limit
	// applies only once the pull's wait has elapsed.
	maxPullAttempts = 10
	// responseChunk is how many bytes of a pull response are buffered. A smaller response is sent with a
	// Content-Length, and a larger one in chunks of about this size.
	responseChunk = 1 << 20
)

// pullParams holds the parsed parameters of a pull request.
type pullParams struct {
	capsule   string
	request   capsule.Request
	lease     time.Duration
	session   *delivery.Session
	handlers  int  // how many of the declared slots are handlers, if the worker asks to prefetch; otherwise 0
	overflows bool // it is a further pull that has found no spare connection
	// awaitSettlements waits for the settlements that were sent with the pull, and returns those that failed.
	awaitSettlements func() []api.SettleResult
}

// readPullParams parses and validates the capsule, query parameters and session of a pull request. It also sets the
// response header that reports the capsule's concurrency.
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
		t.request.Worker, t.request.Session, t.request.Handlers = t.session.Worker, t.session.Context, t.session
	}
	if err := x.readSlots(t); err != nil {
		return nil, err
	}
	if err := x.readPullNumber(t); err != nil {
		return nil, err
	}
	if err := x.readHandlers(t); err != nil {
		return nil, err
	}
	x.w.Header()[api.HeaderConcurrency] = []string{strconv.Itoa(settings.Concurrency)}
	return t, nil
}

// readPullNumber parses the Fairlead-Pull-Number header, and stores its value in the pull's parameters.
func (x *exchange) readPullNumber(t *pullParams) error {
	values := x.r.Header[api.HeaderPullNumber]
	if len(values) == 0 {
		return nil
	}
	number, err := parse.Int(values[0])
	switch {
	case len(values) > 1:
		return badRequest("%s is given %d times: give it once", api.HeaderPullNumber, len(values))
	case err != nil || number < 1:
		return badRequest("the header %s cannot be %.32q%s: count the session's pulls from 1", api.HeaderPullNumber, values[0], parse.Detail(err))
	case t.request.Slots == 0:
		return badRequest("the header %s needs a session and the header %s: add them, or leave it out", api.HeaderPullNumber, api.HeaderSlots)
	}
	t.request.Number, t.request.Response = uint64(number), x.r.Context() // the server ends that context after the handler
	return nil
}

// readHandlers parses the Fairlead-Handlers header, and stores its value in the pull's parameters.
func (x *exchange) readHandlers(t *pullParams) error {
	values := x.r.Header[api.HeaderHandlers]
	if len(values) == 0 {
		return nil
	}
	handlers, err := parse.Int(values[0])
	switch {
	case len(values) > 1:
		return badRequest("%s is given %d times: give it once", api.HeaderHandlers, len(values))
	case t.request.Slots == 0:
		return badRequest("the header %s needs a session and the header %s: add them, or leave it out", api.HeaderHandlers, api.HeaderSlots)
	case err != nil || handlers < 1 || handlers > int64(t.request.Slots):
		return badRequest("the header %s cannot be %.32q%s: use a number from 1 to that of %s", api.HeaderHandlers, values[0], parse.Detail(err), api.HeaderSlots)
	}
	t.handlers = int(handlers)
	return nil
}

// invitePrefetch answers a pull's request to prefetch.
func (x *exchange) invitePrefetch(t *pullParams, owner delivery.Owner) {
	answer := owner.Prefetch(t.handlers)
	t.session.NotePrefetch(answer)
	if delete(x.w.Header(), api.HeaderPrefetch); answer.Invites() { // a pull can fetch more than once
		x.w.Header()[api.HeaderPrefetch] = []string{string(answer)}
	}
}

func unknownSession() *api.Error {
	return newError(api.CodeUnknownSession, "there is no such session. Either its connection has closed, or the session belongs to another agent. Open a new session with GET /v1/session")
}

// handlePull answers a worker's request for jobs. The request body can carry settlements, which are the results (such
// as ack or nack) of earlier jobs. handlePull applies them while it fetches the new jobs, and reports any that failed.
func (x *exchange) handlePull() (any, error) {
	t, err := x.readPullParams()
	if err != nil {
		return nil, err
	}
	done, err := x.placePull(t)
	if err != nil {
		return nil, err
	}
	defer done()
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

// startSettlements starts applying the job results (settlements) that a worker sent with its pull. It sets
// t.awaitSettlements to a function that waits for them for at most settleTimeout. The results reach the queue's leader
// before the request for more jobs, so the leader can store both in one journal record.
func (x *exchange) startSettlements(t *pullParams, list []delivery.Settlement) {
	if delivery.HasInvalid(list) {
		t.request.Wait = 0 // the worker must correct that entry before its job's lease ends
	}
	done, results, acks := x.Book.BeginForPull(list)
	t.request.After = done
	if acks != nil {
		t.request.Acks = acks
	}
	t.awaitSettlements = sync.OnceValue(func() []api.SettleResult {
		acks.Flush() // the pull may not have reached its capsule
		all := results(x.workCtx, x.limits.settleTimeout)
		x.countDropped(all)
		return slices.DeleteFunc(all, func(r api.SettleResult) bool { return r.Status == api.StatusOK })
	})
}

// countDropped tells a pull's worker how many of its settlements have lost a field. The response lists only those that failed.
func (x *exchange) countDropped(results []api.SettleResult) {
	dropped := 0
	for i := range results {
		if results[i].Dropped != "" {
			dropped++
		}
	}
	if dropped > 0 {
		x.w.Header().Set(api.HeaderDropped, strconv.Itoa(dropped))
	}
}

// deliver fetches jobs for a pull, registers them as delivered, and passes them to the write callback. The callback
// returns false if none of the jobs can be delivered, and deliver then fetches again.
//
// Before it registers the jobs, deliver waits until the results of earlier jobs that came with the pull have been
// applied, or have timed out. Registering starts the jobs' leases, and those should start only when the response can be
// written.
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

// fetch waits for jobs from the pull's capsule. It returns early if the client disconnects, the session ends or
// announces its stop, or the server stops. After that announcement, and while the agent is draining, it pauses briefly and
// returns no jobs.
func (x *exchange) fetch(t *pullParams) ([]*broker.Message, delivery.Owner, error) {
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	defer context.AfterFunc(x.stopping, cancel)()
	var rest time.Duration
	if x.state() == api.StateDraining {
		rest = drainPause
	}
	if t.session != nil && t.session.Pulling.Err() != nil {
		rest = stopPause
	} else if t.session != nil {
		defer context.AfterFunc(t.session.Pulling, cancel)()
	}
	if rest > 0 {
		if t.request.Acks != nil {
			t.request.Acks.Flush()
		}
		pause, over := context.WithTimeout(ctx, min(t.request.Wait, rest))
		defer over()
		<-pause.Done()
		return nil, nil, nil
	}
	msgs, owner, err := x.Agent.Pull(ctx, t.capsule, t.request)
	if owner != nil {
		x.w.Header()[api.HeaderConcurrency] = []string{strconv.Itoa(owner.Concurrency())}
		if owner.Limited() {
			x.w.Header()[api.HeaderLimited] = []string{"concurrency"}
		}
		if t.handlers > 0 {
			x.invitePrefetch(t, owner)
		}
		if t.request.Number > 0 && !t.overflows && owner.InvitesOverlap() {
			x.w.Header()[api.HeaderOverlap] = []string{"backlog"}
		}
	}
	switch {
	case err == nil || ctx.Err() == nil:
		return msgs, owner, err
	case t.session != nil && t.session.Context.Err() != nil:
		return nil, nil, unknownSession()
	case x.stopping.Err() != nil, t.session != nil && t.session.Pulling.Err() != nil:
		return nil, nil, nil // the agent or the worker is stopping, so respond without jobs
	}
	return nil, nil, err
}

// encoderPool reuses the buffers of pull responses.
var encoderPool = sync.Pool{New: func() any { return new(encoder) }}

// writePullResponse writes the response to a pull. The response lists the results of earlier jobs that could not be
// applied, and then the new jobs in ds. If ds has jobs but none of them can be delivered, it writes nothing and returns
// false.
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
