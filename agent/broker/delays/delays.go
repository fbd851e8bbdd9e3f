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
	"github.com/fairlead/fairlead/agent/broker/counters"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

var (
	// ErrNoStream says that a queue has no stream for delayed messages: it was set up by an older version, or deleted. It wraps
	// [wire.ErrNobody]. Nothing was stored.
	ErrNoStream = fmt.Errorf("%w: the queue has no stream for delayed messages", wire.ErrNobody)
	// ErrUnsupported says that JetStream would never bring a delayed message. Nothing was stored.
	ErrUnsupported = errors.New("delays need the message schedules of nats-server 2.12 or later: upgrade the server, then run setup or restart an agent")
	// ErrUnknownHandle says that no delayed message has a handle: it never had one, was delivered to its queue, or was cancelled before.
	ErrUnknownHandle = errors.New("broker: no delayed message has this handle")
	// ErrDue says that a delayed message cannot be cancelled any more: its time has come, or is about to. It wraps [ErrUnknownHandle].
	ErrDue = fmt.Errorf("%w any more: its time has come", ErrUnknownHandle)
)

const (
	// listMost is the most delayed messages that one list has.
	listMost = 1000
	// cancelMargin is how long before its time a delayed message can be cancelled, at the latest: its deletion has to be confirmed by then.
	cancelMargin = 250 * time.Millisecond
)

// Delays are the delayed messages of an agent's queues. Its fields do not change. It is safe for several goroutines.
type Delays struct {
	Wire     *wire.Wire
	Names    names.Names
	Counters *counters.Counters
	// Enter stores a message in a queue, under its limits, and calls done once.
	Enter func(q config.Queue, m *nats.Msg, done func(wire.PubAck, error))
	// Ended tells the queue's leader of jobs that ended while they were delayed. It blocks briefly; nil is nobody.
	Ended func(queue string, jobs []api.Job)
	// Warn logs what can happen often.
	Warn func(text string, args ...any)

	gates   sync.Map // queue -> *gate
	tallies sync.Map // queue -> *tally
}

// Store stores a message for a queue among the delayed ones, until its time has come, and calls done once with its handle. That of a
// duplicate is the first one's; it is "" when that is not delayed any more. level is the one that it would be served at.
func (d *Delays) Store(q config.Queue, m *nats.Msg, at time.Time, done func(handle string, level int, duplicate bool, err error)) {
	class, token, _ := names.Split(strings.TrimPrefix(m.Subject, d.Names.SubjectPrefix(q.Name)))
	one := names.Delayed{Class: class, Token: token, Handle: names.NewHandle(at)}
	prefix := d.Names.DelayPrefix(q.Name)
	m.Subject = prefix + one.Subject()
	one.Due = true
	// When its time has come, JetStream stores it there, without its id.
	m.Header["Nats-Schedule-Target"] = []string{prefix + one.Subject()}
	// By hand: nats.go cuts off what is below a second, and the message would be early.
	m.Header["Nats-Schedule"] = []string{"@at " + at.UTC().Format(time.RFC3339Nano)}
	delete(m.Header, headers.TTL) // the schedule itself must not go before its time
	d.admit(q.Name, write{msg: m, at: at, window: q.DedupWindow, done: func(ack wire.PubAck, err error) {
		switch {
		case errors.Is(err, wire.ErrNobody):
			done("", 0, false, fmt.Errorf("%w (%s)", ErrNoStream, d.Names.DelayStream(q.Name)))
		case err != nil || !ack.Duplicate:
			done(one.Handle, levelOf(q, one), false, err)
		default:
			go func() {
				found, err := d.duplicate(q, m, one, ack.Sequence)
				done(found.Handle, levelOf(q, found), found.Handle != one.Handle, err) // the same handle: it is this one after all
			}()
		}
	}})
}

// levelOf returns the level that a delayed message would be served at now.
func levelOf(q config.Queue, d names.Delayed) int {
	return queue.AddressOf(&q, d.Class+"."+d.Token).Level
}

// Clear makes sure that nothing is left among the delayed messages of one that is about to be finished: a mover that died after it had
// moved it has left it there. handle is the one that the message had; "" if it was not delayed. line is its subject behind the queue's
// prefix: with a wildcard in its place, the server would search all due messages for each job of a flood.
func (d *Delays) Clear(ctx context.Context, queue, line, handle string) error {
	original, ok := names.ParseDelayed(names.DueToken + "." + line + "." + handle)
	if !ok {
		return nil // it was not delayed, or by a raw publisher: nothing can have this subject
	}
	stream := d.Names.DelayStream(queue)
	left, err := d.Wire.Read(ctx, stream, wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(queue) + original.Subject()})
	if errors.Is(err, wire.ErrStreamMissing) {
		return nil
	}
	if left != nil {
		_, err = d.Wire.Delete(ctx, stream, left.Seq)
	}
	return err
}

