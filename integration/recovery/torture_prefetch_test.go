//go:build long

package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	// torturePrefetchFile has nothing that keeps a worker from prefetching: no ordering, no limits and no fixed concurrency.
	torturePrefetchFile = `
coordination: {heartbeat_interval: 500ms, stale_after: 3s}
queues:
  - {name: plain, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 1}}
  - {name: fair, priority_levels: 3, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms, 1s]}, storage: {replicas: 3},
     timeout: 20s, history: 1h, fair_share: {by: time, spare_slots: true, slow_start: true}}
  - {name: ordered, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 3}}
capsules:
  - {name: main, queues: [ordered, fair, plain]}
`
	// torturePrefetchBacklog is the number of jobs before each fault. The slow ones come in a row, so that they take all
	// handlers, and the jobs behind them go back.
	torturePrefetchBacklog, tortureSlowFrom, tortureSlowUntil = 1200, 600, 660
)

// drawVersions chooses the binary with which each agent starts next. So a worker's socket can pass to an agent that does not
// know of prefetching, and back.
func (r *torture) drawVersions(released string) {
	for i := range r.files {
		r.files[i].Binary = []string{harness.Fairlead, released}[r.random.IntN(2)]
	}
}

// awaitPrefetchedJobs publishes a backlog, and gives the workers a moment to prefetch, so that the next fault meets waiting jobs.
func (r *torture) awaitPrefetchedJobs(round int) {
	r.cluster.AwaitHealthy()
	before, _ := r.tap.prefetchCounts()
	job := func(i int) acceptedJob {
		if i >= tortureSlowFrom && i < tortureSlowUntil {
			return acceptedJob{id: fmt.Sprint("backlog", round, "-", i), kind: "slow"}
		}
		return acceptedJob{id: fmt.Sprint("backlog", round, "-", i), kind: "quick"}
	}
	r.cluster.Flood(torturePrefetchBacklog, func(int) string { return "fl.q.plain.d.whale" }, func(i int) string { return job(i).id + " " + job(i).kind })
	for i := range torturePrefetchBacklog {
		r.ledger.accept(job(i))
	}
	for end := harness.Uptime() + 5*time.Second; harness.Uptime() < end; time.Sleep(10 * time.Millisecond) {
		if prefetched, _ := r.tap.prefetchCounts(); prefetched > before {
			return
		}
	}
}

// awaitJobsGivenBack keeps the run going until workers have prefetched jobs, and given some back.
func (r *torture) awaitJobsGivenBack(round int) {
	if r.binary != harness.Fairlead { // only the current agent invites its worker
		r.files[0].Binary = harness.Fairlead
		r.killAgent(0)
	}
	r.mustRetry("prefetching", func(context.Context) error {
		prefetched, givenBack := r.tap.prefetchCounts()
		if givenBack == 0 {
			r.awaitPrefetchedJobs(round)
			round++
			return errors.New("no job was given back")
		}
		r.t.Logf("%d jobs were prefetched, and %d given back", prefetched, givenBack)
		return nil
	})
}
