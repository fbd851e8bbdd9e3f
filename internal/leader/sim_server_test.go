package leader

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/sources"
)

// simServer is JetStream with a queue's stream and its journal.
type simServer struct {
	s       *sim
	down    time.Duration // until when
	starts  int
	msgs    []*simMessage
	lastQ   uint64
	recs    []simRecord
	lastJ   uint64
	dead    map[uint64]*jobRecord // dead letters, by sequence
	leading int64                 // the term of the last record that began one
	syncedQ func()                // goes back to what was synced
	syncedJ func()

	schedules []*simSchedule

	source  simSource
	delayed []*simOriginal
	copied  map[*jobRecord]time.Duration // when: the window of ids
	skew    time.Duration                // of its clock

	elsewhere map[uint64]bool // messages that only another replica has; nil: there is one replica

	journalBytes int // its max_bytes; 0: none
	served       int // messages that reads have brought
}

// simMessage is a message of the queue's stream.
type simMessage struct {
	seq  uint64
	at   time.Duration
	when time.Time // by the server's clock
	line string
	gone time.Duration // when it was removed; 0: there
	of   *jobRecord

	origin sources.Origin
}

type simRecord struct {
	seq  uint64
	data []byte
	lead bool
	term int64
}

func newServer(s *sim) *simServer {
	v := &simServer{s: s, dead: map[uint64]*jobRecord{}, copied: map[*jobRecord]time.Duration{}, lastJ: 2}
	v.recs = []simRecord{{seq: 1, data: journal.Reserve()}, {seq: 2, data: journal.Beginning(2)}}
	v.syncQ()
	v.syncJ()
	return v
}

// count is how many messages are stored.
func (v *simServer) count() (n int) {
	for _, m := range v.msgs {
		if m.gone == 0 {
			n++
		}
	}
	return n
}

func (v *simServer) clock() time.Time { return epoch.Add(v.s.now + v.skew) }

func (v *simServer) store(line string) *simMessage {
	return v.storeFor(line, v.s.check.published(line, v.s.drawLock()))
}

// storeFor stores a job, or a copy of a delayed one.
func (v *simServer) storeFor(line string, f *jobRecord) *simMessage {
	v.lastQ++
	m := &simMessage{seq: v.lastQ, at: v.s.now, when: v.clock(), line: line, of: f}
	v.s.check.stored(m)
	v.msgs = append(v.msgs, m)
	for _, a := range v.s.agents { // a hint that can be lost
		if srv := a.serving; srv != nil && a.up(core, in) && v.s.now >= a.island && !v.s.p(v.s.w.loss) {
			a.news = max(a.news, v.s.now+v.s.lat()/8) // in order
			v.s.at(a.news, func() {
				a.run(func() {
					if a.serving == srv {
						known := v.message(m)
						if m.seq%3 != 0 { // else the leader's own agent has published it
							known.Content = nil
						}
						srv.Stored(known)
					}
				})
			})
		}
	}
	return m
}

// full reports whether the store is: messages and records share it. The journal's reserve is as large as three messages.
func (v *simServer) full() bool {
	used := len(v.recs) + 10*v.count()
	if len(v.recs) > 0 && v.recs[0].seq == 1 {
		used += 30
	}
	return v.s.w.room > 0 && used > 10*v.s.w.room
}

func (v *simServer) append(last uint64, data []byte) (uint64, error) {
	if v.s.p(v.s.w.busy) {
		return 0, ErrBusy
	}
	if last != v.lastRecord() {
		return 0, ErrRefused
	}
	if v.full() {
		return 0, ErrNoRoom
	}
	if v.atLimit(len(data)) {
		return 0, ErrAtLimit
	}
	r, err := journal.Decode(data)
	if err != nil {
		v.s.check.fail("unreadable", "%v", err)
		return 0, ErrRefused
	}
	v.s.check.checkEntries(r)
	v.lastJ++
	v.recs = append(v.recs, simRecord{v.lastJ, data, r.Lead, r.Term})
	v.s.log("      J %d %s", v.lastJ, data)
	if v.s.w.afterRecord != nil {
		v.s.w.afterRecord(r.By)
	}
	if r.Lead {
		v.leading = r.Term
		v.s.check.begun()
	} else if r.Term != v.leading {
		v.s.check.fail("two leaders write", "term %d behind %d", r.Term, v.leading)
	}
	if v.s.w.leaf && !r.Seen.At.Equal(v.s.check.times[r.Seen.Seq]) { // it speaks of lost messages, and its mark says so
		return v.lastJ, nil
	}
	if r.Stream != nil && r.Stream.Losses.Lost > 0 && !v.s.w.losesJobs() {
		v.s.check.fail("false alarm", "%+v", r.Stream.Losses)
	}
	for i := range r.Ops {
		last := r.Ops[i].Seq // that it speaks of
		switch op := &r.Ops[i]; op.Kind {
		case journal.Revoke, journal.Release:
			v.s.check.bySeq[op.Seq].revoked = op.Kind == journal.Revoke
			last = 0
		case journal.Done:
			v.s.check.done(op, v.lastJ)
		case journal.Out:
			v.s.check.checkLock(op, r)
			v.s.check.out(op)
		case journal.Back:
			v.s.check.back(op)
		case journal.Charge:
			v.s.check.charged(op)
		case journal.Cut:
			v.s.check.cut(op.Seq)
			last = 0
		case journal.Delay:
			v.s.check.recordDecision(op.Line, op.Delayed)
		case journal.Begin, journal.Clean:
			last = max(last, 1) - 1
		default:
			last = 0
		}
		if last > r.Seen.Seq { // nobody would find out that the server has lost it, and has another one there
			v.s.check.fail("behind what was seen", "%+v, and the record names %d", r.Ops[i], r.Seen.Seq)
		}
	}
	return v.lastJ, nil
}

