package delays

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

const (
	// cheapListSize is the length up to which a list costs less than moving a batch.
	cheapListSize = 1024
	// maxTailRead is the most new messages that one look reads instead of listing a long backlog.
	maxTailRead = 8 * batchSize
	// listBackoffFactor is how many times as long as a long list took the mover goes without repeating it.
	listBackoffFactor = 8
)

// streamProgress is how far the mover has followed the delay stream.
type streamProgress struct {
	info     *wire.StreamInfo // from the last look
	seen     uint64           // the backlog covers the due messages up to this sequence
	stale    bool             // it must be listed again all the same
	lastUsed time.Time        // when the stream last had a message, or was first looked at

	// The earliest times for the next long list: of everything during a burst, of everything after one, and of one class.
	nextListInBurst, nextListAfterBurst time.Time
	nextClassList                       map[string]time.Time
}

// nextListTime returns when a list that began at a time, and has just ended, may be repeated.
func nextListTime(began time.Time) time.Time {
	return time.Now().Add(listBackoffFactor * time.Since(began))
}

// poll adds to the backlog what has fallen due. That takes one small request while nothing is stored in the stream.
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
	case m.stale && (m.streak == 0 || m.backlog.size <= cheapListSize): // not worth interrupting a flood
		return m.listDue(ctx)
	case len(m.backlog.lanes) == 0 && info.State.Messages != before.State.Messages: // confirm that none was missed
		return m.listDue(ctx)
	case last == m.seen:
		return nil
	case m.backlog.size <= cheapListSize:
		return m.listDue(ctx)
	case last-m.seen <= maxTailRead:
		return m.readTail(ctx)
	case last == before.State.LastSeq: // the burst is over: list it, even if that was just done halfway through
		return m.followBurst(ctx, &m.nextListAfterBurst)
	default:
		return m.followBurst(ctx, &m.nextListInBurst)
	}
}

// listDue lists all due messages.
func (m *mover) listDue(ctx context.Context) error {
	m.seen, m.stale = m.info.State.LastSeq, false
	if len(m.backlog.lanes) == 0 {
		m.backlog = newBacklog(m.backlog.def) // a map does not shrink
	}
	if m.info.State.Messages == 0 {
		return nil
	}
	_, err := m.list(ctx, names.DueToken+".>")
	return err
}

// list fills the lines under a filter, and returns how many messages it found.
func (m *mover) list(ctx context.Context, filter string) (found int, err error) {
	add := m.backlog.beginListing()
	err = m.forEachListed(ctx, m.queue, filter, allPages, func(d names.Delayed) {
		if found++; !m.shouldSkip(d.Handle) {
			add(d)
		}
	})
	return found, err
}

// readTail reads the messages that were stored since the last look.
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

// parse reads the subject of a message, which may be nil.
func (m *mover) parse(s *wire.Stored) (names.Delayed, bool) {
	if s == nil {
		return names.Delayed{}, false
	}
	return names.ParseDelayed(strings.TrimPrefix(s.Subject, m.Names.DelayPrefix(m.queue)))
}

// followBurst looks at more new messages than are worth reading. It lists the levels above the one whose turn it is, which costs the
// same whatever waits below them. If they have nothing, it lists everything, unless it is too early for that.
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

// currentLevel returns the level whose turn it is, or one below the lowest.
func (m *mover) currentLevel() int {
	if l := m.backlog.next(); l != nil {
		return l.level
	}
	return m.backlog.def.Levels
}

// classesAbove returns the class tokens of the levels above one, the most urgent first.
func (m *mover) classesAbove(level int) (classes []string) {
	for above := range level {
		classes = append(classes, classesOf(m.backlog.def, above)...)
	}
	return classes
}

// refill lists a line that has run out of handles, leaving out the batch that is being formed. The first page has its earliest messages.
func (m *mover) refill(ctx context.Context, l *lane, batch []pick) error {
	m.backlog.clearLane(l)
	own := slices.DeleteFunc(slices.Clone(batch), func(p pick) bool { return p.lane != l })
	err := m.forEachListed(ctx, m.queue, l.message("*").Subject(), 1, func(d names.Delayed) {
		taken := slices.ContainsFunc(own, func(p pick) bool { return p.Handle == d.Handle })
		if !taken && !m.shouldSkip(d.Handle) && (d.Due || m.info.Now.Sub(d.At) >= overdueAfter) {
			m.backlog.add(d)
		}
	})
	if len(own) == 0 { // else the batch releases it
		m.backlog.releaseIfEmpty(l)
	}
	return err
}
