package node

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/nats/bucket"
	"github.com/fairlead/fairlead/internal/records/group"
	"github.com/fairlead/fairlead/leases"
)

// This file lets an agent's capsules compete for the leases of queues that have a single active consumer.
// Package leases decides who holds a lease, and this file passes each decision on to the capsule. A lease epoch
// ([broker.Tenure]) is one uninterrupted period in which a capsule holds the lease.
//
// It guarantees this:
//
//   - When a lease epoch ends, the capsule stops taking jobs before the epoch's deliveries are revoked, so it receives
//     no job in between.
//   - A candidate that is created after its capsule asked for the lease also asks for it.
//
// Its limits:
//
//   - A lease that cannot be released stays in the bucket, and other candidates wait until it expires.

const (
	// leasePrefix, followed by a queue's name, is the key of that queue's lease in the coordination bucket.
	leasePrefix = "lease."
	// retireAfter is how long a lease is kept after its queue has stopped needing one. An agent that still has the old definition would
	// otherwise take the lease, and receive the jobs that this agent's apps are running.
	retireAfter = 2 * time.Second
	// releaseTimeout is how long a retired candidate may take to release its lease.
	releaseTimeout = time.Second
)

// candidacyOptions connect a [Candidacies] to its agent.
type candidacyOptions struct {
	Agent  string // the agent's id
	Bucket *bucket.Bucket
	Group  *group.Group
	Logger hclog.Logger
	// TTL returns the lease lifetime to use for a new candidate. A reload can change the result.
	TTL func() time.Duration
	// Capsule returns the agent's capsule with this name.
	Capsule func(name string) *capsule.Capsule
	// Revoke revokes the deliveries whose lease has ended, and returns their number.
	Revoke func() int
}

// Candidacies holds all of an agent's candidates for consumer leases. A consumer lease is the exclusive right to consume a
// queue that has a single active consumer. Each capsule (a named list of queues) has one candidate for each such queue.
// A Candidacies is safe for concurrent use.
type Candidacies struct {
	o candidacyOptions

	mu         sync.Mutex
	candidates map[leaseKey]*Candidate
	// wanted holds the last value passed to Want. It also applies to a candidate that is created later.
	wanted   map[leaseKey]bool
	stopping chan struct{}  // closed by Stop
	retiring sync.WaitGroup // retired candidates that have yet to release their leases
}

type leaseKey struct{ capsule, queue string }

// newCandidacies returns an empty Candidacies that watches the lease records in the coordination bucket.
func newCandidacies(o candidacyOptions) *Candidacies {
	s := &Candidacies{o: o, candidates: map[leaseKey]*Candidate{}, wanted: map[leaseKey]bool{}, stopping: make(chan struct{})}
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

// candidateID returns an id for a capsule's candidate that is unique across all agents.
func candidateID(agent, capsule string) string { return agent + "/" + capsule }

// Define applies a queue's definition to the capsule cc. If the queue has a single active consumer, Define makes the
// capsule compete for that role by creating a candidate. Otherwise it removes any existing candidate. Call it before
// the capsule receives the definition.
func (s *Candidacies) Define(def config.Queue, cc config.Capsule) {
	key := leaseKey{cc.Name, def.Name}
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

// Forget retires all candidates of a stopped capsule, which releases their leases.
func (s *Candidacies) Forget(capsule string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.wanted, func(key leaseKey, _ bool) bool { return key.capsule == capsule })
	for key := range s.candidates { // order does not matter: the entries are independent
		if key.capsule == capsule {
			s.retireLocked(key, 0)
		}
	}
}

// retireLocked removes a candidate from the set at once, and releases its lease in the background after the given
// delay.
func (s *Candidacies) retireLocked(key leaseKey, after time.Duration) {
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

func (s *Candidacies) newCandidate(cc config.Capsule, queue string) *Candidate {
	candidate := &Candidate{
		revoke: s.o.Revoke, queue: queue, capsule: s.o.Capsule(cc.Name), priority: cc.ConsumerPriority, log: s.o.Logger.With("queue", queue, "capsule", cc.Name),
	}
	candidate.runner = leases.Run(s.o.Bucket, leasePrefix+queue, leases.Config{
		ID: candidateID(s.o.Agent, cc.Name), Boot: rand.Text(), TTL: s.o.TTL(), Reserved: capsule.ReservedFences,
	}, candidate.handle)
	return candidate
}

// Find returns the candidate of a capsule for a queue, or nil.
func (s *Candidacies) Find(capsule, queue string) *Candidate {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.candidates[leaseKey{capsule, queue}]
}

// Want records whether a capsule wants to be a queue's single active consumer. It passes this on to the capsule's
// candidate for that queue, if there is one.
func (s *Candidacies) Want(capsule, queue string, want bool) {
	key := leaseKey{capsule, queue}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted[key] = want
	switch candidate := s.candidates[key]; {
	case candidate == nil: // the queue currently needs no lease
	case want:
		candidate.runner.Tell((*leases.Machine).Want)
	default:
		candidate.runner.Tell((*leases.Machine).Unwant)
	}
}

// Abandon stops all candidates without releasing their leases. Stop must still be called.
func (s *Candidacies) Abandon() {
	s.mu.Lock()
	candidates := slices.Collect(maps.Values(s.candidates))
	s.mu.Unlock()
	for _, candidate := range candidates { // order does not matter: the candidates are independent
		candidate.runner.Abandon()
	}
}

// PeersChanged gives every candidate the current list of its competitors. Call it when the group changes.
func (s *Candidacies) PeersChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.candidates { // order does not matter
		s.tellPeersLocked(key)
	}
}

// tellPeersLocked gives one candidate the list of its competitors: the other capsules that serve its queue and have an
// app. One that is offering the lease ranks last, so the lease returns to it only if the jobs fail here too.
func (s *Candidacies) tellPeersLocked(key leaseKey) {
	candidate := s.candidates[key]
	rivals, behind := s.o.Group.Rivals(key.queue, key.capsule)
	candidate.capsule.SetBehind(key.queue, behind)
	var others []leases.Peer
	for _, p := range rivals {
		peer := leases.Peer{ID: candidateID(p.Agent, p.Name), Priority: p.ConsumerPriority}
		if slices.Contains(p.Offers, key.queue) {
			peer.Priority = math.MinInt
		}
		others = append(others, peer)
	}
	candidate.runner.Tell(func(m *leases.Machine, now time.Time) { m.Peers(now, candidate.priority, others) })
}

// Stop releases all leases. Call it only when no job is being delivered or running, and definitions no longer change.
func (s *Candidacies) Stop(ctx context.Context) error {
	close(s.stopping)
	for _, candidate := range s.candidates { // start all releases first, so that they run in parallel
		candidate.runner.Tell((*leases.Machine).Unwant)
	}
	s.retiring.Wait()
	var errs []error
	for _, candidate := range s.candidates {
		errs = append(errs, candidate.runner.Stop(ctx))
	}
	return errors.Join(errs...)
}
