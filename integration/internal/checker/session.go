package checker

import (
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A session executes one script. It acts as the publisher, the worker and the operator of the script's queue.
type session struct {
	*run
	script
	waiters     sync.WaitGroup // long-running lookups, which outlive their step
	scriptStart moment         // when the script began
	drillCount  int            // messages created by drills; unguarded, as drills run sequentially

	mu         sync.Mutex
	history    history
	held       []*delivery // deliveries that no action has begun to settle, except to extend
	paused     []selector
	outputs    int
	rerun      []uint64 // the jobs that an action has tried to run again
	pausing    bool     // an action is pausing a schedule
	retried    bool     // a dead letter might have been requeued
	lastDue    moment
	replacedAt map[string]time.Time // the time of the last replacement, by tenant and id
	findings   []finding            // violations found during the run, and not by the rules
}

// play runs the script's steps in order. The actions of each step run concurrently.
func (s *session) play() {
	s.scriptStart = s.now()
	for _, next := range s.steps {
		waitTime := next.pause + max(s.scriptStart+next.at-s.now(), 0)
		if next.atDue {
			s.locked(func() { waitTime += max(s.lastDue-s.now(), 0) })
		}
		time.Sleep(waitTime)
		var inProgress sync.WaitGroup
		for _, m := range next.actions {
			inProgress.Go(func() {
				time.Sleep(m.after)
				m.run(s)
			})
		}
		inProgress.Wait()
	}
}

func (s *session) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// record adds a call to the history. It runs the add callback under the same lock, so that the caller can store the
// call's details.
func (s *session) record(c *call, add func(*history)) {
	s.locked(func() {
		s.history.calls = append(s.history.calls, c)
		add(&s.history)
	})
}

// byAge returns the element with the given age from a list that is sorted oldest first. Age 0 is the newest element,
// and an age beyond the list wraps around. It returns nil for an empty list.
func byAge[T any](list []*T, age int) *T {
	if len(list) == 0 {
		return nil
	}
	return list[len(list)-1-age%len(list)]
}

// claimDelivery picks a held delivery by age for the caller to settle, or returns nil if the app holds none. No other
// action can pick the same delivery afterwards, unless the intent only extends the lease.
func (s *session) claimDelivery(age int, in intent) (d *delivery) {
	s.locked(func() {
		if d = byAge(s.held, age); in.result != api.Extend {
			s.held = slices.DeleteFunc(s.held, func(other *delivery) bool { return other == d })
		}
	})
	return d
}

// pickSettled picks a delivery by age from those with a settlement that satisfies the wanted predicate. It returns nil
// if there is none.
func (s *session) pickSettled(age int, wanted func(*delivery, api.Result) bool) *delivery {
	var found []*delivery
	s.locked(func() {
		for _, p := range s.history.pulls {
			for _, d := range p.deliveries {
				if slices.ContainsFunc(d.settlements, func(st *settlement) bool { return wanted(d, st.result) }) {
					found = append(found, d)
				}
			}
		}
	})
	return byAge(found, age)
}

// A selectorKind says which attributes a request uses to select a job.
type selectorKind int

const (
	byName selectorKind = iota // by sequence, or by handle if the job was delayed
	byID
	byIDInAllKeys
	byKey
)

// pickTarget picks an accepted publish by age, and returns a selector of the requested kind for its job. For a job
// without an id, it uses the sequence or the handle in place of the id. It returns false if no publish has been
// accepted.
func (s *session) pickTarget(age int, by selectorKind) (selector, bool) {
	var p *publish
	s.locked(func() {
		p = byAge(filter(s.history.publishes, func(p *publish) bool { return p.outcome == confirmed && !p.duplicate }), age)
	})
	switch {
	case p == nil:
		return selector{}, false
	case by == byKey || p.event && p.id == "": // the response to an event does not identify its job
		return selector{key: &p.key}, true
	case by == byName && !p.event || p.id == "":
		return selector{seq: p.seq, handle: p.handle}, true
	case by == byID:
		return selector{key: &p.key, id: p.id}, true
	default:
		return selector{id: p.id}, true
	}
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
