package delays

import (
	"cmp"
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
	// pause is the time between two looks for what is due.
	pause = 500 * time.Millisecond
	// pauseFull is that time while the queue is full: publishers try to get in all the time, and what is due must have its chance.
	pauseFull = 20 * time.Millisecond
	// pauseEach is added to it for each message that was found, so that many that wait for room cost the server little.
	pauseEach = 20 * time.Microsecond
	// slice is how long the mover works on one list at least, and sliceFactor how many times as long as it took to get the list. Then it
	// lists again, so that what has fallen due meanwhile need not wait behind a flood.
	slice       = 100 * time.Millisecond
	sliceFactor = 4
	// atATime is how many messages are moved at the same time.
	atATime = 64
	// overdue is how long after its time a message is overdue. JetStream takes less than a second, unless it has very many at once.
	overdue = 10 * time.Second
	// slack is by how much the clocks of two servers may differ: a due message is dated by one, its copy by another.
	slack = 5 * time.Minute
	// mark begins the id of a copy. No encoded key begins so, nor does any id that an agent gives.
	mark = "=delayed:"
)

// errEarly means that a message is due by the server's clock, but not by this agent's.
var errEarly = errors.New("broker: a delayed message is early")

// Move moves the delayed messages of a queue into it when they are due, until ctx ends. definition returns the one in force; it is false
// while another agent does so.
//
// A message enters the queue as one that was just published: at its level, with its key, weight, id and headers, under the queue's limits.
// One that has expired is removed instead.
func (d *Delays) Move(ctx context.Context, queue string, definition func() (config.Queue, bool)) {
	m := &mover{Delays: d, queue: queue}
	for {
		def, ok := definition()
		if ok {
			err := m.moveAll(ctx, def)
			if ok = err == nil; !ok && ctx.Err() == nil && !errors.Is(err, wire.ErrUnavailable) {
				d.Warn("delayed messages cannot be moved; trying again", "queue", queue, "error", err)
			}
		}
		if !ok {
			m = &mover{Delays: d, queue: queue}
		}
		if m.more {
			continue
		}
		wait := pause
		if m.full {
			wait = pauseFull
		}
		select {
		case <-time.After(wait + time.Duration(m.listed)*pauseEach):
		case <-ctx.Done():
			return
		}
	}
}

// mover moves the due messages of a queue. Another agent may have done so before.
type mover struct {
	*Delays
	queue    string
	listed   int  // how many messages the last look has found
	full     bool // the queue had no room for them
	more     bool // the last list was left unfinished
	turns    turns
	stranded []names.Delayed // overdue ones of that list, which the next one would lack
	copies   map[string]bool // handles of messages that are in the queue already
	from     time.Time       // since when copies has them; zero while JetStream would know
	large    map[string]bool // handles of messages that do not fit into the queue; looked at again with what is forgotten
	look     time.Time       // when to look for that
}

// moveAll moves due messages in their turns, as far as the queue has room and for one slice of time. If the queue refuses one, those of
// other tenants and levels still have their turn.
func (m *mover) moveAll(ctx context.Context, def config.Queue) error {
	m.full, m.more = false, false
	began := time.Now()
	due, err := m.due(ctx)
	if err != nil || len(due) == 0 {
		return err
	}
	oldest := due[0].At
	due = m.turns.order(def, due)
	length := max(slice, sliceFactor*time.Since(began))
	if err := m.findCopies(ctx, def, oldest); err != nil {
		return err
	}
	end, before := time.Now().Add(length), m.turns.clock
	refused := map[string]bool{}
	for most := 1; len(due) > 0 && !m.full && !m.more; most = atATime { // the first one tells whether there is room
		var now []names.Delayed
		for len(due) > 0 && len(now) < most {
			if next := due[0]; !refused[next.Class+"."+next.Token] && !m.large[next.Handle] {
				now = append(now, next)
			}
			due = due[1:]
		}
		if err := m.moveBatch(ctx, def, now, refused); err != nil {
			return err
		}
		m.more = most > 1 && !m.full && m.turns.clock > before && (len(due) == 0 || time.Now().After(end))
	}
	m.stranded = slices.DeleteFunc(due, func(d names.Delayed) bool { return d.Due })
	return nil
}

