package delays

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/config"
)

const (
	// slack is by how much the clocks of two servers may differ: a due message is dated by one, its copy by another.
	slack = 5 * time.Minute
	// mark begins the id of a copy. No encoded key begins so, nor does any id that an agent gives.
	mark = "=delayed:"
)

// errEarly means that a message is due by the server's clock, but not by this agent's.
var errEarly = errors.New("broker: a delayed message is early")

// findCopies finds out which messages an earlier mover has moved and not deleted, when one of a batch is due for so long that JetStream
// may not know the id of its copy any more. Half of the dedup window is for clocks that differ.
func (m *mover) findCopies(ctx context.Context, def config.Queue, batch []pick) error {
	oldest := slices.MinFunc(batch, func(a, b pick) int { return a.At.Compare(b.At) }).At
	if time.Since(oldest) < def.DedupWindow/2 || !m.from.IsZero() && !oldest.Before(m.from) {
		return nil
	}
	m.copies, m.from = map[string]bool{}, m.backlog.oldest
	from := m.from.Add(-slack)
	return m.Wire.Scan(ctx, m.Names.Stream(m.queue), jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &from, FilterSubject: m.Names.Subjects(m.queue),
	}, math.MaxInt, func(s *wire.Stored) {
		handle := s.Header.Get(headers.Delayed)
		if at, ok := names.ParseHandle(handle); ok && !at.Before(m.from) {
			m.copies[handle] = true
		}
	})
}

// forgetCopies frees a long list of copies once no message is left to check against it.
func (m *mover) forgetCopies() {
	if len(m.copies) > shortList && len(m.backlog.lines) == 0 && len(m.large) == 0 {
		m.copies, m.from = nil, time.Time{}
	}
}

// move moves messages together, and returns the result of each. They are stored in order.
func (m *mover) move(ctx context.Context, def config.Queue, list []pick) []error {
	originals, copies, errs := make([]*wire.Stored, len(list)), make([]*nats.Msg, len(list)), make([]error, len(list))
	var all sync.WaitGroup
	for i, d := range list {
		all.Go(func() {
			originals[i], errs[i] = m.Wire.Read(ctx, m.Names.DelayStream(m.queue), wire.Look{Seq: 1, Filter: m.Names.DelayPrefix(m.queue) + d.Subject()})
			if originals[i] != nil {
				copies[i], errs[i] = m.copyOf(def, d.Delayed, originals[i])
			}
		})
	}
	all.Wait()
	for i, c := range copies {
		if c == nil {
			continue
		}
		all.Add(1)
		m.Enter(def, c, func(ack wire.PubAck, err error) {
			if errs[i] = err; err == nil && !ack.Duplicate {
				m.Counters.DelayedMoved.Add(1)
			}
			all.Done()
		})
	}
	all.Wait()
	ctx = context.WithoutCancel(ctx) // a move that has begun is completed
	for i, s := range originals {
		if s != nil && errs[i] == nil {
			all.Go(func() { _, errs[i] = m.Wire.Delete(ctx, m.Names.DelayStream(m.queue), s.Seq) })
		}
	}
	all.Wait()
	return errs
}

// copyOf returns a due message as its queue stores it, or nil if it has expired and is only to be deleted.
func (m *mover) copyOf(def config.Queue, d names.Delayed, s *wire.Stored) (*nats.Msg, error) {
	now, expires := time.Now(), headers.ParseExpiry(s.Header.Get(headers.Expires))
	switch {
	case m.copies[d.Handle]:
		return nil, nil
	case d.At.After(now):
		return nil, errEarly
	case !expires.IsZero() && !now.Before(expires):
		m.Counters.Expired.Add(m.queue, strconv.Itoa(levelOf(def, d)))
		m.report(def, m.endedJob(def, s, api.JobExpired))
		return nil, nil
	}
	h := headers.Copy(s.Header)
	h[headers.MsgID], h[headers.Delayed] = []string{mark + d.Handle}, []string{d.Handle}
	if !expires.IsZero() {
		headers.SetExpiry(h, expires, now)
	}
	return &nats.Msg{Subject: m.Names.SubjectPrefix(m.queue) + d.Class + "." + d.Token, Header: h, Data: s.Data}, nil
}
