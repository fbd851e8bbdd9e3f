//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// runSteps stores steps for a job and acks it. Like the clients, it repeats a step after a 503.
func runSteps(a *harness.Agent, d api.Delivery, steps, size int) (ok bool) {
	for step, tries := 0, 0; step < steps; tries++ {
		switch status, _, refusal := a.TryStep(d, fmt.Sprint(step), string(harness.OutputOf(size))); {
		case refusal == nil:
			step++
		case status != http.StatusServiceUnavailable || tries > 50:
			a.T.Errorf("job %d: %v", d.Seq, refusal)
			return false
		default:
			time.Sleep(100 * time.Millisecond)
		}
	}
	return a.SettleOne(d, api.Settlement{Result: api.Ack}) == api.StatusOK
}

func TestAQueueWithStepsDrainsWhenNATSIsFull(t *testing.T) {
	for name, limit := range map[string]string{
		"server":  "jetstream {max_file_store: 2MB}\n",
		"account": "accounts {A {jetstream {max_file: 2MB}, users: [{user: a, password: a}]}}\nno_auth_user: a\n",
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTrackedOn(t, harness.StartNATSWith(t, limit), "steps: true")
			var accepted, done atomic.Int32
			fill := func() {
				for range 1000 {
					if _, refusal := q.Leader.TryPublish("q", strings.Repeat("x", 20_000)); refusal != nil {
						return
					}
					accepted.Add(1)
				}
			}
			fill()
			for round := 0; done.Load() < accepted.Load() && !t.Failed(); round++ {
				var running sync.WaitGroup
				for _, d := range q.Member.App("q").Hold(min(20, int(accepted.Load()-done.Load()))) {
					running.Go(func() { // together, these steps are larger than the reserve
						if runSteps(q.Member, d, 3, 30_000) {
							done.Add(1)
						}
						if round == 0 {
							fill() // a publisher competes for the freed space
						}
					})
				}
				running.Wait()
			}
			time.Sleep(2 * sweepTime)
			harness.Equal(t, "messages left of the steps and the reserve", q.Server.StoredIn(harness.StepStream), 0)
			q.Leader.Publish("q", "again")
		})
	}
}

// NATS sets no space aside for a stream with a size.
func TestAQueueWithSizesDrainsWhenAnotherStreamFillsNATS(t *testing.T) {
	for name, idle := range map[string]time.Duration{"at once": 0, "after an idle time": 3 * sweepTime} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			const jobs = 40
			q := harness.StartTrackedOn(t, harness.StartNATSWith(t, "jetstream {max_file_store: 24MB}\n"),
				"steps: true, limits: {max_bytes: 4MiB}, storage: {step_bytes: 16MiB}")
			js := q.JetStream()
			if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "OTHER"}); err != nil {
				t.Fatal(err)
			}
			q.Leader.Submit("first")
			q.Leader.RunNext(api.Settlement{Result: api.Ack})
			time.Sleep(idle)
			q.Leader.Batch("q", harness.BatchJobs(jobs, "job", harness.BatchJob{})...)
			for err := error(nil); err == nil; {
				_, err = js.Publish(t.Context(), "OTHER", make([]byte, 32<<10))
			}
			for range jobs {
				if !runSteps(q.Member, q.Member.App("q").Hold(1)[0], 2, 10_000) {
					t.FailNow()
				}
			}
			q.Member.App("q").WantEmpty()
		})
	}
}

func TestStepsOfEndedJobsNeverFillTheirStream(t *testing.T) {
	withSteps(t, "steps: true, storage: {step_bytes: 1MiB}", func(_ *testing.T, q *harness.TrackedQueue) {
		for i := range 12 {
			d := startWithStep(q.Member, fmt.Sprint(i))
			q.Member.Step(d, "b", string(harness.OutputOf(200_000)))
			q.Leader.SettleOne(d, api.Settlement{Result: api.Ack}) // this agent knows of no steps, so it deletes none
		}
	})
}

func TestDeadLettersStayWhileABackupHoldsThem(t *testing.T) {
	for _, command := range []string{"dead retry q --all", "dead retry q --id x", "dead purge q --yes", "dead purge q --key a --yes", "dead purge q --id x --yes"} {
		withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
			q.Member.SettleOne(startWithStep(q.Member, "x", api.HeaderKey, "a"), api.Settlement{Result: api.Reject})
			bucket := <-q.JetStream().KeyValueStoreNames(t.Context()).Name()
			q.Server.Publisher()("$KV."+bucket+".backup.hold.test", "") // it lasts for ten seconds
			time.Sleep(8 * time.Second)
			var call sync.WaitGroup
			call.Go(func() { q.Member.MustRun(strings.Fields(command)...) })
			time.Sleep(time.Second)
			harness.Equal(t, command+": dead letters during the hold", q.Server.StoredIn("FL_DEAD_q"), 1)
			call.Wait()
			harness.Equal(t, command+": dead letters afterwards", q.Server.StoredIn("FL_DEAD_q"), 0)
		})
	}
}

func TestJobsThatSleepBetweenStepsDrainAFullNATS(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTrackedOn(t, harness.StartNATSWith(t, "jetstream {max_file_store: 2MB}\n"), "steps: true").Leader
		left := 0
		for ; left < 100; left++ {
			if _, refusal := a.TryPublish("q", strings.Repeat("x", 40_000)); refusal != nil {
				break
			}
		}
		for left > 0 {
			d, name, then := a.App("q").Hold(1)[0], "first", api.Settlement{Result: api.Snooze, Delay: "8s", Pause: api.PauseSleep}
			if a.Steps(d) != "" {
				name, then, left = "last", api.Settlement{Result: api.Ack}, left-1
			}
			status, _, refusal := a.TryStep(d, name, string(harness.OutputOf(100_000)))
			if paused := status == http.StatusConflict && name == "first"; refusal != nil && !paused || d.Attempt != 1 {
				t.Fatalf("with %d jobs left, the %s step in attempt %d: %v", left, name, d.Attempt, refusal)
			}
			a.SettleOne(d, then)
		}
	})
}
