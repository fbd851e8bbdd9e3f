package delays

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// pollInterval is the time between two polls for due jobs.
	pollInterval = 500 * time.Millisecond
	// unusedPollInterval replaces pollInterval once the stream has been empty for unusedAfter, because these polls are
	// most of an idle queue's traffic. Thanks to minScheduleDelay, a released job still waits at most pollInterval for
	// the next poll.
	unusedPollInterval = minScheduleDelay + pollInterval
	unusedAfter        = 10 * time.Second
	// minScheduleDelay is how long JetStream keeps a stream's only scheduled message at least, whatever its due time.
	minScheduleDelay = 250 * time.Millisecond
	// fullPollInterval replaces pollInterval while the queue is full. Publishers keep retrying, and due jobs must
	// compete with them for free space.
	fullPollInterval = 20 * time.Millisecond
	// heldPollInterval replaces pollInterval while a flood is held back for an urgent job.
	heldPollInterval = 20 * time.Millisecond
	// pausePerParkedLane is added to the interval for each parked lane, so that many tenants that wait for space cost
	// the server little.
	pausePerParkedLane = 100 * time.Microsecond
	// parkTime is the minimum time for which a refused lane is set aside while other lanes enter.
	parkTime = 100 * time.Millisecond
	// batchSize is how many jobs are moved together.
	batchSize = 64
	// maxRefused limits mover.refused, which keeps the handles of jobs that are cancelled while they wait.
	maxRefused = 1 << 16
)

// Move moves a queue's delayed jobs into the queue as they fall due, and blocks until ctx ends. The callback must
// return the queue's current definition, or false while another agent is responsible for moving the jobs. Move waits
// for as long as the callback returns false.
//
// A job enters the queue as if it had just been published: at its level, with its tenant, weight, id and headers, and
// subject to the queue's limits. The queue's leader decides which jobs enter.
func (d *Delays) Move(ctx context.Context, queue string, definition func() (config.Queue, bool)) {
	var stalled stall
	for {
		if def, ok := definition(); ok {
			err := d.newMover(queue, def, &stalled).run(ctx, definition)
			if errors.Is(err, wire.ErrStoreFull) {
				d.GiveRoom(queue)
			}
			if err != nil && ctx.Err() == nil && !errors.Is(err, wire.ErrUnavailable) {
				d.Warn("delayed jobs cannot be moved into their queue; trying again", "queue", queue, "error", err)
			}
		}
		stalled.report(d, queue)
		if !sleep(ctx, pollInterval) {
			return
		}
	}
}

// sleep waits for d and returns true. It returns false as soon as ctx ends.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// mover moves the due jobs of one queue from the delay stream into the queue. It continues any work that another
// agent's mover left unfinished. One goroutine owns a mover, and replaces it with a new one after an error.
type mover struct {
	*Delays
	streamProgress
	queue   string
	backlog *backlog
	streak  int // jobs tried since the backlog last ran out or the queue was full

	hold      hold
	upcoming  map[string]upcoming // by class
	sweep     *sweep              // the running search for overdue jobs, or nil
	sweepAt   time.Time
	lastFloor time.Time // the result of the last search for the floor

	byteLimit byteLimit
	stalled   *stall
	oversized map[string]bool // handles of jobs too large for an empty queue; retried with each sweep
	// unreadable maps the handles of jobs that the server cannot read to their errors. These jobs are also retried with
	// each sweep.
	unreadable map[string]error
	// kept holds the moved jobs whose originals are kept for a backup, by handle.
	kept map[string]transfer
	// refused holds the handles of jobs whose last copy found the queue full. The leader need not expect two copies of those.
	refused map[string]bool
}

func (d *Delays) newMover(queue string, def config.Queue, stalled *stall) *mover {
	return &mover{
		Delays: d, queue: queue, backlog: newBacklog(def), nextClassList: map[string]time.Time{},
		upcoming: map[string]upcoming{}, oversized: map[string]bool{}, unreadable: map[string]error{}, kept: map[string]transfer{},
		refused: map[string]bool{}, stalled: stalled,
	}
}

// run moves due jobs until a step fails, ctx ends, another agent leads the queue, or a new definition changes the order
// of the jobs.
func (m *mover) run(ctx context.Context, definition func() (config.Queue, bool)) error {
	defer func() { m.sweep.stop() }()
	for {
		def, ok := definition()
		if !ok || !m.backlog.hasSameOrder(def) {
			return nil
		}
		wait, err := m.step(ctx, def)
		if err != nil {
			return err
		}
		if wait == 0 {
			continue
		}
		if !sleep(ctx, wait) {
			return nil
		}
		if m.hold.active() {
			m.backlog.unpark(time.Now().Add(-pollInterval), batchSize) // a parked lane may be more urgent than the awaited job
		} else {
			m.startRound()
		}
	}
}

