package leader

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

var epoch = time.UnixMicro(1_797_500_000_000_000).UTC()

// proc is a process: it can die, and be stopped for a while.
type proc struct {
	s      *sim
	dead   bool
	paused time.Duration // until when
	mail   []func()
	meter  func(step func()) // runs each step, unless nil
}

func (p *proc) run(f func()) {
	switch {
	case p.dead:
	case p.s.now < p.paused:
		p.mail = append(p.mail, f)
	case p.meter != nil:
		p.meter(f)
	default:
		f()
	}
}
func (p *proc) after(d time.Duration, f func()) { p.s.at(p.s.now+d, func() { p.run(f) }) }
func (p *proc) pause(d time.Duration) {
	p.paused = p.s.now + d
	p.s.at(p.paused, func() {
		m := p.mail
		p.mail = nil
		for _, f := range m {
			p.run(f)
		}
	})
}

// lat is how long a packet travels; rarely very long.
func (s *sim) lat() time.Duration {
	switch {
	case s.now < faultsEnd && s.p(s.w.late):
		return s.between(50*ms, 4*sec)
	case s.p(0.02):
		return s.between(1*ms, 20*ms)
	}
	return s.w.distance + s.between(50*time.Microsecond, 400*time.Microsecond)
}

// direction is what an agent cannot reach, and in which direction.
type direction int

const (
	core direction = iota // other agents
	js                    // JetStream
	out  direction = 0
	in   direction = 1
)

func (a *simAgent) up(what, dir direction) bool {
	return a.s.now >= a.cut[what][dir] && (what == core || a.s.now >= a.island)
}

// apart: some agents can talk to each other, but neither to the others nor to JetStream.
func apart(a, b *simAgent) bool { return (a.s.now < a.island) != (b.s.now < b.island) }

var (
	errSilence    = errors.New("no answer")
	errUnreadable = errors.New("the disk fails")
)

// call asks JetStream for something. The answer can be lost or late, and it was done all the same.
func call[T any](a *simAgent, op func(v *simServer) (T, error), done func(T, error)) {
	s, answered := a.s, false
	answer := func(res T, err error) {
		if !answered {
			answered = true
			done(res, err)
		}
	}
	a.after(s.w.patience, func() {
		var none T
		answer(none, errSilence)
	})
	if !a.up(js, out) || s.p(s.w.loss) {
		return
	}
	up, sent := s.srv.starts, s.now
	if a.conn != up { // the connection is broken, whether this process knows it already or not; nothing is kept for the next one
		return
	}
	s.at(s.now+s.lat(), func() {
		if sent < s.srv.down || up != s.srv.starts { // a leaf node keeps no request for a hub that is away
			return
		}
		res, err := op(s.srv)
		if !a.up(js, in) || s.p(s.w.loss) {
			return
		}
		s.at(s.now+s.lat(), func() { a.run(func() { answer(res, err) }) })
	})
}

// Now implements World.
func (a *simAgent) Now() time.Time { return epoch.Add(a.s.now) }

// After implements World.
func (a *simAgent) After(d time.Duration, f func()) { a.after(max(d, 0), f) }

// Soon implements World.
func (a *simAgent) Soon(f func()) { a.after(0, f) }

// Chance implements World.
func (a *simAgent) Chance(n time.Duration) time.Duration {
	return time.Duration(a.s.r.Int63n(int64(max(n, 1))))
}

// MaxPayload implements World.
func (a *simAgent) MaxPayload() int { return 1 << 20 }

// Serve implements World.
func (a *simAgent) Serve(l Server, done func(error)) {
	a.serving = l
	a.after(a.s.lat(), func() { done(nil) })
}

// Ask implements World.
func (a *simAgent) Ask(r *Request, done func(*Answer, error), work func()) {
	s, n, sent := a.s, 0, a.s.now
	if s.now < s.srv.down || !a.up(core, out) {
		return
	}
	for _, b := range s.agents {
		if b == nil || b.serving == nil || b.dead || apart(a, b) {
			continue
		}
		n++
		if !b.up(core, in) || s.p(s.w.loss) || (a.banned || b.banned) && b != a {
			continue
		}
		back := func(f func()) {
			if s.p(s.w.loss) || !b.up(core, out) || !a.up(core, in) || apart(a, b) {
				return
			}
			s.at(s.now+s.lat(), func() { a.run(f) })
		}
		s.at(s.now+s.lat(), func() {
			b.run(func() {
				if b.serving == nil || r.Adopt != nil && a.dead { // an app goes elsewhere after that, and so does what it says there
					return
				}
				copied := *r
				answer := func(x *Answer) {
					if a.dead && x.Undelivered != nil {
						b.after(s.lat(), x.Undelivered)
					}
					back(func() {
						if r.Beat != nil && x.State != Wait && x.State != Gone { // that it trusts
							a.hears(sent)
						}
						done(x, nil)
					})
				}
				b.serving.Handle(&copied, answer, func() {
					if work != nil {
						back(work)
					}
				})
			})
		})
	}
	if n == 0 {
		a.after(s.lat(), func() { done(nil, ErrNobody) })
	}
}

// Append implements World.
func (a *simAgent) Append(last uint64, record []byte, done func(uint64, error)) {
	record = append([]byte(nil), record...)
	sent := a.s.now
	call(a, func(v *simServer) (uint64, error) { return v.append(last, record) }, func(seq uint64, err error) {
		if err == nil && a.s.p(a.s.w.unsure) {
			a.after(a.s.w.patience, func() { done(0, errSilence) })
			return
		}
		if err == nil { // what it says to itself is as good
			a.hears(sent)
		}
		done(seq, err)
	})
}

