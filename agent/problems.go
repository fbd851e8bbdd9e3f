package agent

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/service/problems"
)

const (
	// problemInterval is the time between two checks of all queues.
	problemInterval = 500 * time.Millisecond
	// problemGrace is how long a queue may be out of service before that is a problem. A start or a failover takes less.
	problemGrace = 3 * time.Second

	// diskFailed is the reason for a stream that the NATS server can no longer write.
	diskFailed = "disk_failed"
)

// watchProblems reports the problems that the agent sees from outside a queue: no NATS, no streams, no leader, a failed disk. Parts that know a more
// specific cause report it to the same board.
func (a *Agent) watchProblems() {
	tick := time.NewTicker(problemInterval)
	defer tick.Stop()
	served := map[string]time.Time{} // when each queue last served, or was first seen
	for {
		select {
		case <-tick.C:
		case <-a.background.Done():
			return
		}
		for name := range a.roster.Load().Seats() { // each by itself
			a.problems.Report(name, diskFailed, a.client.Streams.DiskFailure(name))
			found, message := a.diagnose(name)
			if found == "" || served[name].IsZero() {
				served[name] = time.Now()
			}
			if time.Since(served[name]) >= problemGrace {
				a.problems.Report(name, found, message)
			}
			for _, reason := range []string{problems.NoBroker, problems.NotSetUp, problems.NoLeader} {
				if reason != found {
					a.problems.Clear(name, reason)
				}
			}
		}
	}
}

// diagnose returns why a queue is out of service at this moment, or empty strings.
func (a *Agent) diagnose(queue string) (reason, message string) {
	if c := a.client.Connection(); !c.Connected {
		return problems.NoBroker, withCause("NATS cannot be reached", c.LastError)
	}
	if _, defined := a.applied.Load(queue); !defined {
		return problems.NotSetUp, withCause("its streams are not set up", *a.warn.Load())
	}
	switch {
	case a.seat(queue).Position().Leader != "":
		return "", ""
	case !a.settings().Coordination.Lead:
		return problems.NoLeader, "no agent leads the queue, and this agent may not lead (coordination.lead: false): start an agent with lead: true"
	}
	return problems.NoLeader, "no agent leads the queue: to find out why, check the status and the logs of the queue's agents"
}

func withCause(message, cause string) string {
	if cause == "" {
		return message
	}
	return message + ": " + cause
}

// allProblems returns the problems of all queues, in file order.
func (a *Agent) allProblems() (list []api.Problem) {
	for _, q := range a.settings().Queues {
		list = append(list, a.problems.Of(q.Name)...)
	}
	return list
}

// problemWarnings turns problems into warnings. Queues with the same problem share one.
func problemWarnings(list []api.Problem) (warnings []string) {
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

// leaderSilent returns the error for a call that a queue's leader did not answer, with the cause if one is known.
func (a *Agent) leaderSilent(queue string) *api.Error {
	message := "the leader of queue " + queue + " does not answer, or NATS is unreachable. Try again in a moment. If this continues, run fairlead status to see why"
	if known := a.problems.Of(queue); len(known) > 0 {
		message = strings.Join(problemWarnings(known), "; ")
	}
	return &api.Error{Code: api.CodeBroker, Message: message}
}
