package eventstream

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
)

// An event stream that has lost its end gives the lost sequences to new events. JetStream continues a subscription behind the last
// sequence that it has copied, so it skips those events. The queue's leader notices that the event at a position is not the one that was
// copied, and copies the skipped ones itself. Restarting the subscription instead would need the right to change the stream, and would
// repeat the events that have come since.

// maxCopyTime bounds how long one measurement copies skipped events.
const maxCopyTime = 2 * time.Second

// Skipped describes the events that JetStream does not copy into a queue. The zero value is none.
type Skipped struct {
	// Lost is the position whose event the stream has lost. The events up to its sequence are skipped.
	Lost journal.SourcePosition `json:"lost"`
	// After is the last event that the leader has dealt with. At first it has only a time, before which all events were copied.
	After     journal.Mark `json:"after"`
	NoticedAt time.Time    `json:"noticed_at"`
}

// AddPauses hands the meter positions at which the event stream's server may have restarted. The next measurement checks them.
func (m *Meter) AddPauses(pauses []journal.SourcePosition) { m.pauses = append(m.pauses, pauses...) }

// findSkipped checks whether the stream still has the events that were copied at each pause, and at the present position.
func (m *Meter) findSkipped(ctx context.Context, s *Stream, now *measurement) error {
	state := &now.stream.State
	checked := checkedState{now.position.Copy.Seq, state.LastSeq, state.LastTime.UnixNano()}
	if m.start == 0 || m.start > state.LastSeq+1 || len(m.pauses) == 0 && checked == m.checked {
		return nil // a subscription that starts beyond the end is made anew
	}
	for _, p := range slices.Backward(append(slices.Clone(m.pauses), now.position)) {
		if p.Copy.Seq <= now.report.Skipped.Lost.Copy.Seq || p.Restarts != now.position.Restarts {
			continue // it is known already, or JetStream has gone back by itself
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

// checkedState is what findSkipped depends on. While it stays the same, there is nothing to read.
type checkedState struct {
	copy, last uint64
	lastAt     int64
}

// hasLost reports whether the stream has lost the event of a position. It compares ids and not times, because the event and its copy may
// have been stored by servers whose clocks differ.
func (m *Meter) hasLost(ctx context.Context, s *Stream, stream *wire.StreamInfo, p journal.SourcePosition) (bool, error) {
	switch {
	case p.Seq > stream.State.LastSeq:
		return m.start > 1, nil // a subscription starts at 1 only after the stream was created again, and the position is about the earlier one
	case p.EventID == 0 || p.Seq < stream.State.FirstSeq:
		return false, nil
	}
	event, err := s.Wire.Read(ctx, s.Names.EventStream(), wire.Look{Seq: p.Seq})
	return event != nil && headers.EventID(event.Header) != p.EventID, err
}

// copySkipped copies some of the skipped events into the queue, and notes in the report how far it has come. It stops at a full queue.
func (s *Stream) copySkipped(ctx context.Context, q *config.Queue, now *measurement) error {
	skipped, last := &now.report.Skipped, now.stream.State.LastSeq
	end := min(skipped.Lost.Seq, last)
	if skipped.Lost.Restarts != now.position.Restarts || skipped.After.Seq == end || end == 0 {
		return nil
	}
	from := skipped.After.Seq + 1
	if from == 1 || from > last { // the latter if the stream has lost its end once more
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
			return nil // some servers go back by themselves, which the position shows by the next measurement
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

// copyOf returns an event as a queue's subscription would store it.
func (s *Stream) copyOf(q *config.Queue, event *wire.Stored) *nats.Msg {
	token, _, _ := strings.Cut(strings.TrimPrefix(event.Subject, s.Names.EventPrefix()), ".")
	return &nats.Msg{
		Subject: s.Names.SubjectPrefix(q.Name) + names.NoPriority + "." + token,
		Header:  headers.CopyOfEvent(s.Names.EventStream(), event.Seq, event.Subject, event.Header),
		Data:    event.Data,
	}
}
