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
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

var (
	// ErrNoStream says that a queue has no stream for delayed messages: it was set up by an older version, or deleted. It wraps
	// [wire.ErrNobody]. Nothing was stored.
	ErrNoStream = fmt.Errorf("%w: the queue has no stream for delayed jobs", wire.ErrNobody)
	// ErrUnsupported says that JetStream would never bring a delayed message. Nothing was stored.
	ErrUnsupported = errors.New("delayed jobs need nats-server 2.12 or later: upgrade the server, then run fairlead setup or restart an agent")
)

// maxListLength is the most delayed messages that one list has.
const maxListLength = 1000

// Delays are the delayed messages of an agent's queues. Its fields do not change. It is safe for several goroutines.
type Delays struct {
	Wire     *wire.Wire
	Names    names.Names
	Counters *counters.Counters
	// Enter stores a message in a queue, under its limits, and calls done once.
	Enter func(q config.Queue, m *nats.Msg, done func(wire.PubAck, error))
	// Ask asks a queue's leader, and waits for its ruling. That is nil if the leader is too old to give one.
	Ask func(ctx context.Context, queue string, d leader.Delays) (*leader.Ruling, error)
	// BackupHold reports whether a backup wants the originals of moved messages to stay for now; nil is never. Set it before any Move.
	BackupHold func() bool
	// Warn logs what can happen often.
	Warn func(text string, args ...any)

	gates       sync.Map // queue -> *gate
	countCaches sync.Map // queue -> *tally
	stalls      sync.Map // queue -> string; see Stalled
}

// Store stores a message for a queue among the delayed ones, and calls done once. done gets the handle that the message was given.
// A message that could never enter the queue is refused.
func (d *Delays) Store(q config.Queue, m *nats.Msg, at, now time.Time, done func(names.Delayed, wire.PubAck, error)) {
	class, token, _ := names.Split(strings.TrimPrefix(m.Subject, d.Names.SubjectPrefix(q.Name)))
	subj := names.Delayed{Class: class, Token: token, Handle: names.NewHandle(at), At: at}
	m.Header[headers.Published] = []string{now.UTC().Format(time.RFC3339Nano)}
	if limit := q.Limits.MaxBytes; limit > 0 && queuedSize(d.copyOf(q.Name, subj, m.Header, m.Data, now)) > limit {
		done(subj, wire.PubAck{}, &wire.FullError{Reason: wire.FullBytes})
		return
	}
	prefix, due := d.Names.DelayPrefix(q.Name), subj
	due.Due = true
	m.Subject = prefix + subj.Subject()
	// When its time has come, JetStream stores it there, without its id.
	m.Header["Nats-Schedule-Target"] = []string{prefix + due.Subject()}
	// By hand: nats.go cuts off what is below a second, and the message would be early.
	m.Header["Nats-Schedule"] = []string{"@at " + at.UTC().Format(time.RFC3339Nano)}
	delete(m.Header, headers.TTL) // the schedule itself must not go before its time
	d.Write(q, m, at, func(ack wire.PubAck, err error) { done(subj, ack, err) })
}

// Write writes a message into a queue's stream of delayed ones, if there is room to keep it until a time. It calls done once.
func (d *Delays) Write(q config.Queue, m *nats.Msg, until time.Time, done func(wire.PubAck, error)) {
	w := pendingWrite{msg: m, at: until, dedupWindow: q.DedupWindow}
	if job, is := names.ParseDelayed(strings.TrimPrefix(m.Subject, d.Names.DelayPrefix(q.Name))); is {
		w.token, w.tenantLimit = job.Token, q.Limits.MaxDelayedPerKey
	}
	w.done = func(ack wire.PubAck, err error) {
		if errors.Is(err, wire.ErrNobody) {
			err = fmt.Errorf("%w (%s)", ErrNoStream, d.Names.DelayStream(q.Name))
		}
		done(ack, err)
	}
	d.gateOf(q.Name).admit(w)
}

// levelOf returns the level that a delayed message would be served at now.
func levelOf(q config.Queue, d names.Delayed) int {
	return queue.AddressOf(&q, d.Class+"."+d.Token).Level
}

// List lists the delayed messages of a queue, the next to come first: at most most of them, 1 to 1,000. It costs about 2 ms per thousand
// delayed messages, and a read for each that is returned. Errors wrap [wire.ErrStreamMissing] or [wire.ErrUnavailable].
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
			continue // it came, or was cancelled, meanwhile
		}
		key, _ := names.DecodeKey(subj.Token)
		f := headers.ReadOwn(m.Header)
		shown := api.Delayed{
			Handle: subj.Handle, At: subj.At, Due: subj.Due, Priority: levelOf(q, subj), Key: key, ID: f.ID, Bytes: len(m.Data),
			Kind: f.Kind, Lock: f.Lock, LockLimit: f.LockLimit, PublishedAt: m.Time.UTC(),
		}
		if expires := f.ExpiresAt; !expires.IsZero() {
			shown.ExpiresAt = &expires
		}
		list.Delayed = append(list.Delayed, shown)
	}
	return list, nil
}

// listSorted lists the delayed messages of a queue whose subjects match a filter, the earliest first. It also returns the server's time.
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
	slices.SortFunc(all, func(a, b names.Delayed) int { return cmp.Compare(a.Handle, b.Handle) }) // they begin with the time
	return all, info.Now, err
}