// lastRecord is the sequence of the last record; 0 when there is none.
func (v *simServer) lastRecord() uint64 {
	if len(v.recs) == 0 {
		return 0
	}
	return v.recs[len(v.recs)-1].seq
}

func (v *simServer) remove(f func(*simMessage) bool) {
	old := v.s.now - 100*ms // replicas that are behind know of them
	v.msgs = slices.DeleteFunc(v.msgs, func(m *simMessage) bool { return m.gone != 0 && m.gone < old && !v.elsewhere[m.seq] })
	for _, m := range v.msgs {
		if m.gone == 0 && f(m) {
			m.gone = v.s.now
			v.s.check.removed(m)
		}
	}
}

func (v *simServer) ends() Ends {
	e := Ends{First: v.lastQ + 1, Last: v.lastQ, Now: v.clock(), Replicas: 1}
	if v.elsewhere != nil {
		e.Replicas = 3
	}
	for _, m := range v.msgs {
		if m.gone == 0 {
			e.First = min(e.First, m.seq)
			e.Messages++
			e.LastAt = m.when
		}
	}
	return e
}

// read reads messages. A replica that is behind shows what was removed, and does not know what is new.
func (v *simServer) read(r queue.Read) (list []*queue.Message, complete bool) {
	t := v.s.now
	if v.s.w.stale && !r.Sure && v.s.p(0.3) {
		t -= v.s.between(0, 60*ms)
	}
	complete = true
	for _, m := range v.msgs {
		if m.seq < r.From || r.Filter == "" && m.seq != r.From || !journal.Covers(r.Filter, m.line) && !config.SubjectsMeet(r.Filter, m.line) {
			continue
		}
		switch {
		case m.at > t: // whoever knows for sure is asked whether there is more
			complete = complete && m.gone != 0
		case m.gone != 0 && m.gone <= t:
		case len(list) == r.Max:
			return list, false
		default:
			v.served++
			list = append(list, v.message(m))
		}
	}
	return list, complete && len(list) < r.Max
}

func (v *simServer) message(m *simMessage) *queue.Message {
	f := m.of
	read := &queue.Message{
		Seq: m.seq, Stored: m.when, Line: m.line, Plan: v.s.w.named(m.line), Size: 1, Content: f, Kind: simKind(f),
		ID: f.name, Delayed: f.handle, Expires: timeOf(f.expires), Replaces: f.replaces, Source: m.origin, Lock: f.lock, LockLimit: f.limit,
	}
	if f.original != nil {
		read.Published = f.original.job.Published
	}
	return read
}

// syncs has the server write to its disk now and then, one stream after the other.
func (s *sim) syncs() {
	if s.now >= s.srv.down {
		if s.p(0.5) {
			s.srv.syncQ()
		} else {
			s.srv.syncJ()
		}
	}
	s.at(s.now+s.between(500*ms, 2*sec), s.syncs)
}

func (v *simServer) syncQ() {
	var c []*simMessage
	for _, m := range v.msgs {
		if m.gone == 0 {
			x := *m
			c = append(c, &x)
		}
	}
	last := v.lastQ
	v.syncedQ = func() {
		for _, f := range v.s.check.all {
			f.off = f.off || f.seq > last
		}
		v.msgs, v.lastQ = c, last
	}
}

func (v *simServer) syncJ() {
	c, last := slices.Clone(v.recs), v.lastJ
	v.syncedJ = func() {
		first := uint64(0) // what was trimmed stays so: files are gone at once
		if len(v.recs) > 0 {
			first = v.recs[0].seq
		}
		v.recs, v.lastJ = nil, last
		for _, r := range c {
			if r.seq < first {
				continue
			}
			if v.recs = append(v.recs, r); r.lead {
				v.leading = r.term
			}
		}
	}
}