// moveBatch moves messages together, and notes the lines that the queue has refused.
func (m *mover) moveBatch(ctx context.Context, def config.Queue, batch []names.Delayed, refused map[string]bool) error {
	for i, err := range m.move(ctx, def, batch) {
		switch limit := new(wire.FullError); {
		case err == nil:
			m.turns.entered(def, batch[i])
		case errors.As(err, &limit):
			refused[batch[i].Class+"."+batch[i].Token] = true
			m.full = m.full || limit.Reason != wire.FullKey && limit.Reason != wire.FullLower // those say nothing of the others
		case errors.Is(err, wire.ErrTooLarge):
			m.large[batch[i].Handle] = true
			m.Warn("a delayed message is larger than the server takes; it waits", "queue", m.queue, "error", err)
		case !errors.Is(err, errEarly):
			return err
		}
	}
	return nil
}

// due lists the messages whose time has come, the oldest first. Now and then it adds what JetStream has not brought. It tries that once:
// when it is refused at that moment, because the server's store is full or the stream has no leader, the message stays where it is until
// the server is started again or another one leads the stream.
func (m *mover) due(ctx context.Context) ([]names.Delayed, error) {
	began := time.Now()
	due, _, err := m.under(ctx, m.queue, names.DueToken+".>")
	m.listed = len(due)
	if err != nil || began.Before(m.look) {
		slices.SortFunc(m.stranded, func(a, b names.Delayed) int { return cmp.Compare(a.Handle, b.Handle) })
		return append(m.stranded, due...), err
	}
	began = time.Now()
	all, now, err := m.under(ctx, m.queue, names.ScheduledToken+".>")
	m.look, m.large = time.Now().Add(max(time.Minute, 100*time.Since(began))), map[string]bool{} // a long list costs the server something
	forgotten := 0
	for forgotten < len(all) && now.Sub(all[forgotten].At) >= overdue {
		forgotten++
	}
	if forgotten > 0 {
		m.Warn("JetStream has not stored delayed messages again whose time had come; the agent has done it", "queue", m.queue, "messages", forgotten)
	}
	return append(all[:forgotten], due...), err
}

// findCopies finds out which messages an earlier mover has moved and not deleted, when the oldest is due for so long that JetStream may not
// know the ids of their copies any more. Half of the dedup window is for clocks that differ.
func (m *mover) findCopies(ctx context.Context, def config.Queue, oldest time.Time) error {
	if time.Since(oldest) < def.DedupWindow/2 || !m.from.IsZero() && !oldest.Before(m.from) {
		return nil
	}
	m.copies, m.from = map[string]bool{}, oldest
	from := oldest.Add(-slack)
	return m.Wire.Scan(ctx, m.Names.Stream(m.queue), jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &from, FilterSubject: m.Names.Subjects(m.queue),
	}, math.MaxInt, func(s *wire.Stored) {
		if handle := s.Header.Get(headers.Delayed); handle != "" {
			m.copies[handle] = true
		}
	})
}

// move moves messages together, and returns the result of each. They are stored in order.
func (m *mover) move(ctx context.Context, def config.Queue, list []names.Delayed) []error {
	originals, copies, errs := make([]*wire.Stored, len(list)), make([]*nats.Msg, len(list)), make([]error, len(list))
	var all sync.WaitGroup
	for i, d := range list {
		all.Go(func() {
			originals[i], errs[i] = m.Wire.Read(ctx, m.Names.DelayStream(m.queue), wire.Look{Seq: 1, Filter: m.Names.DelayPrefix(m.queue) + d.Subject()})
			if originals[i] != nil {
				copies[i], errs[i] = m.copyOf(def, d, originals[i])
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
