package node

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
)

// This file collects the reasons why queues cannot serve. Any part of the agent reports to one [ProblemBoard]; status, the list of
// queues, the log and the metric fairlead_queue_problem all read from it.
//
// It guarantees this:
//
//   - A problem is logged when it begins, once a minute while it is reported again, and when it ends. A retry loop can therefore
//     report every failure.
//   - A problem stays on the board until its reporter clears it.
//
// Its limits:
//
//   - A board belongs to one agent. Other agents see a leader's problem only as its effect, such as a queue without a leader.

// AllQueues is passed instead of a queue name to report a problem that affects every queue of the agent.
const AllQueues = ""

// These are the problem reasons that the node detects itself. Reasons become metric labels, so other reporters must
// also use snake_case constants.
const (
	NoLeader = "no_leader"
	NoBroker = "nats_unreachable"
	NotSetUp = "not_set_up"
)

// remindEvery is the minimum time between two log lines about the same ongoing problem.
const remindEvery = time.Minute

// ProblemBoard holds the current problems that keep queues from serving. It is safe for concurrent use and does not block. A
// nil ProblemBoard ignores reports.
type ProblemBoard struct {
	log hclog.Logger

	mu   sync.Mutex
	open map[key]*problem
}

type key struct{ queue, reason string }

type problem struct {
	message       string
	since, logged time.Time
}

// newProblemBoard returns an empty board.
func newProblemBoard(log hclog.Logger) *ProblemBoard {
	return &ProblemBoard{log: log, open: map[key]*problem{}}
}

// Report records a problem, which is identified by queue and reason, and logs it if it is new or a reminder is due.
// message should name the cause and the remedy. An empty message clears the problem.
func (b *ProblemBoard) Report(queue, reason, message string) {
	if b == nil {
		return
	}
	lasted, shouldLog := b.set(key{queue, reason}, message, time.Now())
	if !shouldLog {
		return
	}
	log := b.log.With("queue", cmp.Or(queue, "*"), "reason", reason)
	if lasted > 0 {
		log = log.With("lasted", lasted.Round(time.Second).String())
	}
	if message == "" {
		log.Info("a problem of the queue is over")
		return
	}
	log.Warn("the queue cannot serve", "problem", message)
}

// Clear removes the queue's problem with the given reason, if there is one.
func (b *ProblemBoard) Clear(queue, reason string) { b.Report(queue, reason, "") }

// set adds, updates or removes the problem k. It returns whether the change should be logged and, if so, how long the
// problem has lasted.
func (b *ProblemBoard) set(k key, message string, now time.Time) (lasted time.Duration, shouldLog bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.open[k]
	switch {
	case p == nil && message == "":
		return 0, false
	case p == nil:
		b.open[k] = &problem{message: message, since: now, logged: now}
		return 0, true
	case message == "":
		delete(b.open, k)
		return now.Sub(p.since), true
	}
	p.message = message
	if now.Sub(p.logged) < remindEvery {
		return 0, false
	}
	p.logged = now
	return now.Sub(p.since), true
}

// Of returns the problems of a queue, including those reported for [AllQueues], with each reason listed once. The
// oldest problem comes first, because it is the most likely cause of the others.
func (b *ProblemBoard) Of(queue string) []api.Problem {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var list []api.Problem
	for k, p := range b.open { // sorted below
		if k.queue == queue || k.queue == AllQueues && b.open[key{queue, k.reason}] == nil {
			list = append(list, api.Problem{Queue: queue, Reason: k.reason, Message: p.message, Since: p.since.UTC()})
		}
	}
	slices.SortFunc(list, func(x, y api.Problem) int {
		return cmp.Or(x.Since.Compare(y.Since), cmp.Compare(x.Reason, y.Reason))
	})
	return list
}
