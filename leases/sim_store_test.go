package leases

import (
	"errors"
	"time"
)

var errRefused = errors.New("refused")

// faultRates holds the probability of each fault, in parts per thousand.
type faultRates struct {
	lost, unanswered, falseConflict, twice, refused, stale, slow int
	cut, pause, kill, demand, silence, bucket, remove, lose      int // per chance, twice a second
}

var (
	fair  = faultRates{}
	storm = faultRates{
		lost: 40, unanswered: 50, falseConflict: 40, twice: 30, refused: 30, stale: 60, slow: 60,
		cut: 30, pause: 20, kill: 8, demand: 15, silence: 15, bucket: 3, remove: 4, lose: 4,
	}
	// spite is what must never cost a holder its lease.
	spite = faultRates{lost: 40, unanswered: 40, falseConflict: 200, twice: 50, refused: 50, stale: 100, slow: 40}
)

// simStore is the bucket: one record, linearizable.
type simStore struct {
	w        *simulation
	revision uint64
	floor    uint64 // where this bucket's revisions begin
	log      []Seen // of this bucket
	gone     bool
	born     int64 // when it was made anew
}

func newSimStore(w *simulation) *simStore {
	return &simStore{w: w, revision: 1_700_000_000_000_000, floor: 1_700_000_000_000_000}
}

func (s *simStore) current() Seen {
	if len(s.log) == 0 {
		return Seen{}
	}
	return s.log[len(s.log)-1]
}

func (s *simStore) commit(r Record) uint64 {
	s.revision += 1 + uint64(s.w.rnd.IntN(5)) // other records share the bucket
	s.log = append(s.log, Seen{s.revision, r})
	for _, a := range s.w.agents {
		s.w.sendWatchUpdate(a, s.current())
	}
	return s.revision
}

// remove is an operator who deletes the record.
func (s *simStore) remove() {
	if !s.gone && len(s.log) > 0 {
		s.commit(Record{})
	}
}

// lose is a power cut of the server: its last writes are gone, and their revisions are given again. Who held the lease by one of them is
// unknown to those who come new, until its trust has ended.
func (s *simStore) lose() {
	if s.gone || len(s.log) == 0 {
		return
	}
	lost := 1 + s.w.rnd.IntN(min(len(s.log), 6))
	s.w.logf("the last %d writes are lost", lost)
	s.log = s.log[:len(s.log)-lost]
	s.revision = max(s.current().Revision, s.floor)
	s.w.excused = s.w.at + int64(10*time.Second)
}

func (s *simStore) drop() { s.gone = true }

func (s *simStore) recreate() {
	if s.gone {
		s.gone, s.log, s.born = false, nil, s.w.at
		s.revision += 1_000_000
		s.floor = s.revision
	}
}

// request carries an action of a's machine to the store, and the answer back.
func (w *simulation) request(a *simAgent, act Action) {
	life := a.life
	reach := func() bool { return a.life == life && !w.isCut(a) }
	if w.isCut(a) || w.roll(w.faults.lost) {
		return
	}
	copies := 1
	if act.Kind == Write && w.roll(w.faults.twice) {
		copies = 2
	}
	for range copies {
		stay, back := w.networkDelay(), w.networkDelay()
		w.after(stay, func() {
			answer := w.serve(a, act)
			if w.roll(w.faults.unanswered) {
				return
			}
			w.after(back, func() {
				if reach() {
					w.deliverEvent(a, 0, answer)
				}
			})
		})
	}
}

// serve carries a request out at the store and returns the answer as an event of the machine.
func (w *simulation) serve(a *simAgent, act Action) func(time.Time) {
	s := w.store
	id := act.Request
	not := func(why error) func(time.Time) {
		if act.Kind == Read {
			return func(now time.Time) { a.m.ReadDone(now, id, Seen{}, why) }
		}
		return func(now time.Time) { a.m.NotStored(now, id) }
	}
	switch {
	case w.roll(w.faults.refused):
		return not(errRefused)
	case s.gone:
		return not(ErrGone)
	case act.Kind == Read:
		seen := s.current()
		if n := len(s.log); n > 1 && w.roll(w.faults.stale) {
			seen = s.log[max(0, n-1-w.rnd.IntN(4))]
		}
		return func(now time.Time) { a.m.ReadDone(now, id, seen, nil) }
	case s.current().Revision != act.Expected, w.roll(w.faults.falseConflict):
		return not(nil)
	}
	revision := s.commit(act.Record)
	if a.flaw == storeTTL && act.Record.Fence == 0 && !act.Record.Released {
		w.after(int64(act.Record.TTL), func() {
			if s.current().Revision == revision { // else it was renewed, and the TTL dropped
				s.remove()
			}
		})
	}
	w.recordWrite(a, act)
	if w.roll(w.faults.falseConflict) {
		return not(nil)
	}
	return func(now time.Time) {
		a.acked = max(a.acked, a.sent[id])
		a.repliedAt = w.at
		a.m.Stored(now, id, Seen{revision, act.Record})
	}
}

// sendWatchUpdate lets a's watch show a record, in time, late, or not at all.
func (w *simulation) sendWatchUpdate(a *simAgent, s Seen) {
	if a.silent || a.dead {
		return
	}
	w.after(w.networkDelay(), func() {
		if !w.isCut(a) && !a.silent {
			w.deliverEvent(a, 0, func(now time.Time) { a.m.Stored(now, 0, s) })
		}
	})
}

// networkDelay is how long a message is under way.
func (w *simulation) networkDelay() int64 {
	if w.roll(w.faults.slow) {
		return int64(w.rnd.IntN(3_000_000_000))
	}
	return w.latency()
}

func (w *simulation) latency() int64 { return 200_000 + int64(w.rnd.IntN(4_800_000)) }
