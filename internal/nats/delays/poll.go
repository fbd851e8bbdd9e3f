package delays

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// cheapListSize is the number of subjects up to which a listing costs less than moving a batch.
	cheapListSize = 1024
	// maxTailRead is the most new messages that one poll reads individually, instead of listing a long backlog.
	maxTailRead = 8 * batchSize
	// listBackoffFactor spaces out long listings. After one, the mover waits this many times its duration before
	// repeating it.
	listBackoffFactor = 8
)

// streamProgress records how far the mover has followed the delay stream, and when it may list the stream again.
type streamProgress struct {
	info     *wire.StreamInfo // from the last poll
	seen     uint64           // the backlog covers the due messages up to this sequence
	stale    bool             // the stream must be listed again even without new messages
	lastUsed time.Time        // when the stream last had a message, or was first polled

	// These are the earliest times for the next long listing: of all due jobs during a burst, of all due jobs after a
	// burst, and of the due jobs of one priority class.
	nextListInBurst, nextListAfterBurst time.Time
	nextClassList                       map[string]time.Time
}

// nextListTime returns the earliest time at which the mover should list delayed jobs on the server again. Call it when
// a listing ends, with the time at which that listing started. The wait is proportional to the listing's duration.
func nextListTime(began time.Time) time.Time {
	return time.Now().Add(listBackoffFactor * time.Since(began))
}

// poll adds the jobs that have newly fallen due to the backlog. It either reads the delay stream's new messages one by
// one, or lists the stream's subjects, whichever is cheaper. If the stream has no new messages, a poll costs one small
// request.
func (m *mover) poll(ctx context.Context) error {
	info, err := m.Wire.Info(ctx, m.Names.DelayStream(m.queue), "", 0)
	if err != nil {
		return err
	}
	before := m.info
	m.info = info
	if before == nil || info.State.Messages > 0 || info.State.LastSeq != before.State.LastSeq {
		m.lastUsed = time.Now()
	}
	switch last := info.State.LastSeq; {
	case before == nil, last < m.seen, !info.Created.Equal(before.Created):
		return m.listDue(ctx)
	case m.stale && (m.streak == 0 || m.backlog.size <= cheapListSize): // a stale backlog is not worth interrupting a flood
		return m.listDue(ctx)
	case len(m.backlog.lanes) == 0 && info.State.Messages != before.State.Messages: // confirm that no job was missed
		return m.listDue(ctx)
	case last == m.seen:
		return nil
	case m.backlog.size <= cheapListSize:
		return m.listDue(ctx)
	case last-m.seen <= maxTailRead:
		return m.readTail(ctx)
	// The burst is over. List it, even if it was just listed halfway through.
	case last == before.State.LastSeq:
		return m.followBurst(ctx, &m.nextListAfterBurst)
	default:
		return m.followBurst(ctx, &m.nextListInBurst)
	}
}

// listDue lists all due jobs in the delay stream and loads them into the backlog.
func (m *mover) listDue(ctx context.Context) error {
	m.seen, m.stale = m.info.State.LastSeq, false
	if len(m.backlog.lanes) == 0 {
		m.backlog = newBacklog(m.backlog.def) // frees memory, because a map does not shrink
	}
	if m.info.State.Messages == 0 {
		return nil
	}
	_, err := m.list(ctx, names.DueToken+".>")
	return err
}

// list loads the delayed jobs that match the filter into the backlog, and returns how many it found. They replace what
// the backlog held for the same tenants and priorities.
func (m *mover) list(ctx context.Context, filter string) (found int, err error) {
	add := m.backlog.beginListing()
	err = m.forEachListed(ctx, m.queue, filter, allPages, func(d names.Delayed) {
		if found++; !m.shouldSkip(d.Handle) {
			add(d)
		}
	})
	return found, err
}

