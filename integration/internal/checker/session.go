package checker

import (
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A session plays one script, as the publisher, the worker and the operator of its queue.
type session struct {
	*run
	script
	waiters     sync.WaitGroup // long waits, which outlive their step
	scriptStart moment         // when the script began
	drillCount  int            // messages of the drills, which make one call at a time

	mu         sync.Mutex
	history    history
	held       []*delivery // that no action has begun to settle for good
	paused     []selector
	outputs    int
	retried    bool // a dead letter may have come back
	lastDue    moment
	replacedAt map[string]time.Time // by tenant and id
	findings   []finding            // of the ending; the rules add theirs
}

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

// record adds a call to the history, together with what add makes of it.
func (s *session) record(c *call, add func(*history)) {
	s.locked(func() {
		s.history.calls = append(s.history.calls, c)
		add(&s.history)
	})
}

// byAge picks from a list that is oldest first. An age beyond the list wraps around.
func byAge[T any](list []*T, age int) *T {
	if len(list) == 0 {
		return nil
	}
	return list[len(list)-1-age%len(list)]
}

// claimDelivery picks a delivery to settle, or nil. Unless it is only extended, no other action gets it.
func (s *session) claimDelivery(age int, in intent) (d *delivery) {
	s.locked(func() {
		if d = byAge(s.held, age); in.result != api.Extend {
			s.held = slices.DeleteFunc(s.held, func(other *delivery) bool { return other == d })
		}
	})
	return d
}

// pickSettled picks a delivery that was settled in a wanted way, or nil.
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

// A naming is a way to select a job.
type selectorKind int

const (
	byName selectorKind = iota // its sequence, or its handle if it was delayed
	byID
	byIDInAllKeys
	byKey
)

// pickTarget selects an accepted job. One without an id is named instead.
func (s *session) pickTarget(age int, by selectorKind) (selector, bool) {
	var p *publish
	s.locked(func() {
		p = byAge(filter(s.history.publishes, func(p *publish) bool { return p.outcome == confirmed && !p.duplicate }), age)
	})
	switch {
	case p == nil:
		return selector{}, false
	case by == byKey || p.event && p.id == "": // the answer to an event does not name its job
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
