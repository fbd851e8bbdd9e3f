package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// ProblemInterval is how often [Node.WatchProblems] checks the queues.
	ProblemInterval = 500 * time.Millisecond
	// problemGrace is how long a queue may be out of service before a problem is reported. A normal start or failover
	// takes less.
	problemGrace = 3 * time.Second

	// diskFailed is the problem reason that is reported when the NATS server can no longer write a queue's stream.
	diskFailed = "disk_failed"
	// storeFull is the problem reason that is reported when NATS stores nothing, because it has no room.
	storeFull = "store_full"
)

// WatchProblems periodically checks each queue for a lost connection, missing streams, a missing leader, a full store or
// a failed disk, and reports them to n.Problems. Other components report more specific causes there too. It also
// logs stalls. It blocks until the agent stops.
func (n *Node) WatchProblems() {
	tick := time.NewTicker(ProblemInterval)
	defer tick.Stop()
	served := map[string]time.Time{} // when each queue last served, or was first seen
	stalled := map[string]bool{}
	for {
		select {
		case <-tick.C:
		case <-n.Life.Done():
			return
		}
		for name := range n.Roster().Members() { // order does not matter: the queues are independent
			failed, full := n.Client.StorageProblems(name)
			n.Problems.Report(name, diskFailed, failed)
			at := n.Member(name).Position()
			found, message := n.diagnose(name, at.Leader, failed, full)
			if found == "" {
				stalled[name] = n.logStall(name, &at.Pulse, stalled[name])
			}
			if found == "" || served[name].IsZero() {
				served[name] = time.Now()
			}
			if time.Since(served[name]) >= problemGrace {
				n.Problems.Report(name, found, message)
			}
			for _, reason := range []string{NoBroker, storeFull, NotSetUp, NoLeader} {
				if reason != found {
					n.Problems.Clear(name, reason)
				}
			}
		}
	}
}

// diagnose returns a reason code and a message that explain why a queue is out of service. Both are empty if the queue
// is serving, or if the failed disk of an embedded server is the whole explanation. failed and full are the queue's
// storage problems.
func (n *Node) diagnose(queue, leader, failed, full string) (reason, message string) {
	switch c := n.Client.Connection(); {
	case c.Embedded && failed != "":
		return "", ""
	case !c.Connected:
		return NoBroker, WithCause("NATS cannot be reached", c.LastError)
	case full != "":
		return storeFull, full
	}
	if _, defined := n.Applied(queue); !defined {
		return NotSetUp, WithCause("its streams are not set up", n.SetupProblem())
	}
	switch {
	case leader != "":
		return "", ""
	case !n.Settings().Coordination.Lead:
		return NoLeader, "no agent leads the queue, and this agent may not lead (coordination.lead: false): start an agent with lead: true"
	}
	return NoLeader, "no agent leads the queue: to find out why, check the status and the logs of the queue's agents"
}

// WithCause returns "message: cause", or only message if cause is empty.
func WithCause(message, cause string) string {
	if cause == "" {
		return message
	}
	return message + ": " + cause
}

// AllProblems returns the current problems of all queues, in the order of the queues in the configuration.
func (n *Node) AllProblems() (list []api.Problem) {
	for _, q := range n.Settings().Queues {
		list = append(list, n.Problems.Of(q.Name)...)
	}
	return list
}

// ProblemWarnings formats problems as warnings for the status. Queues with the same problem message are listed in a
// single warning. A lost connection comes first, because it causes the other problems.
func ProblemWarnings(list []api.Problem) (warnings []string) {
	var messages []string
	queues := map[string][]string{}
	for _, p := range list {
		switch {
		case slices.Contains(messages, p.Message):
		case p.Reason == NoBroker:
			messages = slices.Insert(messages, 0, p.Message)
		default:
			messages = append(messages, p.Message)
		}
		queues[p.Message] = append(queues[p.Message], p.Queue)
	}
	for _, message := range messages {
		warnings = append(warnings, fmt.Sprintf("queue %s cannot serve: %s", strings.Join(queues[message], ", "), message))
	}
	return warnings
}

// LeaderUnavailableError returns the API error for a request that the queue's leader did not answer. The message lists
// the queue's known problems, if there are any.
func (n *Node) LeaderUnavailableError(queue string) *api.Error {
	message := "the leader of queue " + queue + " does not answer, or NATS is unreachable. Try again in a moment. If this continues, run fairlead status to see why"
	if known := n.Problems.Of(queue); len(known) > 0 {
		message = strings.Join(ProblemWarnings(known), "; ")
	}
	return &api.Error{Code: api.CodeBroker, Message: message}
}