// readTail reads the messages that were stored in the delay stream since the last poll, and adds the due jobs to the
// backlog.
func (m *mover) readTail(ctx context.Context) error {
	for m.seen < m.info.State.LastSeq {
		n := min(m.info.State.LastSeq-m.seen, batchSize)
		stored, errs := make([]*wire.Stored, n), make([]error, n)
		var all sync.WaitGroup
		for i := range n {
			all.Go(func() {
				stored[i], errs[i] = m.Wire.Read(ctx, m.Names.DelayStream(m.queue), wire.Look{Seq: m.seen + 1 + i})
			})
		}
		all.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
		for _, s := range stored {
			if d, ok := m.parse(s); ok && d.Due {
				m.backlog.add(d)
			}
		}
		m.seen += n
	}
	return nil
}

// parse parses the subject of a message from the delay stream. It returns false if s is nil or is not a delayed job.
func (m *mover) parse(s *wire.Stored) (names.Delayed, bool) {
	if s == nil {
		return names.Delayed{}, false
	}
	return names.ParseDelayed(strings.TrimPrefix(s.Subject, m.Names.DelayPrefix(m.queue)))
}

// followBurst updates the backlog when too many messages have arrived in the delay stream to read them one by one.
//
// It first lists the due jobs with a higher priority than the next job to move. That is cheap however many jobs wait at
// lower priorities. If there are no such jobs, it lists all due jobs, unless the time *notBefore has not come yet or
// the mover is holding jobs back. After a full listing, it sets *notBefore to the earliest time for the next one.
func (m *mover) followBurst(ctx context.Context, notBefore *time.Time) error {
	level := m.currentLevel()
	for _, class := range m.classesAbove(level) {
		began := time.Now()
		if began.Before(m.nextClassList[class]) {
			continue
		}
		found, err := m.list(ctx, names.DueToken+"."+class+".>")
		if found > cheapListSize {
			m.nextClassList[class] = nextListTime(began)
		}
		if err != nil || m.currentLevel() < level {
			return err
		}
	}
	began := time.Now()
	if began.Before(*notBefore) || m.hold.active() {
		return nil
	}
	err := m.listDue(ctx)
	*notBefore = nextListTime(began)
	return err
}

// currentLevel returns the priority level of the next job to move. If no job is ready, it returns the number of levels,
// which ranks below the lowest level.
func (m *mover) currentLevel() int {
	if l := m.backlog.next(); l != nil {
		return l.level
	}
	return m.backlog.def.Levels
}

// classesAbove returns the priority tokens used in the subjects of all levels that are more urgent than level, the most
// urgent first.
func (m *mover) classesAbove(level int) (classes []string) {
	for above := range level {
		classes = append(classes, classesOf(m.backlog.def, above)...)
	}
	return classes
}

// refill reloads a lane (one tenant's due jobs at one priority) from the server, after the lane has run out of handles
// in memory. It skips the jobs in the given batch, which are already being moved. It reads only the first page of the
// lane's subjects, because that page has the earliest jobs.
func (m *mover) refill(ctx context.Context, l *lane, batch []pick) error {
	m.backlog.clearLane(l)
	own := slices.DeleteFunc(slices.Clone(batch), func(p pick) bool { return p.lane != l })
	err := m.forEachListed(ctx, m.queue, l.message("*").Subject(), 1, func(d names.Delayed) {
		taken := slices.ContainsFunc(own, func(p pick) bool { return p.Handle == d.Handle })
		if !taken && !m.shouldSkip(d.Handle) && (d.Due || m.info.Now.Sub(d.At) >= overdueAfter) {
			m.backlog.add(d)
		}
	})
	if len(own) == 0 { // otherwise the lane is released after the batch
		m.backlog.releaseIfEmpty(l)
	}
	if err != nil || l.due {
		return err
	}
	// The listing lacks the overdue jobs that JetStream has released since the last poll, and those must enter first.
	return m.refill(ctx, m.backlog.laneOf(names.Delayed{Due: true, Class: l.class, Token: l.token}), batch)
}
