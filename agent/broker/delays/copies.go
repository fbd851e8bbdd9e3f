package delays

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// copyIDPrefix begins the id of a copy. No encoded key begins so, nor does any id that an agent gives.
const copyIDPrefix = "=delayed:"

var (
	// errEarly means that a message is due by the server's clock, but not by this agent's.
	errEarly = errors.New("a delayed job is not due yet")
	// errOldLeader means that another agent has taken over, which moves the messages by itself.
	errOldLeader = wire.Explain(wire.ErrUnavailable, "the queue's leader runs an older version of Fairlead")
)

// transfer is one message on its way into the queue.
type transfer struct {
	pick
	original *wire.Stored // nil if it is gone, or the leader removes it
	copy     *nats.Msg
	size     int64 // of the copy in the queue's stream
	err      error
}

func (t *transfer) isActive() bool { return t.original != nil && t.err == nil }

// move moves messages together, and returns the result of each. They are stored in order.
func (m *mover) move(ctx context.Context, def config.Queue, list []pick) ([]transfer, error) {
	batch := make([]transfer, len(list))
	var all sync.WaitGroup
	for i := range batch {
		t := &batch[i]
		t.pick = list[i]
		if t.size = m.byteLimit.sizes[t.Handle]; m.byteLimit.cannotFit(t.size) {
			t.err = errNoRoom
			continue
		}
		all.Go(func() { m.load(ctx, t) })
	}
	all.Wait()
	if err := m.askLeader(ctx, batch); err != nil {
		return nil, err
	}
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			all.Add(1)
			m.Enter(def, t.copy, func(ack wire.PubAck, err error) {
				if t.err = err; err == nil && !ack.Duplicate {
					m.Counters.DelayedMoved.Add(1)
				}
				all.Done()
			})
		}
	}
	all.Wait()
	if m.heldForBackup() {
		m.keepOriginals(batch)
	} else {
		m.deleteOriginals(ctx, batch)
	}
	return batch, nil
}

func (m *mover) heldForBackup() bool { return m.BackupHold != nil && m.BackupHold() }

// keepOriginals notes the moves of a batch for deleteKept. If this mover ends first, the leader deletes their originals itself, as it
// does after a crash.
func (m *mover) keepOriginals(batch []transfer) {
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			m.kept[t.Handle] = transfer{pick: t.pick, original: &wire.Stored{Seq: t.original.Seq}} // without the payload
		}
	}
}

// deleteKept deletes the originals that were kept for a backup, once its hold has ended.
func (m *mover) deleteKept(ctx context.Context) error {
	if len(m.kept) == 0 || m.heldForBackup() {
		return nil
	}
	for batch := range slices.Chunk(slices.Collect(maps.Values(m.kept)), batchSize) { // order does not matter: all are in the queue
		m.deleteOriginals(ctx, batch)
		for i := range batch {
			if batch[i].err != nil {
				return batch[i].err
			}
		}
	}
	clear(m.kept)
	return nil
}

// load reads a message, and makes its copy.
func (m *mover) load(ctx context.Context, t *transfer) {
	t.original, t.err = m.Wire.Read(ctx, m.Names.DelayStream(m.queue), wire.Look{Seq: 1, Filter: m.Names.DelayPrefix(m.queue) + t.Subject()})
	if t.original == nil {
		return
	}
	now := time.Now()
	t.copy = m.copyOf(m.queue, t.Delayed, t.original.Header, t.original.Data, now)
	switch t.size = queuedSize(t.copy); {
	case t.At.After(now):
		t.err = errEarly
	case m.byteLimit.cannotFit(t.size):
		t.err = errNoRoom
	}
}

// askLeader leaves the messages that may enter. The leader has cancelled, replaced or expired the others, or has their copies already.
func (m *mover) askLeader(ctx context.Context, batch []transfer) error {
	var asked []*transfer
	var due []queue.DelayedJob
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			job, _ := m.Job(m.queue, t.original)
			asked, due = append(asked, t), append(due, job)
		}
	}
	if len(due) == 0 {
		return nil
	}
	decision, err := m.Ask(ctx, m.queue, leader.Delays{Due: due})
	if err != nil {
		return fmt.Errorf("%w: %w", wire.ErrUnavailable, err)
	}
	if decision == nil || len(decision.Enter) != len(due) {
		return errOldLeader
	}
	for i, t := range asked {
		if !decision.Enter[i] {
			t.original = nil
		}
	}
	return nil
}

// deleteOriginals completes the moves that have begun, also after ctx has ended.
func (m *mover) deleteOriginals(ctx context.Context, batch []transfer) {
	var all sync.WaitGroup
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			all.Go(func() {
				_, t.err = m.Wire.Delete(context.WithoutCancel(ctx), m.Names.DelayStream(m.queue), t.original.Seq)
			})
		}
	}
	all.Wait()
	var moved []string
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			moved = append(moved, t.Handle)
		}
	}
	if len(moved) > 0 {
		_, _ = m.Ask(ctx, m.queue, leader.Delays{Moved: moved}) // without this, the leader looks for the originals itself
	}
}

// copyOf returns a delayed message as its queue stores it. It names no plan: that has counted since its publish.
func (d *Delays) copyOf(name string, subj names.Delayed, stored nats.Header, data []byte, now time.Time) *nats.Msg {
	h := headers.Copy(stored, headers.Plan)
	h[headers.MsgID], h[headers.Delayed] = []string{copyIDPrefix + subj.Handle}, []string{subj.Handle}
	if expires := headers.ParseExpiry(stored.Get(headers.Expires)); !expires.IsZero() {
		headers.SetExpiry(h, expires, now, 0) // its stand-in holds its id
	}
	return &nats.Msg{Subject: d.Names.SubjectPrefix(name) + subj.Class + "." + subj.Token, Header: h, Data: data}
}
