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

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// copyIDPrefix starts the message id of a delayed job's copy in the queue. No encoded key starts with it, and neither
// does any other id that an agent assigns.
const copyIDPrefix = "=delayed:"

// CopyID returns the message id under which the delayed job with the given handle enters its queue.
func CopyID(handle string) string { return copyIDPrefix + handle }

var (
	// errEarly means that a job is due by the server's clock, but not yet by this agent's.
	errEarly = errors.New("a delayed job is not due yet")
	// errOutdated means that the due jobs must be read again, usually because the leader has changed since the read.
	errOutdated = wire.Explain(wire.ErrUnavailable, "the queue's leader refused an outdated list of due jobs")
	// errExpiredPermit means that the mover has stalled after it asked the leader. The job may have been cancelled since.
	errExpiredPermit = wire.Explain(wire.ErrUnavailable, "the leader's permission to enqueue a due job has expired")
)

// transfer is the state of one due job while it is moved from the delay stream into its queue.
type transfer struct {
	pick
	original *wire.Stored // nil if the job is gone, or if the leader will remove it
	copy     *nats.Msg
	size     int64 // the bytes that the copy takes in the queue's stream
	err      error
}

// isActive reports whether the transfer should proceed: its job still exists, and no step has failed.
func (t *transfer) isActive() bool { return t.original != nil && t.err == nil }

// move moves a batch of due jobs into the queue, and returns the result for each job. It reads the originals, asks the
// leader which jobs may enter, stores their copies in order, and then deletes the originals.
func (m *mover) move(ctx context.Context, def config.Queue, list []pick) ([]transfer, error) {
	began := time.Now().Round(0) // the wall clock also counts the time for which the machine is suspended
	batch, err := m.prepare(ctx, def, list)
	if errors.Is(err, errOutdated) { // a failover must not fail an operator's wake
		batch, err = m.prepare(ctx, def, list)
	}
	if err != nil {
		return nil, err
	}
	var all sync.WaitGroup
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			if time.Since(began) >= delayed.CopyStepTimeout {
				t.err = errExpiredPermit
				continue
			}
			all.Add(1)
			enter := m.Enter
			if names.IsRetryHandle(t.Handle) && m.EnterRetry != nil {
				enter = m.EnterRetry
			}
			enter(def, t.copy, func(ack wire.PubAck, err error) {
				if t.err = err; err == nil && !ack.Duplicate {
					m.Counters.DelayedMoved.Add(1)
				}
				all.Done()
			})
		}
	}
	all.Wait()
	m.noteRefusals(batch)
	if m.heldForBackup() {
		m.keepOriginals(batch)
	} else {
		m.deleteOriginals(ctx, batch)
	}
	return batch, nil
}

// noteRefusals remembers the jobs whose copies have just found the queue full.
func (m *mover) noteRefusals(batch []transfer) {
	if len(m.refused) >= maxRefused {
		clear(m.refused)
	}
	for i := range batch {
		if t := &batch[i]; errors.Is(t.err, wire.ErrQueueFull) {
			m.refused[t.Handle] = true
		}
	}
}

// prepare reads the originals of the listed jobs, and asks the leader which of them may enter.
func (m *mover) prepare(ctx context.Context, def config.Queue, list []pick) ([]transfer, error) {
	before, err := m.ruling(ctx, leader.Delays{Reading: true})
	if err != nil {
		return nil, err
	}
	batch := make([]transfer, len(list))
	var all sync.WaitGroup
	for i := range batch {
		t := &batch[i]
		t.pick = list[i]
		if slices.ContainsFunc(list[:i], func(p pick) bool { return p.Handle == t.Handle }) {
			continue // the job was listed as overdue, and also as released
		}
		if t.size = m.byteLimit.sizes[t.Handle]; m.byteLimit.cannotFit(t.size) {
			t.err = errNoRoom
			continue
		}
		all.Go(func() { m.load(ctx, &def, t) })
	}
	all.Wait()
	return batch, m.askLeader(ctx, batch, before.Stamp)
}

// ruling returns the leader's answer to a request. Every error wraps [wire.ErrUnavailable].
func (m *mover) ruling(ctx context.Context, request leader.Delays) (*leader.Ruling, error) {
	decision, err := m.Ask(ctx, m.queue, request)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", wire.ErrUnavailable, err)
	}
	return decision, nil
}

func (m *mover) heldForBackup() bool { return m.BackupHold != nil && m.BackupHold() }

