//go:build long

package upgrade

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const loadedFile = `
coordination: {heartbeat_interval: 200ms}
queues:
  - {name: jobs, fair_share: true, dedup_window: 1h, ack_wait: 5m, limits: {max_schedules_per_key: 5}}
  - {name: stepped, steps: true, dedup_window: 1h, ack_wait: 5m}
  - {name: ledger, single_active_consumer: true, dedup_window: 1h, ack_wait: 5m}
`

var loadedQueues = []string{"jobs", "stepped", "ledger"}

// A fleetLoad publishes to three queues and works on them, at every agent of a pool. A job's payload is its number in its queue.
type fleetLoad struct {
	t    *testing.T
	pool *harness.Pool

	mu        sync.Mutex
	published map[string]int  // by queue
	finished  map[string]int  // by queue
	runs      map[string]int  // by queue, job and step
	held      map[string]bool // the locks in use; the ledger counts as one
	fence     uint64
}

// Each agent is replaced in turn, so both releases lead, follow, and hold the ledger's lease. Clean stops repeat no job.
func TestAFleetUnderLoadRollsFromThePreviousReleaseAndBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	released, server := harness.ReleasedAgent(t, harness.PreviousRelease), harness.StartNATS(t)
	pool := harness.StartPoolOf(t, server, 3, loadedFile, released)
	pauseThree(pool.At(0))
	l := &fleetLoad{t: t, pool: pool, published: map[string]int{}, finished: map[string]int{}, runs: map[string]int{}, held: map[string]bool{}}
	stopWorking := l.startWorkers()
	defer stopWorking()
	stopPublishing := l.startPublishers()
	defer stopPublishing()

	l.awaitProgress()
	for _, binary := range []string{harness.Fairlead, released} {
		for i := range pool.Settings {
			pool.At(i).Stop()
			pool.Settings[i].Binary = binary
			pool.Restart(i)
			l.awaitProgress()
		}
	}
	stopPublishing()
	harness.Eventually(t, "every job has finished", harness.Timeout, func() bool {
		published, finished := l.counts()
		return maps.Equal(published, finished)
	})
	stopWorking()
	for run, n := range l.runs {
		harness.Equal(t, "runs of "+run, n, 1)
	}
	harness.Equal(t, "jobs and steps that ran", len(l.runs), l.published["jobs"]+3*l.published["stepped"]+l.published["ledger"])
	resumeThree(pool.At(0))
}

// pauseThree pauses a tenant, a kind and a schedule, each of which has something to run.
func pauseThree(a *harness.Agent) {
	a.SetSchedule("acme", "paused", "tick", api.HeaderEvery, "1h")
	for _, path := range []string{"keys/paused/pause", "kinds/paused/pause", "schedules/paused/pause?key=acme"} {
		harness.Eventually(a.T, path, harness.Timeout, func() bool { return a.AdminCall("POST", "/v1/queues/jobs/"+path, "", new(api.Paused)) == nil })
	}
	a.SetSchedule("acme", "paused", "tick", api.HeaderEvery, "1s")
	a.Publish("jobs", "of a paused tenant", api.HeaderKey, "paused")
	a.Publish("jobs", "of a paused kind", api.HeaderKey, "acme", api.HeaderKind, "paused")
}

func resumeThree(a *harness.Agent) {
	a.App("jobs").WantEmpty()
	a.MustRun("resume", "jobs", "--key", "paused")
	a.WantJobs("jobs", "of a paused tenant")
	a.MustRun("resume", "jobs", "--kind", "paused")
	a.WantJobs("jobs", "of a paused kind")
	a.MustRun("schedules", "resume", "jobs", "paused", "--key", "acme")
	harness.Equal(a.T, "after the last resume", string(a.App("jobs").Take(1, 1)[0].Payload()), "tick")
}

func (l *fleetLoad) counts() (published, finished map[string]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.published), maps.Clone(l.finished)
}

// awaitProgress waits until each queue has finished ten more jobs.
func (l *fleetLoad) awaitProgress() {
	_, before := l.counts()
	for _, queue := range loadedQueues {
		harness.Eventually(l.t, queue+" goes on", harness.Timeout, func() bool {
			_, finished := l.counts()
			return finished[queue] >= before[queue]+10
		})
	}
}

