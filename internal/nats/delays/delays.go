package delays

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/counters"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

var (
	// ErrNoStream means that a queue has no delay stream, because the queue was set up before delays existed or the stream was
	// deleted. It wraps [wire.ErrNobody]. Nothing was stored.
	ErrNoStream = fmt.Errorf("%w: the queue has no stream for delayed jobs", wire.ErrNobody)
	// ErrUnsupported means that the delay stream does not support schedules, so JetStream would never release a delayed
	// job. Nothing was stored.
	ErrUnsupported = errors.New("delayed jobs need nats-server 2.12 or later: upgrade the server, then run fairlead setup or restart an agent")
)

// maxListLength is the most delayed jobs that List returns.
const maxListLength = 1000

// Delays stores, lists and moves the delayed jobs of an agent's queues. Its exported fields must not change once it is
// in use. It is safe for concurrent use.
type Delays struct {
	Wire     *wire.Wire
	Names    names.Names
	Counters *counters.Counters
	// Enter stores a message in a queue, subject to the queue's limits, and calls done once.
	Enter func(q config.Queue, m *nats.Msg, done func(wire.PubAck, error))
	// EnterRetry, unless it is nil, replaces Enter for a framework's retry.
	EnterRetry func(q config.Queue, m *nats.Msg, done func(wire.PubAck, error))
	// Ask sends d to a queue's leader and waits for its decision.
	Ask func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error)
	// BackupHold reports whether a running backup needs the originals of moved jobs to be kept. If it is nil, they are
	// never kept. Set it before the first call of Move.
	BackupHold func() bool
	// Meter returns the meter of a queue's delay stream. It is needed only for queues with fair_share.storage.
	Meter func(queue string) *shares.Meter
	// Warn logs a warning that may occur often.
	Warn func(text string, args ...any)

	gates       sync.Map // queue -> *gate
	countCaches sync.Map // queue -> *countCache
	stalls      sync.Map // queue -> string; see Stalled
}

// Store schedules a message that is addressed to the queue, by storing it in the queue's delay stream. The first time
// argument is the due time, and the second is recorded as the time of publishing. Store modifies the message. It
// refuses a job that is so large that it could never enter the queue. It calls done once, with the subject and handle
// that the job was given.
func (d *Delays) Store(q config.Queue, m *nats.Msg, at, now time.Time, done func(names.Delayed, wire.PubAck, error)) {
	d.Within(storage.PublishLimit(q.FairShare.Storage, false)).Store(q, m, at, now, done)
}

// Limited stores delayed jobs until their tenant has reached a certain pressure.
type Limited struct {
	delays *Delays
	limit  storage.Pressure
	handle string // "" gives each job a new one
}

// Within returns a writer with the given result of [storage.PublishLimit].
func (d *Delays) Within(limit storage.Pressure) Limited { return Limited{delays: d, limit: limit} }

// Under returns a writer that stores a job under a result of [NewHandle]. The job is due at that handle's time. An empty
// handle changes nothing.
func (l Limited) Under(handle string) Limited {
	l.handle = handle
	return l
}

// NewHandle returns a handle for a job with the given headers that is due at the given time.
func NewHandle(h nats.Header, at time.Time) string {
	if headers.Read(h).Headers[api.RetryHeader] != "" {
		return names.NewRetryHandle(at)
	}
	return names.NewHandle(at)
}

// Store is like [Delays.Store].
func (l Limited) Store(q config.Queue, m *nats.Msg, at, now time.Time, done func(names.Delayed, wire.PubAck, error)) {
	subj, err := l.schedule(&q, m, 0, at, now)
	if err != nil {
		done(subj, wire.PubAck{}, err)
		return
	}
	l.Write(q, m, subj.At, func(ack wire.PubAck, err error) { done(subj, ack, err) })
}

// schedule turns a message that is addressed to the queue into one for its delay stream, and returns its subject. It
// refuses a job that could never enter the queue. omitted is the size of a payload that m lacks.
func (l Limited) schedule(q *config.Queue, m *nats.Msg, omitted int64, at, now time.Time) (names.Delayed, error) {
	d := l.delays
	class, token, _ := names.Split(strings.TrimPrefix(m.Subject, d.Names.SubjectPrefix(q.Name)))
	subj := names.Delayed{Class: class, Token: token, Handle: l.handle}
	if fixed, ok := names.ParseHandle(l.handle); ok {
		at = fixed
	} else {
		subj.Handle = NewHandle(m.Header, at)
	}
	subj.At = at
	m.Header[headers.Published] = []string{now.UTC().Format(time.RFC3339Nano)}
	if limit := q.Limits.MaxBytes; limit > 0 && queuedSize(d.copyOf(q.Name, subj, m.Header, m.Data, now))+omitted > limit {
		return subj, &wire.FullError{Reason: wire.FullBytes}
	}
	prefix, due := d.Names.DelayPrefix(q.Name), subj
	due.Due = true
	m.Subject = prefix + subj.Subject()
	// When the job is due, JetStream stores it on this subject, without its id.
	m.Header["Nats-Schedule-Target"] = []string{prefix + due.Subject()}
	// The header is set by hand, because nats.go truncates the time to seconds and the job would be early.
	m.Header["Nats-Schedule"] = []string{"@at " + at.UTC().Format(time.RFC3339Nano)}
	delete(m.Header, headers.TTL) // the schedule must not expire before it is due
	return subj, nil
}

