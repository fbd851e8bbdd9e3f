package eventstream

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Interval returns how often to measure a queue's lag behind an event stream with the given max_age. An event that is
// younger than this interval is assumed to be on its way into the queue, and does not count as waiting.
func Interval(maxAge time.Duration) time.Duration {
	if maxAge <= 0 {
		return time.Second
	}
	return min(time.Second, maxAge/4)
}

// Meter measures the event lag and loss of one queue, for as long as this agent leads the queue. The zero value is
// ready to use. It is not safe for concurrent use.
type Meter struct {
	start   uint64 // the subscription's start sequence; 0 before the first measurement
	cleared uint64 // no event up to this sequence is waiting to be copied
	copies  uint64 // how many events the queue had received at the previous measurement

	pauses  []journal.SourcePosition // positions that findSkipped has yet to check
	checked checkedState
	unsaved *Skipped // set while the report with this value could not be written
}

// Measure updates the report of how far a queue lags behind the event stream, and how many events it has lost. It also
// copies into the queue any events that JetStream has skipped.
//
// The caller must read the queue's position, and the positions that it passes to [Meter.AddPauses], before it fetches
// the stream's info. Otherwise a position could be ahead of the last sequence in that info.
func (m *Meter) Measure(ctx context.Context, s *Stream, q *config.Queue, position journal.SourcePosition, stream *wire.StreamInfo) error {
	before := s.Report(q.Name)
	report := before
	report.clearExpiredLoss(time.Now())
	if m.unsaved != nil {
		report.Skipped = *m.unsaved
	}
	now := &measurement{position, stream, &report}
	if m.start == 0 || m.cleared != stream.State.LastSeq || before.Backlog.Count > 0 {
		if err := m.update(ctx, s, q, now); err != nil {
			return err
		}
	}
	if err := m.findSkipped(ctx, s, now); err != nil {
		return err
	}
	copyErr := s.copySkipped(ctx, q, now)
	m.unsaved = &report.Skipped
	old, _ := json.Marshal(before) // cannot fail: numbers and times
	if text, _ := json.Marshal(report); !bytes.Equal(old, text) {
		if _, err := s.Bucket.Put(ctx, reportKey(q.Name), text); err != nil {
			return err
		}
	}
	m.unsaved = nil
	return copyErr
}

// measurement holds what one call of [Meter.Measure] has read, and the report that it writes.
type measurement struct {
	position journal.SourcePosition
	stream   *wire.StreamInfo
	report   *Report
}

// isOutdated reports whether the measurement must be discarded, because the event stream dropped the oldest waiting
// event after the stream's state was fetched. The count of waiting events would then omit events that the fetched state
// still includes, and the loss of those events would never be reported.
func (now *measurement) isOutdated(ctx context.Context, s *Stream) (bool, error) {
	before := &now.report.Backlog
	if before.Count == 0 || now.stream.State.FirstSeq > before.Oldest {
		return false, nil
	}
	info, err := s.Describe(ctx)
	return err == nil && info.State.FirstSeq > before.Oldest, err
}

// update recounts the events that are waiting to be copied into the queue, and adds newly dropped events to the
// report's losses.
func (m *Meter) update(ctx context.Context, s *Stream, q *config.Queue, now *measurement) error {
	start, err := s.Start(ctx, q)
	if err != nil || start == 0 {
		return err
	}
	state, copied := &now.stream.State, now.position.Seq
	watched := m.start == start && m.cleared <= state.LastSeq // unchanged since the previous measurement
	if !watched {
		m.start, m.cleared = start, 0
	}
	if copied > state.LastSeq { // findSkipped handles this case
		now.report.Backlog = Backlog{}
		return nil
	}
	from := max(start-1, copied, m.cleared) + 1
	if err := m.noteUnseenDrops(ctx, s, q, now, from, watched); err != nil {
		return err
	}
	oldest, err := s.firstEvent(ctx, q, from)
	if err != nil {
		return err
	}
	var backlog Backlog
	switch {
	case oldest == nil:
	case now.stream.Now.Sub(oldest.Time) < Interval(now.stream.Config.MaxAge) && now.report.Backlog.Count == 0:
		return nil
	default:
		backlog = Backlog{Oldest: oldest.Seq, OldestAt: oldest.Time, Last: state.LastSeq, Copies: now.position.Copies}
		if backlog.Count, err = s.countEvents(ctx, q, from); err != nil {
			return err
		}
	}
	if outdated, err := now.isOutdated(ctx, s); outdated || err != nil {
		return err // the next measurement starts from the same report
	}
	lost, err := lostSince(ctx, s, q, now, backlog.Count, start)
	if err != nil {
		return err
	}
	unseen := watched && backlog.Count > 0 && now.report.Backlog.Count == 0 && from < state.FirstSeq
	if lost > 0 || unseen {
		now.report.Lost, now.report.LostAt = now.report.Lost+lost, time.Now().UTC()
	}
	now.report.Backlog, m.cleared = backlog, state.LastSeq
	if oldest != nil {
		m.cleared = oldest.Seq - 1
	}
	return nil
}

// noteUnseenDrops reports a possible loss if the event stream has dropped events from the given sequence on that no
// measurement has seen, while the queue may have been full. A flood can do that within a moment, and leaves no other trace.
func (m *Meter) noteUnseenDrops(ctx context.Context, s *Stream, q *config.Queue, now *measurement, from uint64, watched bool) error {
	state, received := &now.stream.State, now.position.Copies-min(m.copies, now.position.Copies)
	m.copies = now.position.Copies
	if !watched { // the events may have been dropped long ago, and have been for other queues
		watched, received = now.stream.Now.Sub(state.FirstTime) < 2*Interval(now.stream.Config.MaxAge), 0
	}
	if !watched || from >= state.FirstSeq || now.report.Backlog.Count > 0 { // lostSince accounts for a known backlog
		return nil
	}
	crowded, err := s.isCrowded(ctx, q, received)
	if crowded {
		now.report.LostAt = time.Now().UTC()
	}
	return err
}

// lostSince returns how many events the event stream has dropped without copying them into the queue, since the
// report's count of waiting events was taken. The last two arguments are the number of events that are waiting now, and
// the sequence at which the subscription starts.
func lostSince(ctx context.Context, s *Stream, q *config.Queue, now *measurement, waiting, start uint64) (uint64, error) {
	before := &now.report.Backlog
	if before.Count == 0 || now.stream.State.FirstSeq <= before.Oldest || now.position.Copies < before.Copies || start > before.Last {
		return 0, nil
	}
	arrived, err := s.countEvents(ctx, q, before.Last+1)
	if err != nil {
		return 0, err
	}
	seen, accounted := before.Count+arrived, now.position.Copies-before.Copies+waiting
	lost := seen - min(seen, accounted)
	if now.position.Seq < before.Oldest { // the oldest waiting event is certainly lost
		lost = max(lost, 1)
	}
	return lost, nil
}
