package demo

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/client"
)

const (
	timeHandlers = 8
	timeDuration = 1500 * time.Millisecond
)

var (
	timeTenants = []tenant{{"acme", 1, "36"}, {"globex", 1, "33"}}
	jobTimes    = []time.Duration{200 * time.Millisecond, 10 * time.Millisecond} // indexed like timeTenants
)

// Time runs one tenant with slow jobs and one with quick jobs, and prints each tenant's share of the worker time. It
// does this twice: on byTurns, whose queue shares by turns, and on byTime, whose queue shares by time. It leaves a
// backlog in both queues.
func Time(ctx context.Context, byTurns, byTime *Stage) error {
	byTurns.printf("acme's jobs take %v and globex's %v. Both have a backlog and the same weight, on %d handlers.\n",
		jobTimes[0], jobTimes[1], timeHandlers)
	if err := byTurns.measureTimeShares(ctx, "turns"); err != nil {
		return err
	}
	return byTime.measureTimeShares(ctx, "time")
}

// measureTimeShares runs both tenants' jobs on s for about timeDuration, and prints each tenant's share of the worker
// time. mode is the label for the output.
func (s *Stage) measureTimeShares(ctx context.Context, mode string) error {
	var backlog []message
	for t, d := range jobTimes { // enough jobs for either tenant to keep all handlers busy
		backlog = append(backlog, slices.Repeat([]message{{level: 1, tenant: t}}, timeHandlers*int(timeDuration/d+1))...)
	}
	if err := s.publish(ctx, timeTenants, backlog); err != nil {
		return err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	var used, jobs [2]atomic.Int64
	total := func() int64 { return used[0].Load() + used[1].Load() }
	err := s.Client.Work(working, s.Capsule, timeHandlers, func(_ context.Context, m *client.Message) error {
		t, began := 0, time.Now()
		if m.Key == timeTenants[1].name {
			t = 1
		}
		time.Sleep(jobTimes[t])
		used[t].Add(int64(time.Since(began)))
		jobs[t].Add(1)
		if total() >= timeHandlers*int64(timeDuration) {
			stop()
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.printf("\nfair_share: {by: %s}\n", mode)
	for i, t := range timeTenants {
		part := float64(used[i].Load()) / float64(total())
		s.printf("  %-8s %s %3.0f %% of worker time, %d jobs\n", t.name, s.paint(t, bar(part, 40)), 100*part, jobs[i].Load())
	}
	return nil
}