// Write stores a message unchanged in the queue's delay stream, and calls done once with the result. It refuses the
// message if the limits of the stream or of the tenant do not allow keeping it until the given time.
func (d *Delays) Write(q config.Queue, m *nats.Msg, until time.Time, done func(wire.PubAck, error)) {
	d.Within(storage.PublishLimit(q.FairShare.Storage, false)).Write(q, m, until, done)
}

// Write is like [Delays.Write].
func (l Limited) Write(q config.Queue, m *nats.Msg, until time.Time, done func(wire.PubAck, error)) {
	d := l.delays
	w := pendingWrite{msg: m, at: until, dedupWindow: q.DedupWindow}
	if job, is := names.ParseDelayed(strings.TrimPrefix(m.Subject, d.Names.DelayPrefix(q.Name))); is {
		w.token, w.tenantLimit, w.share = job.Token, q.Limits.MaxDelayedPerKey, l.limit
	}
	w.done = func(ack wire.PubAck, err error) { done(ack, d.explainNoStream(q.Name, err)) }
	d.gateOf(q.Name).admit(w)
}

// explainNoStream turns an error that says that nobody has answered into [ErrNoStream].
func (d *Delays) explainNoStream(queue string, err error) error {
	if errors.Is(err, wire.ErrNobody) {
		return fmt.Errorf("%w (%s)", ErrNoStream, d.Names.DelayStream(queue))
	}
	return err
}

// levelOf returns the priority level that a delayed job has under the queue definition q.
func levelOf(q config.Queue, d names.Delayed) int {
	return queue.AddressOf(&q, d.Class+"."+d.Token).Level
}

// List returns up to limit delayed jobs of a queue, the earliest first. limit is clamped to between 1 and 1,000. A call
// costs about 2 ms per thousand delayed jobs, plus one read for each job that it returns. Errors wrap
// [wire.ErrStreamMissing] or [wire.ErrUnavailable].
func (d *Delays) List(ctx context.Context, q config.Queue, limit int) (*api.DelayedList, error) {
	all, _, err := d.listSorted(ctx, q.Name, ">")
	if err != nil {
		return nil, err
	}
	list := &api.DelayedList{Total: uint64(len(all)), Delayed: []api.Delayed{}}
	for _, subj := range all[:min(len(all), max(limit, 1), maxListLength)] {
		m, err := d.Wire.Read(ctx, d.Names.DelayStream(q.Name), wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(q.Name) + subj.Subject()})
		if err != nil {
			return nil, err
		}
		if m == nil {
			continue // the job fell due or was cancelled meanwhile
		}
		key, _ := names.DecodeKey(subj.Token)
		f := headers.ReadOwn(m.Header)
		shown := api.Delayed{
			Handle: subj.Handle, At: subj.At, Due: subj.Due, Priority: levelOf(q, subj), Key: key, ID: f.ID, Bytes: len(m.Data),
			Kind: f.Kind, Lock: f.Lock, LockLimit: f.LockLimit, PublishedAt: m.Time.UTC(), Retry: names.IsRetryHandle(subj.Handle),
		}
		if expires := f.ExpiresAt; !expires.IsZero() {
			shown.ExpiresAt = &expires
		}
		list.Delayed = append(list.Delayed, shown)
	}
	return list, nil
}

// listSorted returns the queue's delayed jobs whose subjects match filter, the earliest first. It also returns the
// server's time.
func (d *Delays) listSorted(ctx context.Context, queue, filter string) ([]names.Delayed, time.Time, error) {
	prefix := d.Names.DelayPrefix(queue)
	info, err := d.Wire.SubjectsAnywhere(ctx, d.Names.DelayStream(queue), prefix+filter)
	if info == nil {
		return nil, time.Time{}, err
	}
	all := make([]names.Delayed, 0, len(info.State.Subjects))
	for subject := range info.State.Subjects {
		if subj, ok := names.ParseDelayed(strings.TrimPrefix(subject, prefix)); ok {
			all = append(all, subj)
		}
	}
	slices.SortFunc(all, func(a, b names.Delayed) int { return cmp.Compare(a.Handle, b.Handle) }) // a handle starts with the due time
	return all, info.Now, err
}
