package groupcommit

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// A server is a stream as nats-server keeps it, in simulated time. It does one thing after the other, in the order of arrival.
type server struct {
	now    time.Time
	free   time.Time // when it has done all that has arrived
	events []event
	random *rand.Rand

	sync       time.Duration
	oneSubject bool
	most       int     // messages that the stream takes; 0: any number
	room       int     // messages that the store takes; 0: any number
	silence    float64 // the chance that a group is lost, and that its answer is
	frozen     bool
	refusal    error         // of every single write
	perByte    time.Duration // that the link needs for a group
	distance   time.Duration // is added to the wait for each answer

	syncsDirectories bool

	stored   []storedMessage
	seqOf    map[string]uint64
	synced   int                    // how many are on the disk
	staged   map[string][]*nats.Msg // the rests of broken groups, which a restart would add
	broken   int
	syncs    int
	groups   [][]*nats.Msg
	slowest  time.Duration // that an answer took
	measures int

	open      map[string]*nats.Msg // the first message of each open group
	openings  int
	overLimit int // the groups that were refused because too many were open
}

type storedMessage struct {
	id string
	at time.Time
}

type event struct {
	at time.Time
	f  func()
}

const (
	trip    = 100 * time.Microsecond
	perItem = 10 * time.Microsecond
	// Before the fsync of its commit, a group costs stagingSyncs fsyncs, and stagingWrites writes with O_SYNC.
	stagingSyncs  = 4
	stagingWrites = 2
	// storeSyncs of those six make the group's store.
	storeSyncs = 4
)

var errNoRoom = &wire.RefusedError{Code: 10023}

func newServer(seed uint64, sync time.Duration) *server {
	return &server{
		now: time.Unix(1e9, 0), random: rand.New(rand.NewPCG(seed, 0)), sync: sync,
		seqOf: map[string]uint64{}, staged: map[string][]*nats.Msg{}, open: map[string]*nats.Msg{},
	}
}

func idOf(m *nats.Msg) string { return m.Header.Get("Nats-Msg-Id") }

func (s *server) Now() time.Time                  { return s.now }
func (s *server) After(d time.Duration, f func()) { s.at(s.now.Add(d), f) }
func (s *server) FitsGroup(m *nats.Msg) bool      { return len(m.Data) < 100<<10 }

func (s *server) at(t time.Time, f func()) {
	i, _ := slices.BinarySearchFunc(s.events, t, func(e event, t time.Time) int {
		if e.at.After(t) {
			return 1
		}
		return -1
	})
	s.events = slices.Insert(s.events, i, event{t, f})
}

func (s *server) run() {
	for len(s.events) > 0 {
		e := s.events[0]
		s.events, s.now = s.events[1:], e.at
		e.f()
	}
}

// work keeps the server busy for a while.
func (s *server) work(d time.Duration) {
	if s.free.Before(s.now) {
		s.free = s.now
	}
	s.free = s.free.Add(d)
}

func (s *server) answer(f func()) {
	s.slowest = max(s.slowest, s.free.Sub(s.now))
	s.at(s.free.Add(trip+s.distance), f)
}

func (s *server) flush() {
	s.work(s.sync)
	s.syncs++
	s.synced = len(s.stored)
}

func (s *server) add(m *nats.Msg) uint64 {
	s.stored = append(s.stored, storedMessage{idOf(m), s.free})
	s.seqOf[idOf(m)] = uint64(len(s.stored))
	return uint64(len(s.stored))
}

func (s *server) full() bool { return s.room > 0 && len(s.stored) >= s.room }

func (s *server) Store(m *nats.Msg, _ time.Duration, done func(wire.PubAck, error)) {
	if s.frozen {
		s.After(3*wire.AnswerWait, func() { done(wire.PubAck{}, wire.ErrOutcomeUnknown) })
		return
	}
	s.work(perItem)
	var ack wire.PubAck
	var err error
	switch seq, have := s.seqOf[idOf(m)]; {
	case s.refusal != nil:
		err = s.refusal
	case have:
		ack = wire.PubAck{Sequence: seq, Duplicate: true}
	case s.full():
		err = errNoRoom
	case s.most > 0 && len(s.stored) >= s.most:
		err = &wire.FullError{Reason: wire.FullMessages}
	default:
		ack.Sequence = s.add(m)
		s.flush()
	}
	switch wait := s.free.Sub(s.now); {
	case wait > 3*wire.AnswerWait: // all tries have timed out
		s.After(3*wire.AnswerWait, func() { done(wire.PubAck{}, wire.ErrOutcomeUnknown) })
		return
	case wait > wire.AnswerWait && err == nil: // a later try is answered
		ack.Duplicate, ack.Repeated = true, true
	}
	s.answer(func() { done(ack, err) })
}