// List lists the delayed messages of a queue, the next to come first: at most most of them, 1 to 1,000. It costs about 2 ms per thousand
// delayed messages, and a read for each that is returned. Errors wrap [wire.ErrStreamMissing] or [wire.ErrUnavailable].
func (d *Delays) List(ctx context.Context, q config.Queue, most int) (*api.DelayedList, error) {
	all, _, err := d.under(ctx, q.Name, ">")
	if err != nil {
		return nil, err
	}
	list := &api.DelayedList{Total: uint64(len(all)), Delayed: []api.Delayed{}}
	for _, one := range all[:min(len(all), max(most, 1), listMost)] {
		m, err := d.Wire.Read(ctx, d.Names.DelayStream(q.Name), wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(q.Name) + one.Subject()})
		if err != nil {
			return nil, err
		}
		if m == nil {
			continue // it came, or was cancelled, meanwhile
		}
		key, _ := names.DecodeKey(one.Token)
		shown := api.Delayed{
			Handle: one.Handle, At: one.At, Due: one.Due, Priority: levelOf(q, one), Key: key, ID: m.Header.Get(headers.ID), Bytes: len(m.Data),
			PublishedAt: m.Time.UTC(),
		}
		if expires := headers.ParseExpiry(m.Header.Get(headers.Expires)); !expires.IsZero() {
			shown.ExpiresAt = &expires
		}
		list.Delayed = append(list.Delayed, shown)
	}
	return list, nil
}

// under lists the delayed messages of a queue whose subjects match a filter, the earliest first. It also returns the server's time.
func (d *Delays) under(ctx context.Context, queue, filter string) ([]names.Delayed, time.Time, error) {
	prefix := d.Names.DelayPrefix(queue)
	info, err := d.Wire.SubjectsAnywhere(ctx, d.Names.DelayStream(queue), prefix+filter)
	if err != nil {
		return nil, time.Time{}, err
	}
	all := make([]names.Delayed, 0, len(info.State.Subjects))
	for subject := range info.State.Subjects {
		if one, ok := names.ParseDelayed(strings.TrimPrefix(subject, prefix)); ok {
			all = append(all, one)
		}
	}
	slices.SortFunc(all, func(a, b names.Delayed) int { return cmp.Compare(a.Handle, b.Handle) }) // they begin with the time
	return all, info.Now, nil
}

// Cancel removes a delayed message. It will not be delivered when this returns nil. When it returns [ErrUnknownHandle], nothing was changed:
// there is no such message, or its time has come ([ErrDue]), at the latest a quarter of a second before. Other errors wrap
// [wire.ErrStreamMissing] or [wire.ErrUnavailable], and after [wire.ErrOutcomeUnknown] it may be gone: ask again. Of several who cancel a
// message, one gets nil. The job ends in the given state.
func (d *Delays) Cancel(ctx context.Context, q config.Queue, handle string, state api.JobState) error {
	return d.CancelOf(ctx, q, "*", handle, state)
}

// CancelOf is Cancel for a message whose key token is known, which spares the server a search through all tenants.
func (d *Delays) CancelOf(ctx context.Context, q config.Queue, token, handle string, state api.JobState) error {
	queue := q.Name
	if _, ok := names.ParseHandle(handle); !ok {
		return ErrUnknownHandle
	}
	began := time.Now()
	found, now, err := d.under(ctx, queue, "*.*."+token+"."+handle)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return ErrUnknownHandle
	}
	left := found[0].At.Sub(now)
	if len(found) > 1 || found[0].Due || left < cancelMargin {
		return ErrDue
	}
	m, err := d.Wire.Read(ctx, d.Names.DelayStream(queue), wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(queue) + found[0].Subject()})
	if err != nil {
		return err
	}
	if m == nil {
		return ErrUnknownHandle // somebody was faster
	}
	removed, err := d.Wire.Delete(ctx, d.Names.DelayStream(queue), m.Seq)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, err)
	case !removed:
		return ErrUnknownHandle
	case time.Since(began) >= left: // JetStream may have been about to bring it
		return fmt.Errorf("%w: its time has come meanwhile", wire.ErrOutcomeUnknown)
	}
	d.Counters.Cancelled.Add(1)
	d.report(q, d.endedJob(q, m, state))
	return nil
}
