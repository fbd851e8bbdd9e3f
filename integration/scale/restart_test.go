//go:build long

package scale

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// A loadedStop is a way in which an agent ends. Without a signal, the agent's embedded server is deadlocked.
type loadedStop struct {
	name   string
	flags  []string
	signal syscall.Signal
}

// loadedStops lists the ways in which an agent ends. SIGTERM comes last, because it cuts the jobs off beside a cluster.
// So would the end of a command, if the heartbeat of a killed agent made it seem that another agent could take them.
var loadedStops = []loadedStop{
	{"an announced restart", []string{"--sigint-restarts"}, syscall.SIGINT},
	{"the end of a command", []string{"--", "sleep", "3600"}, syscall.SIGTERM},
	{"a kill", nil, syscall.SIGKILL},
	{"the exit for a stuck server", nil, 0},
	{"SIGTERM", nil, syscall.SIGTERM},
}

// loadedWorker runs its long jobs until they are revoked or the test ends.
type loadedWorker struct{ starts, revocations, probes atomic.Int64 }

func startLoadedWorker(t *testing.T, a *harness.Agent, slots int) *loadedWorker {
	w := new(loadedWorker)
	handle := func(ctx context.Context, m *client.Message) error {
		if m.Key == "probe" {
			w.probes.Add(1)
			return nil
		}
		m.Data = nil
		w.starts.Add(1)
		select {
		case <-ctx.Done():
			w.revocations.Add(1)
			return client.RetryAfter(0, ctx.Err())
		case <-t.Context().Done():
		}
		return nil
	}
	var worker sync.WaitGroup
	worker.Go(func() {
		_ = harness.ClientOf(a.Socket).Work(t.Context(), "q", slots, handle, client.Logger(slog.New(slog.DiscardHandler))) // it ends with the test
	})
	t.Cleanup(worker.Wait)
	return w
}

// restartUnderLoad takes running jobs through every stop. It returns the longest time until an agent's socket answers, and the
// longest from then until a new job starts. The first is mostly an embedded server's, which reads the jobs of the last
// minutes when it opens its store. The last result is the highest peak of memory of the agents that adopted the jobs.
func restartUnderLoad(t *testing.T, cluster bool, jobs, size int) (opening, slowest time.Duration, peakMiB int) {
	stops, address := slices.Clone(loadedStops), fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	settings := harness.Settings{Dir: harness.TempDir(t), Embedded: "listen: " + address, Flags: stops[0].flags}
	if release := os.Getenv("FAIRLEAD_RELEASE"); release != "" {
		settings.Binary = harness.ReleasedAgent(t, release)
	}
	replicas := 1
	if cluster {
		settings.NATS, replicas = harness.StartCluster(t).URL, harness.ClusterSize
		stops = slices.DeleteFunc(stops, func(stop loadedStop) bool { return stop.signal == 0 })
	}
	settings.YAML = fmt.Sprintf("agent: {drain_timeout: 1s}\nqueues: [{name: q, storage: {replicas: %d}, history: 1h, steps: true, priority_levels: 2, default_priority: 1, "+
		"fair_share: {by: time, spare_slots: true, slow_start: true}}]\n", replicas)
	a := harness.StartAgent(t, settings)
	w := startLoadedWorker(t, a, jobs+10)
	for i := range jobs {
		a.Publish("q", strings.Repeat("x", size), api.HeaderKey, fmt.Sprint("t", i), api.HeaderKind, "long")
	}
	harness.Eventually(t, "all jobs run", 5*time.Minute, func() bool { return w.starts.Load() == int64(jobs) })
	for i, stop := range stops {
		if stop.signal == 0 {
			harness.DeadlockServer(t, a, address)
			a.Wait(2 * time.Minute)
			harness.WantText(t, a.Stderr.String(), "the embedded NATS server is stuck")
		} else {
			a.Signal(stop.signal)
			a.Wait(time.Minute)
		}
		settings.Flags = stops[(i+1)%len(stops)].flags
		launched := time.Now()
		a = harness.StartAgent(t, settings)
		began := time.Now()
		harness.Eventually(t, "a job is published after "+stop.name, 2*time.Minute, func() bool {
			_, refused := a.TryPublish("q", "", api.HeaderKey, "probe", api.HeaderID, fmt.Sprint(i), api.HeaderPriority, "0")
			return refused == nil
		})
		harness.Eventually(t, "a new job starts after "+stop.name, 2*time.Minute, func() bool { return w.probes.Load() > int64(i) })
		took := time.Since(began)
		opening, slowest = max(opening, began.Sub(launched)), max(slowest, took)
		isCutOff := cluster && stop.name == "SIGTERM"
		harness.Eventually(t, "the worker has all its jobs after "+stop.name, time.Minute, func() bool {
			var list api.WorkerList
			a.AdminCall("GET", "/v1/workers", "", &list)
			return len(list.Workers) == 1 && list.Workers[0].Running == jobs
		})
		t.Logf("after %s, the socket answered in %v, a new job started %v later, and the agent has used %d MiB", stop.name, began.Sub(launched), took, harness.HighWaterMiB(a))
		if !isCutOff {
			peakMiB = max(peakMiB, harness.HighWaterMiB(a))
			harness.Equal(t, "the starts and revocations after "+stop.name, fmt.Sprint(w.starts.Load(), w.revocations.Load()), fmt.Sprint(jobs, 0))
		}
	}
	harness.Equal(t, "the dead letters", a.Queue("q").Dead, 0)
	return opening, slowest, peakMiB
}

func TestARestartUnderLoad(t *testing.T) {
	harness.BenchmarkOnly(t)
	for _, server := range []string{"embedded", "cluster"} {
		for _, load := range []struct{ jobs, size int }{{10_000, 100}, {1_000, 1_000_000}} {
			jobs := scaletest.Size(load.jobs)
			t.Run(fmt.Sprintf("%s/%d", server, load.size), func(t *testing.T) {
				opening, slowest, peak := restartUnderLoad(t, server == "cluster", jobs, load.size)
				scaletest.Report(t, "%s, %d jobs of %d bytes: %.1f s to open, %.1f s to a new start, and %d MiB", server, jobs, load.size, opening.Seconds(), slowest.Seconds(), peak)
				harness.CheckPromise(t, "a new job starts within 3 s", slowest <= 3*time.Second, "it took %v", slowest)
				harness.CheckPromise(t, "the memory does not hold the payloads", peak <= 256, "the agent used %d MiB", peak)
			})
		}
	}
}
