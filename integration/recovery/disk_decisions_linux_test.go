//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// post fails the test unless the call succeeds.
func post(a *harness.Agent, path, body string) {
	a.T.Helper()
	if answer, text, err := a.Call(a.HTTP, http.MethodPost, path, []byte(body)); err != nil || answer.StatusCode > http.StatusCreated {
		a.T.Fatalf("%s: %v %s", path, err, text)
	}
}

// On a nearly full disk, signals and acks take effect although the journal cannot record them.
func TestARestartOnAFullDiskForgetsNoDecision(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for _, restarts := range []string{"the server", "the agent"} {
		t.Run(restarts, func(t *testing.T) {
			harness.Parallel(t)
			d := newSmallDisk(t)
			d.settings.YAML += "agent: {drain_timeout: 0s}\ncapsules: [{name: q, queues: [q], concurrency: 100, lease: 10m}]\n"
			d.settings.ID = ""
			a := harness.StartAgent(t, d.settings)
			a.Batch("q", harness.BatchJobs(41, "job", harness.BatchJob{})...)
			jobs := a.App("q").Hold(41)
			paused, running := jobs[:20], jobs[20:]
			// A full disk stores no new signal. So each job gets its signal now and pauses again, and the sender repeats it later.
			for _, job := range paused {
				post(a, "/v1/messages/"+job.Token+"/signals/go/wait?timeout=1h", "")
				pause := api.Settlement{Result: api.Snooze, Delay: "1h", Pause: api.PauseSignal}
				a.SettleOne(job, pause)
				post(a, fmt.Sprint("/v1/queues/q/signals/go?seq=", job.Seq), "1")
				a.SettleOne(a.App("q").Hold(1)[0], pause)
			}
			harness.Equal(t, "the paused jobs at first", int(a.Queue("q").PausedJobs), len(paused))

			free := d.fill()
			filler := filepath.Join(d.path, "filler")
			if info, err := os.Stat(filler); err != nil || os.Truncate(filler, info.Size()-3<<20) != nil { // NATS refuses writes, but can delete
				t.Fatal("the disk cannot be given a little room", err)
			}
			harness.Eventually(t, "the agent has measured the disk", harness.Timeout, func() bool { return a.HasWarning("new jobs are refused") })
			for i, job := range paused {
				post(a, fmt.Sprint("/v1/queues/q/signals/go?seq=", job.Seq), "1")
				harness.Equal(t, "the ack", a.SettleOne(running[i], api.Settlement{Result: api.Ack}), api.StatusOK)
			}

			if restarts == "the agent" {
				a.Signal(harness.SIGTERM)
				a.Wait(2 * time.Minute)
				free()
				a = harness.StartAgent(t, d.settings)
			} else {
				needPrlimit(t)
				limitFiles(t, a, "1")
				a.SettleOne(running[len(paused)], api.Settlement{Result: api.Ack}) // its deletion fails
				harness.Eventually(t, "the server stops", harness.Timeout, func() bool {
					return a.HasWarning("file too large") && strings.Contains(a.Stderr.String(), "stopping the embedded")
				})
				limitFiles(t, a, "unlimited")
				free()
			}
			harness.Eventually(t, "the queue serves", time.Minute, func() bool {
				_, refusal := a.TryPublish("q", "after", api.HeaderDelay, "1h")
				return refusal == nil && a.Capsule("q").Queues[0].Leader != ""
			})
			time.Sleep(3 * time.Second) // a search for lost jobs follows the election
			status := a.Queue("q")
			harness.Equal(t, "the lost jobs", status.Lost, 0)
			harness.Equal(t, "the paused jobs", status.PausedJobs, 0)
		})
	}
}