// keepOriginals is used instead of deleteOriginals while a backup is running. It leaves the jobs that were copied into
// the queue in the delay stream, and remembers them so that deleteKept can delete them later. If this mover ends before
// that, the queue's leader deletes them, as it does after a crash.
func (m *mover) keepOriginals(batch []transfer) {
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			m.kept[t.Handle] = transfer{pick: t.pick, original: &wire.Stored{Seq: t.original.Seq}} // without the payload
		}
	}
}

// deleteKept deletes from the delay stream the jobs that were already copied into the queue, but were left in place for
// a running backup. It does nothing while the backup still needs them.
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

// load reads t's job from the delay stream and builds its copy for the queue. It sets t.err if the read fails, the job
// is not yet due, or the copy is known not to fit.
func (m *mover) load(ctx context.Context, def *config.Queue, t *transfer) {
	if t.original, t.err = m.readOriginal(ctx, t.Delayed); t.original == nil {
		return
	}
	now := time.Now()
	t.copy = m.copyOf(m.queue, t.Delayed, t.original.Header, t.original.Data, now)
	if def.Steps != nil {
		headers.KeepAfterExpiry(t.copy.Header)
	}
	switch t.size = queuedSize(t.copy); {
	case t.At.After(now):
		t.err = errEarly
	case m.byteLimit.cannotFit(t.size):
		t.err = errNoRoom
	}
}

// readOriginal reads a job from the delay stream, and returns nil if it is gone. JetStream may have released an overdue
// job since it was listed. The job is then read from its new subject, so that its tenant's later jobs do not overtake it.
func (m *mover) readOriginal(ctx context.Context, job names.Delayed) (*wire.Stored, error) {
	stored, err := m.Wire.Read(ctx, m.Names.DelayStream(m.queue), wire.Look{Seq: 1, Filter: m.Names.DelayPrefix(m.queue) + job.Subject()})
	if stored != nil || err != nil || job.Due || m.shouldSkip(job.Handle) {
		return stored, err
	}
	job.Due = true
	return m.readOriginal(ctx, job)
}

// askLeader asks the queue's leader which jobs of the batch are allowed to enter the queue, and stops the transfers of
// the others. The leader turns a job down if it was cancelled, replaced or expired, or if the queue already has a copy
// of it.
func (m *mover) askLeader(ctx context.Context, batch []transfer, readAfter *delayed.Stamp) error {
	var asked []*transfer
	var due []queue.DelayedJob
	for i := range batch {
		if t := &batch[i]; t.isActive() {
			job, _ := m.Job(m.queue, t.original)
			job.Refused = m.refused[t.Handle]
			delete(m.refused, t.Handle)
			asked, due = append(asked, t), append(due, job)
		}
	}
	if len(due) == 0 {
		return nil
	}
	decision, err := m.ruling(ctx, leader.Delays{Due: due, ReadAfter: readAfter, Stream: m.describeStream()})
	if err != nil {
		return err
	}
	if len(decision.Enter) != len(due) {
		return errOutdated
	}
	for i, t := range asked {
		if !decision.Enter[i] {
			t.original = nil
		} else if slices.Contains(decision.Revived, t.Handle) {
			t.copy.Header[headers.Revived] = []string{"1"}
		}
	}
	return nil
}

// deleteOriginals deletes the moved jobs of batch from the delay stream, and reports them to the leader. The deletes
// continue even if ctx has ended, so that started moves are completed.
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
		_, _ = m.Ask(ctx, m.queue, leader.Delays{Moved: moved}) // if this fails, the leader looks for the originals itself
	}
}

// copyOf builds the message that puts a delayed job into the named queue. It omits the header that sets the tenant's
// plan, because that plan already took effect when the job was published.
func (d *Delays) copyOf(name string, subj names.Delayed, stored nats.Header, data []byte, now time.Time) *nats.Msg {
	h := headers.Copy(stored, headers.Plan, headers.Stored)
	h[headers.MsgID], h[headers.Delayed] = []string{CopyID(subj.Handle)}, []string{subj.Handle}
	if expires := headers.ParseExpiry(stored.Get(headers.Expires)); !expires.IsZero() {
		headers.SetExpiry(h, expires, now, 0) // no dedup window: the job's stand-in reserves its id
	}
	return &nats.Msg{Subject: d.Names.SubjectPrefix(name) + subj.Class + "." + subj.Token, Header: h, Data: data}
}
