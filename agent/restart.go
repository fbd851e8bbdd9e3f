package agent

import (
	"context"
	"time"
)

const (
	// adoptionPatience is how long an agent with an embedded server waits by default for jobs that its successor could
	// adopt. Nothing says whether a successor will come, so short jobs should end. But no job starts meanwhile.
	adoptionPatience = 5 * time.Second
	// adoptionPoll is how often such an agent then checks whether the remaining jobs could all be adopted.
	adoptionPoll = 100 * time.Millisecond
)

// DrainForAdoption is like [Agent.Drain], but for an agent whose workers will outlive it and find its successor on the
// same socket. [Agent.Stop] then leaves their running jobs to that successor, so that those jobs run only once.
//
// If restarts is true, the successor follows at once, and DrainForAdoption waits for no job. Otherwise it waits for five
// seconds, and for longer while a job's worker is stopping or has no session. A drain_timeout that the configuration
// sets replaces the five seconds.
func (a *Agent) DrainForAdoption(ctx context.Context, restarts bool) error {
	book := a.node.Book
	book.ExpectAdoption()
	patience := adoptionPatience
	if settings := a.node.Settings().Agent; restarts {
		patience = 0
	} else if settings.SetsDrainTimeout {
		patience = settings.DrainTimeout
	}
	for !a.drainFor(ctx, patience) && ctx.Err() == nil && !restarts && book.Running().MayBeOrphaned {
		patience = adoptionPoll
	}
	if n := book.InFlight(); n > 0 {
		a.log.Info("running jobs stay with their workers, and the next agent adopts them", "jobs", n)
	}
	if book.Running().UnderLease { // the next holder would run the job again before its worker has reconnected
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