// makeStore does the work for the first message of a group.
func (s *server) makeStore() error {
	if len(s.open) >= maxOpenGroups {
		s.overLimit++
		return &wire.RefusedError{Code: 10210}
	}
	s.work(storeSyncs * s.sync)
	if s.syncsDirectories {
		s.work(directorySyncs * s.sync)
		s.syncs += directorySyncs
	}
	return nil
}

func (s *server) OpenGroup(id string, first *nats.Msg, done func(error)) {
	silent := func() { s.After(wire.AnswerWait, func() { done(wire.ErrOutcomeUnknown) }) }
	if s.frozen || s.silence < 1 && s.random.Float64() < s.silence { // with 1, it is always the commit that is lost
		silent()
		return
	}
	var err error = errNoRoom
	if !s.full() {
		err = s.makeStore()
	}
	if err == nil {
		s.open[id] = first
		s.openings++
	}
	if s.free.Sub(s.now) > wire.AnswerWait {
		silent()
		return
	}
	s.answer(func() { done(err) })
}

func (s *server) CloseGroup(id string, list []*nats.Msg, done func(uint64, error)) {
	first, ok := s.open[id]
	if !ok {
		s.answer(func() { done(0, &wire.RefusedError{Code: 10176}) })
		return
	}
	delete(s.open, id)
	s.commit(id, append([]*nats.Msg{first}, list[1:]...), done)
}

func (s *server) WriteGroup(id string, list []*nats.Msg, done func(uint64, error)) {
	if err := s.makeStore(); err != nil {
		s.answer(func() { done(0, err) })
		return
	}
	s.commit(id, list, done)
}

func (s *server) commit(id string, list []*nats.Msg, done func(uint64, error)) {
	s.groups = append(s.groups, list)
	silent := func() { s.After(wire.AnswerWait, func() { done(0, wire.ErrOutcomeUnknown) }) }
	if s.frozen || s.random.Float64() < s.silence {
		silent()
		return
	}
	s.work(groupCost + (stagingSyncs+stagingWrites-storeSyncs)*s.sync + time.Duration(len(list))*perItem)
	for _, m := range list {
		s.work(time.Duration(wire.Size(m)) * s.perByte)
	}
	s.syncs += stagingSyncs
	if err := s.refuses(list); err != nil {
		s.answer(func() { done(0, err) })
		return
	}
	for i, m := range list {
		if s.full() {
			s.staged[id], s.broken = list[i:], s.broken+1
			if s.random.IntN(2) == 0 { // work makes room
				s.After(time.Duration(s.random.Int64N(int64(wire.AnswerWait+10*trip))), func() { s.room += 5000 })
			} else if s.random.IntN(2) == 0 { // just after the first try to abandon it
				s.After(wire.AnswerWait+trip, func() { s.room += 5000 })
			}
			silent()
			return
		}
		s.add(m)
	}
	s.flush()
	if last := uint64(len(s.stored)); s.random.Float64() >= s.silence && s.free.Sub(s.now) <= wire.AnswerWait {
		s.answer(func() { done(last, nil) })
	} else {
		silent()
	}
}

func (s *server) refuses(list []*nats.Msg) error {
	seen := map[string]bool{}
	for _, m := range list {
		if seen[idOf(m)] || s.seqOf[idOf(m)] > 0 {
			return wire.ErrDuplicateInGroup
		}
		seen[idOf(m)] = true
	}
	switch {
	case s.full():
		return errNoRoom
	case s.most > 0 && len(s.stored)+len(list) > s.most:
		return &wire.FullError{Reason: wire.FullMessages}
	}
	return nil
}

func (s *server) Measure(seqs []uint64, size int, done func(Disk, error)) {
	s.measures++
	var times []time.Time
	for _, seq := range seqs {
		times = append(times, s.stored[seq-1].at)
	}
	disk := Disk{Sync: EstimateSyncTime(times, size), OneSubject: s.oneSubject, SyncsDirectories: s.syncsDirectories}
	s.After(2*trip, func() { done(disk, nil) })
}

func (s *server) AbandonGroup(id, _ string, done func(error)) {
	switch {
	case s.frozen:
		s.After(wire.AnswerWait, func() { done(wire.ErrOutcomeUnknown) })
	case s.full():
		s.After(trip, func() { done(errNoRoom) })
	default:
		delete(s.staged, id)
		delete(s.open, id)
		s.After(trip, func() { done(nil) })
	}
}

// stages reports whether a restart would add a message with an id.
func (s *server) stages(id string) bool {
	for _, rest := range s.staged {
		if slices.ContainsFunc(rest, func(m *nats.Msg) bool { return idOf(m) == id }) {
			return true
		}
	}
	return false
}
