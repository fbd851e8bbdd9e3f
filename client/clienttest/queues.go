package clienttest

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// defaultMaxAttempts is the default of a real queue's retry.max_attempts.
const defaultMaxAttempts = 5

// queue holds the jobs and settings of one queue. The agent's mutex guards them.
type queue struct {
	agent    *Agent
	declared string // the name from Agent.Queues; "" for the first queue, which Agent.Queue names

	messages       []*Message
	served         map[string]float64
	ids            map[string]uint64 // the sequence of the latest job, by tenant and ID
	delayed        []api.Delayed
	delayedContent map[string]api.Content // the payloads of delayed jobs, by handle
	endedDelayed   []api.Job              // the delayed jobs that were cancelled or replaced
	controls       controls
	lastTurn       int // the value of Agent.turns at this queue's last delivery
}

func newQueue(a *Agent, declared string) *queue {
	return &queue{
		agent: a, declared: declared,
		served:         map[string]float64{},
		ids:            map[string]uint64{},
		delayedContent: map[string]api.Content{},
		controls:       controls{pausedKeys: map[string]bool{}, pausedKinds: map[string]*api.Said{}, weight: map[string]float64{}, plan: map[string]string{}},
	}
}

func (q *queue) name() string { return cmp.Or(q.declared, q.agent.Queue) }

// allQueues returns the first queue, followed by the queues that Agent.Queues names. It creates those on first use.
func (a *Agent) allQueues() []*queue {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range a.Queues {
		if !slices.ContainsFunc(a.queues, func(q *queue) bool { return q.name() == name }) {
			a.queues = append(a.queues, newQueue(a, name))
		}
	}
	return slices.Clone(a.queues)
}

func (a *Agent) findQueue(name string) (*queue, *api.Error) {
	for _, q := range a.allQueues() {
		if q.name() == name {
			return q, nil
		}
	}
	return nil, &api.Error{Code: api.CodeUnknownQueue, Message: "there is no queue " + strconv.Quote(name)}
}

// capsule is the list of queues that a pull takes jobs from, either in strict order or in turns.
type capsule struct {
	queues  []*queue
	inTurns bool
}

// findCapsule resolves the capsule name of a pull. The name can be a key of Agent.Capsules, a queue's name, or a list
// such as "queues:a,b".
func (a *Agent) findCapsule(name string) (capsule, *api.Error) {
	names, declared := a.Capsules[name]
	list, listed := strings.CutPrefix(name, api.QueuesPrefix)
	if !declared {
		names = []string{name}
	}
	if listed {
		names = strings.Split(list, ",")
	}
	c := capsule{inTurns: listed}
	for _, one := range names {
		q, fault := a.findQueue(strings.TrimSpace(one))
		if fault != nil && !declared && !listed {
			fault = &api.Error{Code: api.CodeUnknownCapsule, Message: "there is no capsule " + strconv.Quote(name)}
		}
		if fault != nil {
			return c, fault
		}
		c.queues = append(c.queues, q)
	}
	return c, nil
}

// nextLocked returns the capsule's next job and that job's queue, or nil if no job is available.
func (c capsule) nextLocked() (next *Message, from *queue) {
	for _, q := range c.queues {
		if m := q.nextLocked(); m != nil && (next == nil || c.inTurns && q.lastTurn < from.lastTurn) {
			next, from = m, q
		}
	}
	return next, from
}

// counts returns the numbers of waiting and of running jobs in the queue.
func (q *queue) counts() (waiting, inFlight int) {
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	for _, m := range q.messages {
		switch {
		case m.finished:
		case m.taken:
			inFlight++
		default:
			waiting++
		}
	}
	return waiting, inFlight
}
