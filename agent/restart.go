package agent

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
)

// This file decides what a stop does with running jobs. The rule is that a job whose worker goes on runs once, and that a
// job that the stop cuts off uses no attempt. docs/agent-reference.md has the same decisions as a table.

// StopCause says why an agent stops.
type StopCause int

// The causes of a stop.
const (
	StopOrRestart   StopCause = iota // a signal that does not say whether another agent follows
	StopToRestart                    // another agent follows at once
	StopForGood                      // the agent is not restarting
	StopWithCommand                  // the program that ran beside the agent has exited
	StopOnFailure                    // see [Agent.Done]
)

const (
	// No job starts while an agent waits for those that its successor could adopt. So it only lets short jobs end, for
	// restartPatience before a restart, and for unknownPatience if there may be one.
	restartPatience = time.Second
	unknownPatience = 5 * time.Second
	// commandPatience gives the agent time to notice that the sessions of its command have closed, and to handle their jobs
	// like those of any crashed worker.
	commandPatience = 2 * time.Second
	// defaultDrainTimeout is the default of agent.drain_timeout. A program can set another value without a file.
	defaultDrainTimeout = 30 * time.Second
	// adoptionPoll is how often the agent then checks whether the remaining jobs could all be adopted.
	adoptionPoll = 100 * time.Millisecond
)

// DrainToStop is like [Agent.Drain], and also decides what [Agent.Stop] does with the jobs that are still running. If a
// job's worker can find the next agent on the same socket, the job stays with it. A later call decides again.
func (a *Agent) DrainToStop(ctx context.Context, cause StopCause) error {
	embedded := a.node.Settings().NATS.Embedded != nil
	leaves := true
	switch cause {
	case StopToRestart:
	case StopWithCommand: // if no agent follows, any other agent would start the job before its worker has given up
		leaves = !a.o.Temporary && (embedded || len(a.node.Group.Peers()) == 0)
	case StopOnFailure: // the server may be stuck, so no job can be returned
		leaves = embedded
	default: // no other agent can take the jobs of an embedded server, so returning them would only make them run twice
		leaves = embedded && !a.o.Temporary
	}
	book, settings := a.node.Book, a.node.Settings()
	if cause != StopWithCommand { // a job may have crashed the command
		book.ExpectStop()
	}
	if leaves {
		book.ExpectAdoption(cause == StopToRestart || cause == StopOnFailure)
	}
	var patience time.Duration
	switch chosen := settings.Agent.DrainTimeoutSet || settings.Agent.DrainTimeout != defaultDrainTimeout; {
	case cause == StopOnFailure:
		return nil
	case cause == StopWithCommand:
		a.drainFor(ctx, commandPatience)
		return ctx.Err()
	case cause == StopToRestart:
		patience = restartPatience
	case cause == StopOrRestart && leaves && !chosen:
		patience = unknownPatience
	default:
		return a.Drain(ctx)
	}
	mustWait := func() bool {
		running := book.Running(a.needsLease)
		// Beside an external server, a standby on another host could take over as soon as the job has ended.
		return running.MayBeOrphaned || running.UnderLease && settings.NATS.Embedded == nil
	}
	for !a.drainFor(ctx, patience) && ctx.Err() == nil && mustWait() {
		patience = adoptionPoll
	}
	return ctx.Err()
}

// drainFor drains the agent, and reports whether that was over within the given time.
func (a *Agent) drainFor(ctx context.Context, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return a.Drain(ctx) == nil
}

// needsLease reports whether the named queue has a single active consumer.
func (a *Agent) needsLease(name string) bool {
	return slices.ContainsFunc(a.node.Settings().Queues, func(q config.Queue) bool { return q.Name == name && q.SingleActiveConsumer })
}

// releaseJobs returns the running jobs to their queues, or leaves them to the next agent.
func (a *Agent) releaseJobs(ctx context.Context) error {
	left, err := a.node.ReturnAll(ctx)
	if len(left) > 0 {
		a.log.Info("running jobs stay with their workers, and the next agent adopts them", "jobs", len(left))
	}
	// The lease stays taken until it expires, so that the job's worker has time to reconnect.
	if slices.ContainsFunc(left, func(m *broker.Message) bool { return a.needsLease(m.Queue) }) {
		a.node.Leases.Abandon()
	}
	return err
}
