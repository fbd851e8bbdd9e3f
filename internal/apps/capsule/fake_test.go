package capsule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/leader/inflight"
)

const poll = 250 * time.Millisecond

// rig is a capsule whose queues' leaders are played by seats.
type rig struct {
	*Capsule
	t     *testing.T
	seats map[string]*fakeSeat

	mu     sync.Mutex
	asks   []string // "queue credit", in order
	unused []uint64
	wants  map[string]bool
	idle   map[string]int
	demand bool
	failed bool
}

// fakeSeat plays a queue's leader.
type fakeSeat struct {
	r       *rig
	name    string
	waiting []uint64     // guarded by the rig's lock, as is what follows
	state   leader.State // of an answer without messages; "" is dry
	tight   bool
	takes   time.Duration
	fences  []uint64
	after   func() // what happens once while an answer is under way

	isolation map[uint64]journal.Isolation
	table     inflight.Table
	out       []uint64 // in the order in which they were taken
}

// take hands out what a leader would: an isolated job only to who accepts it, and by itself.
func (s *fakeSeat) take(t leader.Take) (taken []queue.Taken, state leader.State) {
	for _, seq := range slices.Clone(s.waiting) {
		i := s.isolation[seq]
		if !t.Accepts.Allows(i) {
			continue
		}
		if len(taken) == t.Max || len(taken) > 0 && (i != journal.Shared || taken[0].Isolation != journal.Shared) {
			return taken, ""
		}
		taken = append(taken, queue.Taken{Message: &queue.Message{Seq: seq}, Isolation: i})
		s.waiting = slices.DeleteFunc(s.waiting, func(other uint64) bool { return other == seq })
		s.out = append(s.out, seq)
	}
	return taken, leader.Dry
}

// ack settles these jobs.
func (r *rig) ack(list ...*broker.Message) {
	for _, m := range list {
		r.set(m.Queue, func(s *fakeSeat) { s.table.Settled(m.Seq, journal.Delivery{}) })
		r.Capsule.Released(m.Queue, 1, queue.Ack)
	}
}

// Released settles the n oldest jobs that apps have of a queue.
func (r *rig) Released(name string, n int, how queue.Result) {
	r.set(name, func(s *fakeSeat) {
		s.out = slices.DeleteFunc(s.out, func(seq uint64) bool { return slices.Contains(r.unused, seq) })
		for _, seq := range s.out[:n] {
			s.table.Settled(seq, journal.Delivery{})
		}
		s.out = s.out[n:]
	})
	r.Capsule.Released(name, n, how)
}

func (s *fakeSeat) Take(t leader.Take, done func(leader.TakeResult)) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.r.asks = append(s.r.asks, fmt.Sprint(s.name, " ", t.Max))
	s.fences = append(s.fences, t.Fence)
	takes := s.takes
	go func() {
		time.Sleep(takes)
		s.r.mu.Lock()
		result := leader.TakeResult{State: s.state, Tight: s.tight}
		if s.state == "" {
			result.Taken, result.State = s.take(t)
			result.Jobs = s.table.Add(journal.Delivery{}, result.Taken)
		}
		after := s.after
		s.after = nil
		s.r.mu.Unlock()
		if after != nil {
			after()
		}
		done(result)
	}()
}

// runWithRig runs a test in a bubble, with a capsule of these queues. Those whose name begins with "single" have a single active consumer.
func runWithRig(t *testing.T, concurrency int, queues []string, test func(r *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, seats: map[string]*fakeSeat{}, wants: map[string]bool{}, idle: map[string]int{}}
		note := func(change func()) {
			r.mu.Lock()
			defer r.mu.Unlock()
			change()
		}
		seats := map[string]Seat{}
		for _, name := range queues {
			r.seats[name] = &fakeSeat{r: r, name: name}
			seats[name] = r.seats[name]
		}
		r.Capsule = New(Options{
			Name: "work", Queues: queues, Concurrency: concurrency, PollInterval: poll, Seats: seats,
			Message: func(queue string, r *leader.TakeResult, i int, t *broker.Tenure) *broker.Message {
				return &broker.Message{Queue: queue, Seq: r.Taken[i].Seq, Tenure: t}
			},
			Unused:  func(m *broker.Message) { note(func() { r.unused = append(r.unused, m.Seq) }) },
			Demand:  func(on bool) { note(func() { r.demand = on }) },
			Failing: func(on bool) { note(func() { r.failed = on }) },
			Want:    func(queue string, want bool) { note(func() { r.wants[queue] = want }) },
			Idle:    func(queue string) { note(func() { r.idle[queue]++ }) },
			Taken:   func(string, int) {},
		})
		defer time.Sleep(time.Minute) // for what is still being asked
		defer r.Stop()
		for _, name := range queues {
			r.Define(config.Queue{Name: name, SingleActiveConsumer: len(name) > 5 && name[:6] == "single"})
		}
		test(r)
	})
}

// set changes what a queue's leader says.
func (r *rig) set(name string, change func(*fakeSeat)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.seats[name])
}

// returned lists what nobody wanted.
func (r *rig) returned() []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(slices.Values(r.unused))
}

// demanded reports whether the capsule has said that apps want messages.
func (r *rig) demanded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.demand
}

// reportedAsFailing reports whether the capsule has said that its app dies again and again.
func (r *rig) reportedAsFailing() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}

// idleCount counts how often the capsule said that a queue is idle.
func (r *rig) idleCount(queue string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.idle[queue]
}

// publish adds messages, and has the leader call.
func (r *rig) publish(name string, seqs ...uint64) {
	r.set(name, func(s *fakeSeat) { s.waiting = append(s.waiting, seqs...) })
	r.Work(name)
}

// asked returns which queues were asked since the last call, with the credit.
func (r *rig) asked() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	asks := r.asks
	r.asks = nil
	return asks
}

func (r *rig) wantAsked(what string, want ...string) {
	r.t.Helper()
	if got := r.asked(); !slices.Equal(got, want) {
		r.t.Errorf("%s: asked %q, want %q", what, got, want)
	}
}

// pull pulls and returns what came, by queue and sequence.
func (r *rig) pull(most int, wait time.Duration) []*broker.Message {
	r.t.Helper()
	got, err := r.Pull(context.Background(), Request{Max: most, Wait: wait})
	if err != nil {
		r.t.Errorf("pull: %v", err)
	}
	return got
}

// wantNoAnswer pulls without waiting, when that cannot tell whether there is something.
func (r *rig) wantNoAnswer(what string) {
	r.t.Helper()
	if got, err := r.Pull(context.Background(), Request{Max: 1}); len(got) > 0 || !errors.Is(err, errNoAnswer) {
		r.t.Errorf("%s: got %q, %v", what, names(got), err)
	}
}

func names(list []*broker.Message) string {
	s := ""
	for _, m := range list {
		s += fmt.Sprint(m.Queue, m.Seq, " ")
	}
	return s
}

func (r *rig) want(what string, got []*broker.Message, want string) {
	r.t.Helper()
	if names(got) != want {
		r.t.Errorf("%s: got %q, want %q", what, names(got), want)
	}
}

// tenure returns one that lasts for ever.
func tenure(fence uint64) *broker.Tenure {
	return broker.NewTenure(fence, func() (uint64, time.Time) { return fence, time.Now().Add(time.Hour) })
}