// Last implements World.
func (a *simAgent) Last(done func([]byte, uint64, error)) {
	call(a, func(v *simServer) (r simRecord, err error) {
		if len(v.recs) > 0 {
			r = v.recs[len(v.recs)-1]
		}
		return r, nil
	}, func(r simRecord, err error) { done(r.data, r.seq, err) })
}

// Next implements World.
func (a *simAgent) Next(after uint64, done func([]byte, uint64, error)) {
	call(a, func(v *simServer) (simRecord, error) {
		for _, r := range v.recs {
			if r.seq > after {
				return r, nil
			}
		}
		return simRecord{}, nil
	}, func(r simRecord, err error) { done(r.data, r.seq, err) })
}

// Records implements World.
func (a *simAgent) Records(from, to uint64, done func([]Raw, error)) {
	call(a, func(v *simServer) (got []Raw, err error) {
		for _, r := range v.recs {
			if r.seq >= from && r.seq <= to && len(got) < 50 {
				got = append(got, Raw{Seq: r.seq, Data: r.data})
			}
		}
		return got, nil
	}, done)
}

// MakeJournal implements World.
func (a *simAgent) MakeJournal(done func(error)) { a.after(ms, func() { done(nil) }) }

// Trim implements World.
func (a *simAgent) Trim(before uint64, done func(error)) {
	call(a, func(v *simServer) (bool, error) {
		for len(v.recs) > 1 && v.recs[0].seq < before {
			v.recs = v.recs[1:]
		}
		return true, nil
	}, func(_ bool, err error) { done(err) })
}

// List implements World.
func (a *simAgent) List(done func(*Listing, error)) {
	call(a, func(v *simServer) (*Listing, error) {
		l := &Listing{Ends: v.ends(), Lines: map[string]int{}}
		for _, m := range v.msgs {
			if m.gone == 0 {
				l.Lines[m.line]++
			}
		}
		return l, nil
	}, done)
}

// ListUpper implements World. The stream's length stands in for chance: it decides how many levels are quick to list.
func (a *simAgent) ListUpper(filters [][]string, done func(*Listing, int)) {
	levels := len(a.s.srv.msgs) % (len(filters) + 1)
	if levels == 0 {
		done(nil, 0)
		return
	}
	call(a, func(v *simServer) (*Listing, error) {
		l := &Listing{Ends: v.ends(), Lines: map[string]int{}}
		for _, m := range v.msgs {
			covers := func(filter string) bool { return journal.Covers(filter, m.line) }
			if m.gone == 0 && slices.ContainsFunc(slices.Concat(filters[:levels]...), covers) {
				l.Lines[m.line]++
			}
		}
		return l, nil
	}, func(l *Listing, err error) {
		if err != nil {
			levels = 0
		}
		done(l, levels)
	})
}

// Look implements World.
func (a *simAgent) Look(done func(Ends, error)) {
	call(a, func(v *simServer) (Ends, error) { return v.ends(), nil }, done)
}

// Since implements World.
func (a *simAgent) Since(at time.Time, done func(journal.Mark, error)) {
	call(a, func(v *simServer) (journal.Mark, error) {
		for _, m := range v.msgs {
			if m.gone == 0 && m.when.After(at) {
				return journal.Mark{Seq: m.seq, At: m.when}, nil
			}
		}
		return journal.Mark{}, nil
	}, done)
}

// Locate implements World.
func (a *simAgent) Locate(seq uint64, done func(Location, error)) {
	call(a, func(v *simServer) (Location, error) { return v.locate(seq), nil }, done)
}

// Read implements World.
func (a *simAgent) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	type result struct {
		messages []*queue.Message
		complete bool
	}
	call(a, func(v *simServer) (result, error) {
		if v.s.p(v.s.w.unreadable) {
			return result{}, errUnreadable
		}
		messages, complete := v.read(r)
		return result{messages, complete}, nil
	}, func(res result, err error) { done(res.messages, res.complete, err) })
}

// Remove implements World.
func (a *simAgent) Remove(op journal.Op, done func(error)) {
	call(a, func(v *simServer) (bool, error) {
		single := map[uint64]bool{}
		for _, seq := range op.Seqs {
			single[seq] = true
		}
		maps.DeleteFunc(v.elsewhere, func(seq uint64, _ bool) bool { return seq < op.Seq })
		v.remove(func(m *simMessage) bool {
			return op.Seq > 0 && m.seq < op.Seq && journal.Covers(op.Line, m.line) || single[m.seq]
		})
		return true, nil
	}, func(_ bool, err error) { done(err) })
}

var errGraves = errors.New("the dead letters cannot be stored")

// DeadLetter implements World. A dead letter is that of a sequence and a time: a server that lost its end gives sequences again.
func (a *simAgent) DeadLetter(m *queue.Message, _ journal.Returned, _ bool, done func(error)) {
	f := m.Content.(*jobRecord)
	call(a, func(v *simServer) (bool, error) {
		if v.s.p(v.s.w.deadLettersFull) {
			return false, errGraves
		}
		if v.dead[m.Seq] != f {
			v.dead[m.Seq] = f
			v.s.check.deadLettered(f)
		}
		return true, nil
	}, func(_ bool, err error) {
		if errors.Is(err, errSilence) {
			err = ErrUnanswered
		}
		done(err)
	})
}
