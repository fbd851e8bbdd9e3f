package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/service/problems"
)

const (
	// ProblemInterval is the time between two checks of all queues.
	ProblemInterval = 500 * time.Millisecond
	// problemGrace is how long a queue may be out of service before that is a problem. A start or a failover takes less.
	problemGrace = 3 * time.Second

	// diskFailed is the reason for a stream that the NATS server can no longer write.
	diskFailed = "disk_failed"
)

// WatchProblems reports the problems that the agent sees from outside a queue: no NATS, no streams, no leader, a failed disk. Parts that know a more
// specific cause report it to the same board.
func (n *Node) WatchProblems() {
	tick := time.NewTicker(ProblemInterval)
	defer tick.Stop()
	served := map[string]time.Time{} // when each queue last served, or was first seen
	for {
		select {
		case <-tick.C:
		case <-n.Life.Done():
			return
		}
		for name := range n.Roster().Members() { // each by itself
			n.Problems.Report(name, diskFailed, n.Client.Streams.DiskFailure(name))
			found, message := n.diagnose(name)
			if found == "" || served[name].IsZero() {
				served[name] = time.Now()
			}
			if time.Since(served[name]) >= problemGrace {
				n.Problems.Report(name, found, message)
			}
			for _, reason := range []string{problems.NoBroker, problems.NotSetUp, problems.NoLeader} {
				if reason != found {
					n.Problems.Clear(name, reason)
				}
			}
		}
	}
}

// diagnose returns why a queue is out of service at this moment, or empty strings.
func (n *Node) diagnose(queue string) (reason, message string) {
	if c := n.Client.Connection(); !c.Connected {
		return problems.NoBroker, WithCause("NATS cannot be reached", c.LastError)
	}
	if _, defined := n.Applied(queue); !defined {
		return problems.NotSetUp, WithCause("its streams are not set up", n.SetupProblem())
	}
	switch {
	case n.Member(queue).Position().Leader != "":
		return "", ""
	case !n.Settings().Coordination.Lead:
		return problems.NoLeader, "no agent leads the queue, and this agent may not lead (coordination.lead: false): start an agent with lead: true"
	}
	return problems.NoLeader, "no agent leads the queue: to find out why, check the status and the logs of the queue's agents"
}

func WithCause(message, cause string) string {
	if cause == "" {
		return message
	}
	return message + ": " + cause
}

// AllProblems returns the problems of all queues, in file order.
func (n *Node) AllProblems() (list []api.Problem) {
	for _, q := range n.Settings().Queues {
		list = append(list, n.Problems.Of(q.Name)...)
	}
	return list
}

// ProblemWarnings turns problems into warnings. Queues with the same problem share one.
func ProblemWarnings(list []api.Problem) (warnings []string) {
	var messages []string
	queues := map[string][]string{}
	for _, p := range list {
		if !slices.Contains(messages, p.Message) {
			messages = append(messages, p.Message)
		}
		queues[p.Message] = append(queues[p.Message], p.Queue)
	}
	for _, message := range messages {
		warnings = append(warnings, fmt.Sprintf("queue %s cannot serve: %s", strings.Join(queues[message], ", "), message))
	}
	return warnings
}

// LeaderUnavailableError returns the error for a call that a queue's leader did not answer, with the cause if one is known.
func (n *Node) LeaderUnavailableError(queue string) *api.Error {
	message := "the leader of queue " + queue + " does not answer, or NATS is unreachable. Try again in a moment. If this continues, run fairlead status to see why"
	if known := n.Problems.Of(queue); len(known) > 0 {
		message = strings.Join(ProblemWarnings(known), "; ")
	}
	return &api.Error{Code: api.CodeBroker, Message: message}
}
