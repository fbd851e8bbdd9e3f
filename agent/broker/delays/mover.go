package delays

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

const (
	// pollInterval is the time between two looks for what is due.
	pollInterval = 500 * time.Millisecond
	// unusedPollInterval is that time once the stream has been empty for unusedAfter. These looks are most of an idle queue's traffic. No job
	// has to wait longer than pause for the next one, because of minScheduleDelay.
	unusedPollInterval = minScheduleDelay + pollInterval
	unusedAfter        = 10 * time.Second
	// minScheduleDelay is how long JetStream keeps a stream's only scheduled message at least, whatever its time.
	minScheduleDelay = 250 * time.Millisecond
	// fullPollInterval replaces pause while the queue is full: publishers try to get in all the time, and what is due must have its chance.
	fullPollInterval = 20 * time.Millisecond
	// heldPollInterval is that time while a flood is held back for an urgent message.
	heldPollInterval = 20 * time.Millisecond
	// pausePerParkedLane is added for each parked line, so that many tenants that wait for room cost the server little.
	pausePerParkedLane = 100 * time.Microsecond
	// parkTime is how long a refused line is set aside at least, while others enter.
	parkTime = 100 * time.Millisecond
	// batchSize is how many messages are moved at the same time.
	batchSize = 64
)

// Move moves the delayed messages of a queue into it when they are due, until ctx ends. definition returns the one in force; it is false
// while another agent does so.
//
// A message enters the queue as one that was just published: at its level, with its key, weight, id and headers, under the queue's limits.
// The queue's leader says which messages do.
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

// sleep reports whether a time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// mover moves the due messages of a queue. Another agent may have done so before. One goroutine owns it, and drops it after an error.
type mover struct {
	*Delays
	streamProgress
	queue   string
	backlog *backlog
	streak  int // messages tried since the backlog last ran out or the queue was full

	hold     hold
	upcoming map[string]upcoming // by class
	sweep    *sweep              // under way, or nil
	sweepAt  time.Time

	byteLimit byteLimit
	stalled   *stall
	oversized map[string]bool // handles of messages that would not fit into an empty queue; tried again with each sweep
	// unreadable has the handles of messages that the server cannot read, and why. They too are tried again with each sweep.
	unreadable map[string]error
	// kept has the messages that are moved, and whose originals stay for a backup, by handle.
	kept map[string]transfer
}

func (d *Delays) newMover(queue string, def config.Queue, stalled *stall) *mover {
	return &mover{
		Delays: d, queue: queue, backlog: newBacklog(def), streamProgress: streamProgress{nextClassList: map[string]time.Time{}},
		upcoming: map[string]upcoming{}, oversized: map[string]bool{}, unreadable: map[string]error{}, kept: map[string]transfer{},
		stalled: stalled,
	}
}

// run moves messages until something fails, ctx ends, another agent leads, or a new definition changes their order.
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
			m.backlog.unpark(time.Now().Add(-pollInterval), batchSize) // a parked line may be above the awaited message
		} else {
			m.startRound()
		}
	}
}

// startRound begins a round in which every message is tried again.
func (m *mover) startRound() {
	m.streak = 0
	for _, p := range slices.Backward(m.byteLimit.reset()) {
		m.backlog.putBack(p)
	}
	m.backlog.unpark(time.Now(), math.MaxInt)
	if len(m.oversized) > 0 && m.stalled.cause == nil {
		m.stalled.cause = errOversized
	}
	for _, why := range m.unreadable { // any of them
		m.stalled.cause = why
		break
	}
	m.stalled.report(m.Delays, m.queue)
}

var errOversized = errors.New("some delayed jobs are larger than the queue's max_bytes or the server's max_payload")

// shouldSkip reports whether a listed message is to stay out of the backlog.
func (m *mover) shouldSkip(handle string) bool {
	_, moved := m.kept[handle]
	return moved || m.oversized[handle] || m.unreadable[handle] != nil || m.byteLimit.waiting[handle]
}

// step looks what is due and moves one batch. It returns how long to wait before the next step.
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

// nextBatch takes the messages whose turn it is. They are of one level, because a lower one may have to be held back.
func (m *mover) nextBatch(ctx context.Context) (batch []pick, err error) {
	limit := batchSize
	if m.streak == 0 {
		limit = 1 // the first one tells whether there is room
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

// handleResults returns to the backlog what has not entered the queue, and reports whether the queue is full for everybody.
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
		case errors.As(t.err, &limit) && limit.Reason != wire.FullKey && limit.Reason != wire.FullLower: // those say nothing of the others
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
	m.backlog.unpark(now.Add(-parkTime), entered) // one retry for each success: full tenants cannot crowd out the others
	return full, nil
}

// isTooLarge reports whether a message was refused, and would be by an empty queue too.
func (m *mover) isTooLarge(def config.Queue, t *transfer) bool {
	return errors.Is(t.err, wire.ErrTooLarge) || t.err != nil && def.Limits.MaxBytes > 0 && t.size > def.Limits.MaxBytes
}
