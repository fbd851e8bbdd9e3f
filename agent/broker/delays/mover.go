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
	// pause is the time between two looks for what is due.
	pause = 500 * time.Millisecond
	// pauseFull is that time while the queue is full: publishers try to get in all the time, and what is due must have its chance.
	pauseFull = 20 * time.Millisecond
	// pauseHeld is that time while a flood is held back for an urgent message.
	pauseHeld = 20 * time.Millisecond
	// pauseEach is added for each parked line, so that many tenants that wait for room cost the server little.
	pauseEach = 100 * time.Microsecond
	// parkTime is how long a refused line is set aside at least, while others enter.
	parkTime = 100 * time.Millisecond
	// atATime is how many messages are moved at the same time.
	atATime = 64
)

// Move moves the delayed messages of a queue into it when they are due, until ctx ends. definition returns the one in force; it is false
// while another agent does so.
//
// A message enters the queue as one that was just published: at its level, with its key, weight, id and headers, under the queue's limits.
// One that has expired is removed instead.
func (d *Delays) Move(ctx context.Context, queue string, definition func() (config.Queue, bool)) {
	for {
		if def, ok := definition(); ok {
			err := d.newMover(queue, def).run(ctx, definition)
			if err != nil && ctx.Err() == nil && !errors.Is(err, wire.ErrUnavailable) {
				d.Warn("delayed messages cannot be moved; trying again", "queue", queue, "error", err)
			}
		}
		if !sleep(ctx, pause) {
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
	arrivals
	queue   string
	backlog *backlog
	streak  int // messages tried since the backlog last ran out or the queue was full

	hold     hold
	upcoming map[string]upcoming // by class
	sweep    *sweep              // under way, or nil
	sweepAt  time.Time

	copies map[string]bool // handles of messages that are in the queue already
	from   time.Time       // since when copies has them; zero while JetStream would know
	large  map[string]bool // handles of messages that do not fit into the queue; tried again with each sweep
}

func (d *Delays) newMover(queue string, def config.Queue) *mover {
	return &mover{
		Delays: d, queue: queue, backlog: newBacklog(def), arrivals: arrivals{ofClass: map[string]time.Time{}},
		upcoming: map[string]upcoming{}, large: map[string]bool{},
	}
}

// run moves messages until something fails, ctx ends, another agent leads, or a new definition changes their order.
func (m *mover) run(ctx context.Context, definition func() (config.Queue, bool)) error {
	defer func() { m.sweep.stop() }()
	for {
		def, ok := definition()
		if !ok || !m.backlog.follows(def) {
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
			m.backlog.wake(time.Now().Add(-pause), atATime) // a parked line may be above the awaited message
		} else {
			m.streak = 0
			m.backlog.wake(time.Now(), math.MaxInt)
		}
	}
}

// step looks what is due and moves one batch. It returns how long to wait before the next step.
func (m *mover) step(ctx context.Context, def config.Queue) (time.Duration, error) {
	if err := m.look(ctx); err != nil {
		return 0, err
	}
	if err := m.tendSweep(ctx); err != nil {
		return 0, err
	}
	if held, err := m.holdBack(ctx); held || err != nil {
		return pauseHeld, err
	}
	extra := time.Duration(len(m.backlog.parked)) * pauseEach
	if m.backlog.next() == nil {
		m.forgetCopies()
		return pause + extra, nil
	}
	batch, err := m.nextBatch(ctx)
	if err != nil || len(batch) == 0 {
		return 0, err
	}
	if err := m.findCopies(ctx, def, batch); err != nil {
		return 0, err
	}
	full, err := m.settle(batch, m.move(ctx, def, batch))
	if full {
		return pauseFull + extra, err
	}
	return 0, err
}

// nextBatch takes the messages whose turn it is. They are of one level, because a lower one may have to be held back.
func (m *mover) nextBatch(ctx context.Context) (batch []pick, err error) {
	most := atATime
	if m.streak == 0 {
		most = 1 // the first one tells whether there is room
	}
	for level := m.level(); err == nil && len(batch) < most && m.level() == level; {
		if l := m.backlog.next(); len(l.handles) > 0 {
			batch = append(batch, m.backlog.take(l))
		} else {
			err = m.refill(ctx, l, batch)
		}
	}
	m.streak += len(batch)
	return batch, err
}

// settle returns to the backlog what has not entered the queue, and reports whether the queue is full for everybody.
func (m *mover) settle(batch []pick, results []error) (full bool, err error) {
	now, entered := time.Now(), 0
	for i, p := range slices.Backward(batch) {
		switch limit, err := new(wire.FullError), results[i]; {
		case err == nil:
			entered++
		case errors.As(err, &limit) && limit.Reason != wire.FullKey && limit.Reason != wire.FullLower: // those say nothing of the others
			m.backlog.giveBack(p)
			full = true
		case errors.As(err, &limit), errors.Is(err, errEarly):
			m.backlog.giveBack(p)
			m.backlog.park(p.line, now)
		case errors.Is(err, wire.ErrTooLarge):
			m.large[p.Handle] = true
			m.Warn("a delayed message is larger than the server takes; it waits", "queue", m.queue, "error", err)
		default:
			return false, err
		}
	}
	for _, p := range batch {
		m.backlog.release(p.line)
	}
	m.backlog.wake(now.Add(-parkTime), entered) // one retry for each success: full tenants cannot crowd out the others
	return full, nil
}
