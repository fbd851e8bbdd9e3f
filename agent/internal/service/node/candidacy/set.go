package candidacy

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/agent/group"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/leases"
)

const (
	// leasePrefix begins the keys of leases in the coordination bucket; the queue's name follows.
	leasePrefix = "lease."
	// retireAfter is how long a lease is kept after its queue has stopped needing one. An agent that still has the old definition would
	// otherwise take the lease, and receive the jobs that this agent's apps are running.
	retireAfter = 2 * time.Second
	// releaseTimeout is how long a retired candidate may take to release its lease.
	releaseTimeout = time.Second
)

// Options connect a [Set] to its agent.
type Options struct {
	Agent  string // the agent's id
	Bucket *bucket.Bucket
	Group  *group.Group
	Logger hclog.Logger
	// TTL returns the lifetime of a lease for a new candidate. A reload can change it.
	TTL func() time.Duration
	// Capsule returns the agent's capsule with this name.
	Capsule func(name string) *capsule.Capsule
	// Revoke takes back the deliveries whose tenure has ended, and returns how many there were.
	Revoke func() int
}

// Set holds an agent's candidates: one for each capsule and each of its queues that has a single active consumer. It is safe for
// several goroutines.
type Set struct {
	o Options

	mu         sync.Mutex
	candidates map[capsuleQueue]*Candidate
	wanted     map[capsuleQueue]bool // what each capsule said last; it also applies to a candidate that is created later
	stopping   chan struct{}         // closed by Stop
	retiring   sync.WaitGroup        // the candidates whose queues no longer need a lease
}

type capsuleQueue struct{ capsule, queue string }

// NewSet returns an empty set that follows the leases in the bucket.
func NewSet(o Options) *Set {
	s := &Set{o: o, candidates: map[capsuleQueue]*Candidate{}, wanted: map[capsuleQueue]bool{}, stopping: make(chan struct{})}
	o.Bucket.Subscribe(leasePrefix, func(e bucket.Entry) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for key, candidate := range s.candidates { // order does not matter
			if e.Key == leasePrefix+key.queue {
				candidate.runner.Watched(e)
			}
		}
	})
	return s
}

// candidateID names a capsule among all candidates.
func candidateID(agent, capsule string) string { return agent + "/" + capsule }

// Define makes a capsule a candidate for a queue's lease if the queue has one, and ends that otherwise. It must be called before
// the capsule gets the definition.
func (s *Set) Define(def config.Queue, cc config.Capsule) {
	key := capsuleQueue{cc.Name, def.Name}
	s.mu.Lock()
	defer s.mu.Unlock()
	have := s.candidates[key]
	switch {
	case def.SingleActiveConsumer == (have != nil):
	case have != nil:
		s.retireLocked(key, retireAfter)
	default:
		s.candidates[key] = s.newCandidate(cc, def.Name)
		s.tellPeersLocked(key)
		if s.wanted[key] {
			s.candidates[key].runner.Tell((*leases.Machine).Want)
		}
	}
}

// Forget ends the candidates of a capsule that has stopped.
func (s *Set) Forget(capsule string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.wanted, func(key capsuleQueue, _ bool) bool { return key.capsule == capsule })
	for key := range s.candidates { // order does not matter: the entries are independent
		if key.capsule == capsule {
			s.retireLocked(key, 0)
		}
	}
}

// retireLocked ends a candidate, which releases its lease after a time.
func (s *Set) retireLocked(key capsuleQueue, after time.Duration) {
	candidate := s.candidates[key]
	delete(s.candidates, key)
	candidate.retire()
	s.retiring.Go(func() {
		select {
		case <-time.After(after):
		case <-s.stopping:
		}
		ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
		defer cancel()
		_ = candidate.runner.Stop(ctx) // a lease that is not released expires
	})
}

func (s *Set) newCandidate(cc config.Capsule, queue string) *Candidate {
	candidate := &Candidate{
		revoke: s.o.Revoke, queue: queue, capsule: s.o.Capsule(cc.Name), priority: cc.ConsumerPriority, log: s.o.Logger.With("queue", queue, "capsule", cc.Name),
	}
	candidate.runner = leases.Run(s.o.Bucket, leasePrefix+queue, leases.Config{
		ID: candidateID(s.o.Agent, cc.Name), Boot: rand.Text(), TTL: s.o.TTL(),
	}, candidate.handle)
	return candidate
}

// Find returns the candidate of a capsule for a queue, or nil.
func (s *Set) Find(capsule, queue string) *Candidate {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.candidates[capsuleQueue{capsule, queue}]
}

// Want sets whether a capsule wants a queue's lease.
func (s *Set) Want(capsule, queue string, want bool) {
	key := capsuleQueue{capsule, queue}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted[key] = want
	switch candidate := s.candidates[key]; {
	case candidate == nil: // the queue needs no lease any more, or not yet
	case want:
		candidate.runner.Tell((*leases.Machine).Want)
	default:
		candidate.runner.Tell((*leases.Machine).Unwant)
	}
}

// PeersChanged tells all candidates which others there are.
func (s *Set) PeersChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.candidates { // order does not matter
		s.tellPeersLocked(key)
	}
}

// tellPeersLocked tells one candidate which other capsules serve its queue with an app.
func (s *Set) tellPeersLocked(key capsuleQueue) {
	candidate := s.candidates[key]
	rivals, behind := s.o.Group.Rivals(key.queue, key.capsule)
	candidate.capsule.SetBehind(key.queue, behind)
	var others []leases.Peer
	for _, p := range rivals {
		others = append(others, leases.Peer{ID: candidateID(p.Agent, p.Name), Priority: p.ConsumerPriority})
	}
	candidate.runner.Tell(func(m *leases.Machine, now time.Time) { m.Peers(now, candidate.priority, others) })
}

// Stop releases all leases. Call it only when no job is being delivered or running, and definitions no longer change.
func (s *Set) Stop(ctx context.Context) error {
	close(s.stopping)
	for _, candidate := range s.candidates { // all at the same time
		candidate.runner.Tell((*leases.Machine).Unwant)
	}
	s.retiring.Wait()
	var errs []error
	for _, candidate := range s.candidates {
		errs = append(errs, candidate.runner.Stop(ctx))
	}
	return errors.Join(errs...)
}
