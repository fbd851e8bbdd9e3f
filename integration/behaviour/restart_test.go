//go:build long

package behaviour

import (
	"context"
	"log/slog"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// longJob is a worker whose job "long" lasts until it is released, even if the job is revoked.
type longJob struct {
	starts, revocations, others atomic.Int64
	release, stopWorker         func()
}

func startLongJob(t *testing.T, a *harness.Agent, headers ...string) *longJob {
	released, release := context.WithCancel(t.Context())
	working, stopWorker := context.WithCancel(t.Context())
	j := &longJob{release: release, stopWorker: stopWorker}
	handler := func(ctx context.Context, m *client.Message) error {
		if m.ID != "long" {
			j.others.Add(1)
			return nil
		}
		j.starts.Add(1)
		defer context.AfterFunc(ctx, func() { j.revocations.Add(1) })()
		<-released.Done()
		return nil
	}
	var worker sync.WaitGroup
	worker.Go(func() {
		_ = harness.ClientOf(a.Socket).Work(working, "q", 4, handler, client.Logger(slog.New(slog.DiscardHandler))) // it ends with the test
	})
	t.Cleanup(worker.Wait)
	a.Publish("q", "", append(headers, api.HeaderID, "long")...)
	harness.Eventually(t, "the job runs", harness.Timeout, func() bool { return j.starts.Load() == 1 })
	return j
}

// wantOneRun checks that the job ends under the next agent, without a second start.
func (j *longJob) wantOneRun(t *testing.T, a *harness.Agent) {
	t.Helper()
	harness.Eventually(t, "the worker is back", harness.Timeout, func() bool { return a.Capsule("q").Slots > 0 })
	j.release()
	a.Publish("q", "")
	harness.Eventually(t, "both jobs are done", harness.Timeout, func() bool { return len(a.ListJobs("state=done")) == 2 })
	harness.Equal(t, "the starts", j.starts.Load(), 1)
	harness.Equal(t, "the revocations", j.revocations.Load(), 0)
	harness.Equal(t, "the attempts", a.ListJobs("id=long")[0].Attempt, 1)
}

func TestAJobOutlivesTheCleanRestartOfAnEmbeddedServer(t *testing.T) {
	for name, queue := range map[string]string{"plain": "", "single active consumer": ", single_active_consumer: true"} {
		t.Run(name, func(t *testing.T) {
			harness.Slow(t)
			harness.Parallel(t)
			settings := harness.Settings{YAML: "agent: {drain_timeout: 100ms}\nqueues: [{name: q, history: 1h" + queue + "}]\n"}
			a := harness.StartAgent(t, settings)
			j := startLongJob(t, a)
			a.Stop()
			settings.Dir = a.Dir
			j.wantOneRun(t, harness.StartAgent(t, settings))
		})
	}
}

func TestAnEmbeddedServerDoesNotWaitOutTheDefaultDrainTimeout(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	settings := harness.Settings{YAML: "queues: [{name: q, history: 1h}]\n"}
	a := harness.StartAgent(t, settings)
	j := startLongJob(t, a, api.HeaderLock, "account")
	a.Stop()
	harness.WantMentions(t, "the log", a.Stderr.String(), "the next agent adopts them")
	harness.Equal(t, "the drain timeout has passed", strings.Contains(a.Stderr.String(), "drain timeout has passed"), false)
	settings.Dir = a.Dir
	j.wantOneRun(t, harness.StartAgent(t, settings))
}

// startRestartable replaces the agent's process with one for which SIGINT announces a restart.
func startRestartable(t *testing.T, a *harness.Agent) {
	a.Process = harness.Start(t, "agent", exec.Command(harness.Fairlead, "run", "--config", filepath.Join(a.Dir, "fairlead.yaml"), "--sigint-restarts"))
	a.AwaitSocket()
}

func TestARestartLeavesTheJobOfAStoppingWorker(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "agent: {drain_timeout: 1h}\nqueues: [{name: q, history: 1h}]\n"})
	a.Stop()
	startRestartable(t, a)
	j := startLongJob(t, a)
	j.stopWorker()
	harness.Eventually(t, "the worker has stopped pulling", harness.Timeout, func() bool { return a.Capsule("q").Pulls == 0 })
	a.Signal(syscall.SIGINT)
	harness.Equal(t, "the exit code", a.Wait(harness.Timeout), 0)
	startRestartable(t, a)
	j.release()
	harness.Eventually(t, "the job is done", harness.Timeout, func() bool { return len(a.ListJobs("state=done")) == 1 })
	harness.Equal(t, "the revocations", j.revocations.Load(), 0)
}

func TestARestartWaitsForAJobThatCouldNotSafelyBeAdopted(t *testing.T) {
	for name, queue := range map[string]string{"no session": "", "single active consumer": ", single_active_consumer: true"} {
		t.Run(name, func(t *testing.T) {
			harness.Slow(t)
			harness.Parallel(t)
			a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "agent: {drain_timeout: 1h}\nqueues: [{name: q" + queue + "}]\n"})
			a.Stop()
			startRestartable(t, a)
			app := a.App("q")
			if queue != "" {
				app, _ = a.SessionApp("q")
			}
			a.Publish("q", "")
			d := app.Hold(1)[0]
			a.Signal(syscall.SIGINT)
			time.Sleep(2 * time.Second) // the job's work outlasts the patience of a restart
			harness.Equal(t, "the ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
			harness.Equal(t, "the exit code", a.Wait(harness.Timeout), 0)
		})
	}
}

// An adopted job has no lease of its own, but the next holder of the queue's lease would still run it again.
func TestASecondRestartWaitsForTheAdoptedJobOfASingleActiveConsumer(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "agent: {drain_timeout: 1h}\nqueues: [{name: q, single_active_consumer: true}]\n"})
	a.Publish("q", "")
	d := a.App("q").Hold(1)[0]
	a.Kill()
	startRestartable(t, a)
	harness.Eventually(t, "the job is adopted", harness.Timeout, func() bool { return a.SettleOne(d, api.Settlement{Result: api.Extend}) == api.StatusOK })
	a.Signal(syscall.SIGINT)
	time.Sleep(2 * time.Second) // the job's work outlasts the patience of a restart
	harness.Equal(t, "the ack", a.SettleOne(d, api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "the exit code", a.Wait(harness.Timeout), 0)
}

func TestOnlyAnAnnouncedRestartLeavesJobsBesideAnExternalServer(t *testing.T) {
	for name, signal := range map[string]syscall.Signal{"restart": syscall.SIGINT, "stop": syscall.SIGTERM} {
		t.Run(name, func(t *testing.T) {
			harness.Slow(t)
			harness.Parallel(t)
			timeout := map[string]string{"restart": "1h", "stop": "100ms"}[name]
			a := harness.StartAgent(t, harness.Settings{
				NATS: harness.StartNATS(t).URL, YAML: "agent: {drain_timeout: " + timeout + "}\nqueues: [{name: q, history: 1h}]\n",
			})
			a.Stop()
			startRestartable(t, a)
			j := startLongJob(t, a)
			a.Signal(signal)
			harness.Equal(t, "the exit code", a.Wait(harness.Timeout), 0)
			if startRestartable(t, a); name == "restart" {
				j.wantOneRun(t, a)
				return
			}
			harness.Eventually(t, "the job is revoked, and starts again", harness.Timeout, func() bool { return j.revocations.Load() == 1 && j.starts.Load() == 2 })
		})
	}
}
