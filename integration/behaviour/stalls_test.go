//go:build long

package behaviour

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// stallWarning is a part of every warning about a stall.
const stallWarning = "five minutes"

func warningsOf(a *harness.Agent) string { return strings.Join(a.OtherWarnings(), "\n") }

func TestAStallIsReportedAndItsAdviceWorks(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startHangingFleetWith(t, 1, starterQueue(t))
		a := f.agent()
		a.Batch("q", harness.BatchJobs(6, "", harness.BatchJob{Key: "busy"})...) // it is alone, so nothing holds it
		stop := f.startWorker(a, 4)
		time.Sleep(time.Second)
		a.Publish("q", "", api.HeaderKey, "quiet")
		time.Sleep(4*time.Minute + 50*time.Second)
		harness.Equal(t, "a warning before its time", a.HasWarning(stallWarning), false)
		time.Sleep(15 * time.Second)
		harness.Equal(t, "the warnings", warningsOf(a), `queue q: no job has started or ended for five minutes, while other tenants wait. Of its 4 busy slots, `+
			`tenant "busy" holds 4. To free them, set a timeout, or limit the tenant with a plan's in_flight. No setting ends a job that is running, `+
			`so then restart the workers, and kill any that does not stop. Their jobs return to the queue, unless they have no attempt left`)
		_, _, code := harness.Command(t, a, "status", "--fail-on-warning")
		harness.Equal(t, "the exit code", code, 1)

		a.Reload("    # timeout: 30m ", "    plans: {default: {in_flight: 2}}\n    timeout: 30m ", "reloaded")
		time.Sleep(time.Minute)
		harness.Equal(t, "the advice is only what is left", a.HasWarning(stallWarning, "To free them, restart the workers"), true)
		stop()
		f.startWorker(a, 4)
		time.Sleep(5 * time.Second)
		harness.Equal(t, "the quiet tenant's runs", f.workers.QuietRuns.Load(), 1)
		status := a.Queue("q")
		harness.Equal(t, "the unfinished jobs", status.Waiting+status.InFlight, 6)
		harness.Equal(t, "the warnings at the end", warningsOf(a), "")
		for _, line := range []string{"a queue has stalled", "the stall of a queue is over"} {
			harness.Equal(t, "the lines that say "+line, strings.Count(a.Stderr.String(), line), 1)
		}
	})
}

func TestWhichQueuesAreReportedAsStalled(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		want := map[string]string{
			"unserved": "no worker asks for them", "fifo": `tenant "a" holds 1`, "repeats": `tenant "a" holds 1`, "starved": "its workers are stuck in queue hangs",
			"paused": "", "rated": "", "progresses": "", "steps": "", "alone": "", "hangs": "", "empty": "",
		}
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: `
queues:
  - {name: unserved}
  - {name: fifo}
  - {name: repeats, fair_share: true}
  - {name: starved}
  - {name: hangs}
  - {name: paused}
  - {name: rated, limits: {rate: 1/h}}
  - {name: progresses, fair_share: true}
  - {name: steps, fair_share: true, steps: true}
  - {name: alone, fair_share: true}
  - {name: empty}
`})
		a.AdminCall(http.MethodPost, "/v1/queues/paused/pause", "", new(any))
		hang := func(ctx context.Context, m *client.Message) error {
			for i := 0; t.Context().Err() == nil && m.Queue != "rated"; i++ {
				switch m.Queue {
				case "progresses":
					m.SetProgress(i)
				case "steps":
					if _, err := client.Step(ctx, m, fmt.Sprint(i), func(context.Context) (int, error) { return i, nil }); err != nil {
						return err
					}
				case "repeats":
					m.SetProgress(0)
				}
				time.Sleep(10 * time.Second)
			}
			return nil
		}
		for _, queue := range []string{"unserved", "fifo", "repeats", "hangs", "paused", "rated", "progresses", "steps", "alone"} {
			a.Publish(queue, "", api.HeaderKey, "a")
		}
		for _, capsule := range []string{"fifo", "repeats", "queues:hangs,starved", "rated", "progresses", "steps", "alone"} {
			runWorker(t, a, capsule, 1, hang)
		}
		time.Sleep(time.Second)
		for _, queue := range []string{"fifo", "repeats", "starved", "rated", "progresses", "steps"} {
			a.Publish(queue, "", api.HeaderKey, "b")
		}
		a.Publish("alone", "", api.HeaderKey, "a")
		time.Sleep(5*time.Minute + 30*time.Second)
		for queue, says := range want {
			if got := a.HasWarning(fmt.Sprint("queue ", queue, ": "), stallWarning, says); got != (says != "") {
				t.Errorf("queue %s should say %q, but the warnings are:\n%s", queue, says, warningsOf(a))
			}
		}
	})
}
