package eventstream

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// An event stream that has lost its newest messages reuses their sequences for new events. JetStream resumes a
// subscription after the last sequence that it has copied, so it skips those new events. The queue's leader notices
// that the event at a recorded position differs from the one that was copied, and copies the skipped events itself.
// Restarting the subscription instead would need the permission to change the stream, and would repeat the events that
// have been copied since.

// maxCopyTime limits how long one measurement spends on copying skipped events.
const maxCopyTime = 2 * time.Second

// Skipped describes a range of events that JetStream will not copy into a queue, because they reuse the sequences of
// lost events. The zero value means that there are none.
type Skipped struct {
	// Lost is the queue's position whose event the stream has lost. JetStream skips new events up to that sequence.
	Lost journal.SourcePosition `json:"lost"`
	// After is the last skipped event that the leader has handled. Initially it has only a time, before which all
	// events were copied.
	After     journal.Mark `json:"after"`
	NoticedAt time.Time    `json:"noticed_at"`
}

// AddPauses tells the meter at which positions the copying of events has paused. A pause can mean that the event
// stream's server restarted and lost events. So the next measurement checks whether the stream still has the events at
// those positions.
func (m *Meter) AddPauses(pauses []journal.SourcePosition) { m.pauses = append(m.pauses, pauses...) }

// findSkipped detects whether the event stream has lost events that were already copied into the queue. JetStream would
// then skip the new events that reuse their sequences.
//
// It checks the event at the queue's current position, and at each position from [Meter.AddPauses]. It records the
// latest position with a lost event in the report, so that copySkipped copies the new events up to that position.
func (m *Meter) findSkipped(ctx context.Context, s *Stream, now *measurement) error {
	state := &now.stream.State
	checked := checkedState{now.position.Copy.Seq, state.LastSeq, state.LastTime.UnixNano()}
	if m.start == 0 || m.start > state.LastSeq+1 || len(m.pauses) == 0 && checked == m.checked {
		return nil // a subscription that starts beyond the stream's end is recreated
	}
	for _, p := range slices.Backward(append(slices.Clone(m.pauses), now.position)) {
		if p.Copy.Seq <= now.report.Skipped.Lost.Copy.Seq || p.Restarts != now.position.Restarts {
			continue // the loss is already known, or JetStream has rewound by itself
		}
		lost, err := m.hasLost(ctx, s, now.stream, p)
		if err != nil {
			return err
		}
		if lost {
			now.report.Skipped = Skipped{Lost: p, After: journal.Mark{At: p.Copy.At}, NoticedAt: time.Now().UTC()}
			break
		}
	}
	m.pauses, m.checked = nil, checked
	return nil
}

// checkedState holds the inputs of the last call of findSkipped. While they stay the same, the check need not be
// repeated.
type checkedState struct {
	copy, last uint64
	lastAt     int64
}

// hasLost reports whether the event stream has lost the event that was copied at position p. It compares event ids
// rather than times, because the event and its copy may have been stored by servers whose clocks differ.
func (m *Meter) hasLost(ctx context.Context, s *Stream, stream *wire.StreamInfo, p journal.SourcePosition) (bool, error) {
	switch {
	case p.Seq > stream.State.LastSeq:
		// A subscription starts at 1 only after the stream was recreated. The position then refers to the earlier
		// stream.
		return m.start > 1, nil
	case p.EventID == 0 || p.Seq < stream.State.FirstSeq:
		return false, nil
	}
	event, err := s.Wire.Read(ctx, s.Names.EventStream(), wire.Look{Seq: p.Seq})
	return event != nil && headers.EventID(event.Header) != p.EventID, err
}

// copySkipped copies events that JetStream has skipped into the queue, and records its progress in the report. It stops
// after maxCopyTime, or when the queue is full.
func (s *Stream) copySkipped(ctx context.Context, q *config.Queue, now *measurement) error {
	skipped, last := &now.report.Skipped, now.stream.State.LastSeq
	end := min(skipped.Lost.Seq, last)
	if skipped.Lost.Restarts != now.position.Restarts || skipped.After.Seq == end || end == 0 {
		return nil
	}
	from := skipped.After.Seq + 1
	if from == 1 || from > last { // from > last if the stream has lost messages again
		after := skipped.After.At.Add(1)
		first, err := s.Wire.Read(ctx, s.Names.EventStream(), wire.Look{Time: &after, Filter: ">"})
		if first == nil {
			return err
		}
		from = first.Seq
	}
	for began := time.Now(); time.Since(began) < maxCopyTime; {
		event, err := s.firstEvent(ctx, q, from)
		switch {
		case err != nil:
			return err
		case event == nil || event.Seq > end:
			skipped.After.Seq = end
			return nil
		case now.stream.Now.Sub(event.Time) < Interval(now.stream.Config.MaxAge):
			// Some servers rewind by themselves. The position will show that by the next measurement.
			return nil
		}
		if _, err := s.Enter(ctx, *q, s.copyOf(q, event)); errors.Is(err, wire.ErrQueueFull) {
			return nil
		} else if err != nil {
			return err
		}
		skipped.After, from = journal.Mark{Seq: event.Seq, At: event.Time}, event.Seq+1
	}
	return nil
}

// copyOf returns the message that JetStream would have stored in the queue as its copy of event.
func (s *Stream) copyOf(q *config.Queue, event *wire.Stored) *nats.Msg {
	token, _, _ := strings.Cut(strings.TrimPrefix(event.Subject, s.Names.EventPrefix()), ".")
	return &nats.Msg{
		Subject: s.Names.SubjectPrefix(q.Name) + names.NoPriority + "." + token,
		Header:  headers.CopyOfEvent(s.Names.EventStream(), event.Seq, event.Subject, event.Header),
		Data:    event.Data,
	}
}