// startPublishers keeps a backlog in each queue. A publish is repeated at the next agent until it is confirmed.
func (l *fleetLoad) startPublishers() (stop func()) {
	const backlog = 20
	ctx, cancel := context.WithCancel(l.t.Context())
	var publishers sync.WaitGroup
	apps := l.clients()
	for _, queue := range loadedQueues {
		publishers.Go(func() {
			for ctx.Err() == nil {
				published, finished := l.counts()
				if published[queue]-finished[queue] >= backlog {
					time.Sleep(5 * time.Millisecond)
					continue
				}
				l.publish(apps, queue, published[queue])
			}
		})
	}
	return func() { cancel(); publishers.Wait() }
}

func (l *fleetLoad) publish(apps []*client.Client, queue string, n int) {
	m := client.Message{Data: []byte(strconv.Itoa(n)), ID: strconv.Itoa(n)}
	if queue == "jobs" {
		m.Key, m.Lock = fmt.Sprint("tenant", n%3), fmt.Sprint("lock", n%2)
	}
	for try, deadline := n, time.Now().Add(harness.Timeout); ; try++ {
		_, err := apps[try%len(apps)].Publish(l.t.Context(), queue, m)
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			l.t.Errorf("publishing to %s: %v", queue, err)
			break
		}
		time.Sleep(5 * time.Millisecond)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.published[queue]++
}

// clients returns a client for each agent. An agent keeps its socket when it is replaced.
func (l *fleetLoad) clients() (all []*client.Client) {
	for i := range l.pool.Settings {
		c := client.New(l.pool.At(i).Socket)
		l.t.Cleanup(func() { c.Close() })
		all = append(all, c)
	}
	return all
}

func (l *fleetLoad) startWorkers() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var workers sync.WaitGroup
	for _, c := range l.clients() {
		for queue, handler := range map[string]client.Handler{"jobs": l.runLocked, "stepped": l.runSteps, "ledger": l.runInOrder} {
			workers.Go(func() {
				if err := c.Work(ctx, queue, 3, handler, client.Logger(slog.New(slog.DiscardHandler))); err != nil && ctx.Err() == nil {
					l.t.Errorf("the worker of %s: %v", queue, err)
				}
			})
		}
	}
	return func() { cancel(); workers.Wait() }
}

// hold works for a moment under a lock that no other job may have.
func (l *fleetLoad) hold(lock string, m *client.Message) {
	l.mu.Lock()
	if l.held[lock] {
		l.t.Errorf("job %s of %s runs beside another under %s", m.Data, m.Queue, lock)
	}
	l.held[lock] = true
	l.mu.Unlock()
	time.Sleep(10 * time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held[lock] = false
}

func (l *fleetLoad) count(m *client.Message, part string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs[fmt.Sprintf("%s/%s/%s", m.Queue, m.Data, part)]++
	if part == "end" {
		l.finished[m.Queue]++
	}
}

func (l *fleetLoad) runLocked(_ context.Context, m *client.Message) error {
	if m.Lock == "" {
		l.t.Errorf("the job %q has run during its pause", m.Data)
		return nil
	}
	l.hold(m.Lock, m)
	l.count(m, "end")
	return nil
}

func (l *fleetLoad) runSteps(ctx context.Context, m *client.Message) error {
	for _, name := range []string{"draft", "edit"} {
		value, err := client.Step(ctx, m, name, func(context.Context) (string, error) {
			l.count(m, name)
			return string(m.Data), nil
		})
		if err != nil {
			return err
		}
		harness.Equal(l.t, "the value of a step", value, string(m.Data))
		if err := client.Sleep(ctx, m, "after "+name, 200*time.Millisecond); err != nil {
			return err
		}
	}
	l.count(m, "end")
	return nil
}

func (l *fleetLoad) runInOrder(_ context.Context, m *client.Message) error {
	l.hold("ledger", m)
	l.mu.Lock()
	if string(m.Data) != strconv.Itoa(l.finished[m.Queue]) || m.Fence < l.fence {
		l.t.Errorf("job %s has the fence %d, after %d jobs and the fence %d", m.Data, m.Fence, l.finished[m.Queue], l.fence)
	}
	l.fence = m.Fence
	l.mu.Unlock()
	l.count(m, "end")
	return nil
}