// startRound lets the mover retry the due jobs that could not enter the queue before its last pause. It also updates
// the status message that says why due jobs cannot enter the queue.
func (m *mover) startRound() {
	m.streak = 0
	for _, p := range slices.Backward(m.byteLimit.reset()) {
		m.backlog.putBack(p)
	}
	m.backlog.unpark(time.Now(), math.MaxInt)
	if len(m.oversized) > 0 && m.stalled.cause == nil {
		m.stalled.cause = errOversized
	}
	for _, why := range m.unreadable { // any of the errors will do
		m.stalled.cause = why
		break
	}
	m.stalled.report(m.Delays, m.queue)
}

var errOversized = errors.New("some delayed jobs are larger than the queue's max_bytes or the server's max_payload")

// shouldSkip reports whether a listed job must stay out of the backlog, because it is already moved, too large,
// unreadable, or waiting for space.
func (m *mover) shouldSkip(handle string) bool {
	_, moved := m.kept[handle]
	return moved || m.oversized[handle] || m.unreadable[handle] != nil || m.byteLimit.waiting[handle]
}

// step polls for due jobs and moves one batch. It returns how long to wait before the next step.
func (m *mover) step(ctx context.Context, def config.Queue) (time.Duration, error) {
	if err := m.deleteKept(ctx); err != nil {
		return 0, err
	}
	if err := m.poll(ctx); err != nil {
		return 0, err
	}
	if err := m.updateSweep(ctx); err != nil {
		return 0, err
	}
	if held, err := m.shouldHoldBack(ctx); held || err != nil {
		return heldPollInterval, err
	}
	extra := time.Duration(len(m.backlog.parked)) * pausePerParkedLane
	if m.backlog.next() == nil {
		if len(m.byteLimit.aside) > 0 {
			return fullPollInterval + extra, nil
		}
		if time.Since(m.lastUsed) > unusedAfter {
			return unusedPollInterval, nil
		}
		return pollInterval + extra, nil
	}
	batch, err := m.nextBatch(ctx)
	if err != nil || len(batch) == 0 {
		return 0, err
	}
	moved, err := m.move(ctx, def, batch)
	if err != nil {
		return 0, err
	}
	full, err := m.handleResults(def, moved)
	if full {
		return fullPollInterval + extra, err
	}
	return 0, err
}

// nextBatch removes the next jobs to move from the backlog, and returns them. A batch never mixes priority levels,
// because the jobs of a lower level might have to wait for a more urgent job.
func (m *mover) nextBatch(ctx context.Context) (batch []pick, err error) {
	limit := batchSize
	if m.streak == 0 {
		limit = 1 // the first job tests whether the queue has room
	}
	for level := m.currentLevel(); err == nil && len(batch) < limit && m.currentLevel() == level; {
		if l := m.backlog.next(); len(l.handles) > 0 {
			m.readTied(ctx, l)
			batch = append(batch, m.backlog.take(l))
		} else {
			err = m.refill(ctx, l, batch)
		}
	}
	m.streak += len(batch)
	return batch, err
}

// handleResults processes the outcome of moving a batch. It returns refused jobs to the backlog, or sets them aside if
// they are too large or unreadable. full is true if the queue has no room for any tenant.
func (m *mover) handleResults(def config.Queue, batch []transfer) (full bool, err error) {
	now, entered := time.Now(), 0
	for i := range batch {
		if t := &batch[i]; m.isTooLarge(def, t) {
			m.oversized[t.Handle], t.err = true, nil
			m.Warn("a delayed message is larger than its queue or the server takes; the job stays delayed until you raise the limit or cancel the job", "queue", m.queue, "bytes", t.size)
		} else if t.original == nil && errors.Is(t.err, wire.ErrUnreadable) {
			m.unreadable[t.Handle], m.stalled.cause, t.err = t.err, t.err, nil
		} else if limit := new(wire.FullError); errors.Is(t.err, errNoRoom) || errors.As(t.err, &limit) && limit.Reason == wire.FullBytes {
			full = !m.byteLimit.setAside(t) || full
		}
	}
	for _, t := range slices.Backward(batch) {
		if t.err != nil && !errors.Is(t.err, errEarly) && !errors.Is(t.err, errNoRoom) {
			m.stalled.cause = t.err
		}
		switch limit := new(wire.FullError); {
		case t.err == nil:
			entered++
		case m.byteLimit.waiting[t.Handle]:
		// The queue itself is full. The excluded reasons say nothing about other tenants.
		case errors.As(t.err, &limit) && !wire.IsTenantLimit(limit.Reason) && limit.Reason != wire.FullLower:
			m.backlog.putBack(t.pick)
			full = true
		case errors.As(t.err, &limit), errors.Is(t.err, errEarly):
			m.backlog.putBack(t.pick)
			m.backlog.park(t.lane, now)
		default:
			return false, t.err
		}
	}
	for i := range batch {
		m.backlog.releaseIfEmpty(batch[i].lane)
	}
	m.backlog.unpark(now.Add(-parkTime), entered) // one retry per success, so full tenants cannot crowd out the others
	return full, nil
}

// isTooLarge reports whether t's job was refused and is so large that even an empty queue would refuse it.
func (m *mover) isTooLarge(def config.Queue, t *transfer) bool {
	return errors.Is(t.err, wire.ErrTooLarge) || t.err != nil && def.Limits.MaxBytes > 0 && t.size > def.Limits.MaxBytes
}
