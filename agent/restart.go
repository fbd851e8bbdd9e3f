package agent

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
)

// Successor says when the next agent will listen on a stopping agent's socket.
type Successor int

// The successors of an agent.
const (
	SuccessorUnknown Successor = iota // the agent may be restarting, or stopping for good
	SuccessorAtOnce                   // the agent is restarting
	SuccessorLater                    // the agent is not restarting
)

const (
	// No job starts while an agent waits for those that its successor could adopt. So it only lets short jobs end, for
	// restartPatience before a restart, and for unknownPatience if there may be one.
	restartPatience = time.Second
	unknownPatience = 5 * time.Second
	// defaultDrainTimeout is the default of agent.drain_timeout. Any other value is the operator's choice, and applies in full.
	defaultDrainTimeout = 30 * time.Second
	// adoptionPoll is how often the agent then checks whether the remaining jobs could all be adopted.
	adoptionPoll = 100 * time.Millisecond
)

// DrainForAdoption is like [Agent.Drain], but for an agent whose workers may outlive it and find its successor on the
// same socket. [Agent.Stop] then leaves their running jobs to that successor, so that those jobs run only once.
//
// With [SuccessorAtOnce], it waits only for a second. With [SuccessorUnknown], it waits for five, unless the configuration
// changes drain_timeout. In both cases, it waits for up to drain_timeout while a job could not safely be adopted.
func (a *Agent) DrainForAdoption(ctx context.Context, next Successor) error {
	book, settings := a.node.Book, a.node.Settings()
	book.ExpectAdoption(next == SuccessorAtOnce)
	patience := settings.Agent.DrainTimeout
	if next == SuccessorAtOnce {
		patience = restartPatience
	} else if next == SuccessorUnknown && patience == defaultDrainTimeout {
		patience = unknownPatience
	}
	needsLease := func(name string) bool {
		return slices.ContainsFunc(settings.Queues, func(q config.Queue) bool { return q.Name == name && q.SingleActiveConsumer })
	}
	mustWait := func() bool {
		running := book.Running(needsLease)
		// Beside an external server, a standby on another host would get the lease, and run the job again.
		return running.MayBeOrphaned || running.UnderLease && settings.NATS.Embedded == nil
	}
	for !a.drainFor(ctx, patience) && ctx.Err() == nil && mustWait() {
		patience = adoptionPoll
	}
	if n := book.InFlight(); n > 0 {
		a.log.Info("running jobs stay with their workers, and the next agent adopts them", "jobs", n)
	}
	if book.Running(needsLease).UnderLease { // the next holder would run the job again before its worker has reconnected
		a.node.Leases.Abandon()
	}
	return ctx.Err()
}

// drainFor drains the agent, and reports whether that was over within the given time.
func (a *Agent) drainFor(ctx context.Context, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return a.Drain(ctx) == nil
}
