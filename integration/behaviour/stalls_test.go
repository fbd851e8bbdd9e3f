//go:build long

package behaviour

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// stallWarning is a part of every warning about a stall.
const stallWarning = "five minutes"

func warningsOf(a *harness.Agent) string { return strings.Join(a.Warnings(), "\n") }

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
		harness.Equal(t, "the early advice", warningsOf(a), `queue q: slow jobs of tenant "busy" hold 4 of the 4 busy slots while other tenants wait. `+
			`Turns cannot free a slot: set a timeout, or limit the tenant with a plan's in_flight`)
		time.Sleep(15 * time.Second)
		harness.Equal(t, "the warnings", warningsOf(a), `queue q: no job has started or ended for five minutes, while other tenants wait. Of its 4 busy slots, `+
			`tenant "busy" holds 4. If these jobs hang, restart their workers. For later jobs, set a timeout, or limit the tenant with a plan's in_flight`)
		_, _, code := harness.Command(t, a, "status", "--fail-on-warning")
		harness.Equal(t, "the exit code", code, 1)

		a.Reload("    steps: ", "    plans: {default: {in_flight: 2}}\n    timeout: 30m\n    steps: ", "reloaded")
		time.Sleep(time.Minute)
		harness.Equal(t, "the warnings within the new timeout", warningsOf(a), "")
		time.Sleep(25 * time.Minute) // the timeout does not end jobs that started without it
		harness.Equal(t, "the advice is only what is left", strings.HasSuffix(warningsOf(a), "holds 4. If these jobs hang, restart their workers"), true)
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
			"keyless": "", "timed": "", "behind-timed": "", "exports": "", "busy": "", "last": "",
		}
		onlyLogged := map[string]string{"alone": `tenant \"a\" holds 1`, "keyless": "jobs without a tenant hold 1", "timed": "holds 1", "behind-timed": "stuck in queue timed"}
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
  - {name: keyless}
  - {name: timed, fair_share: true, timeout: 24h}
  - {name: behind-timed}
  - {name: exports}
  - {name: busy}
  - {name: last}
capsules: [{name: strict, queues: [exports, busy, last]}]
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
				case "busy":
					time.Sleep(10 * time.Second)
					return nil
				case "repeats":
					m.SetProgress(0)
				}
				time.Sleep(10 * time.Second)
			}
			return nil
		}
		for _, queue := range []string{"unserved", "fifo", "repeats", "hangs", "paused", "rated", "progresses", "steps", "alone", "timed", "exports"} {
			a.Publish(queue, "", api.HeaderKey, "a")
		}
		a.Batch("keyless", harness.BatchJobs(2, "", harness.BatchJob{})...)
		a.Batch("busy", harness.BatchJobs(50, "", harness.BatchJob{})...)
		runWorker(t, a, "strict", 2, hang)
		for _, capsule := range []string{"fifo", "repeats", "queues:hangs,starved", "rated", "progresses", "steps", "alone", "keyless", "queues:timed,behind-timed"} {
			runWorker(t, a, capsule, 1, hang)
		}
		time.Sleep(time.Second)
		for _, queue := range []string{"fifo", "repeats", "starved", "rated", "progresses", "steps", "timed", "behind-timed", "last"} {
			a.Publish(queue, "", api.HeaderKey, "b")
		}
		a.Publish("alone", "", api.HeaderKey, "a")
		time.Sleep(5*time.Minute + 30*time.Second)
		for queue, says := range want {
			if got := a.HasWarning(fmt.Sprint("queue ", queue, ": "), stallWarning, says); got != (says != "") {
				t.Errorf("queue %s should say %q, but the warnings are:\n%s", queue, says, warningsOf(a))
			}
			says += onlyLogged[queue]
			isLogged := slices.ContainsFunc(strings.Split(a.Stderr.String(), "\n"), func(line string) bool {
				return strings.Contains(line, "a queue has stalled: queue="+queue+" ") && strings.Contains(line, onlyLogged[queue])
			})
			harness.Equal(t, "the log has the stall of "+queue, isLogged, says != "")
		}
	})
}
