//go:build long

package scale

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// These tests check that an app with 100,000 jobs a day needs no operator. They divide the sizes of the file from init
// and the numbers of jobs by the same factor. What a quiet tenant keeps beside a busy one is tested in the suite
// behaviour, by TestOneTenantCannotTakeTheStorage.

const jobsPerDay = 100_000

// traceback makes a dead letter take 4.3 KB.
var traceback = "ValueError: no such order\n" + strings.Repeat("  File \"shop/tasks.py\", line 81, in charge\n", 74)

// yearRows lists what can happen to an app in a year.
var yearRows = []struct {
	name string
	run  func(*ordinaryApp)
}{
	{"0.1% die", func(a *ordinaryApp) { a.liveThroughAYear(jobsPerDay / 1000) }},
	{"0.5% die", func(a *ordinaryApp) { a.liveThroughAYear(jobsPerDay / 200) }},
	{"5% die", func(a *ordinaryApp) { a.liveThroughAYear(jobsPerDay / 20) }},
	{"40,000 die with locks", func(a *ordinaryApp) { a.dieWithLocks(40_000) }},
	{"400,000 die with locks", func(a *ordinaryApp) { a.dieWithLocks(400_000) }},
	{"20,000 die with steps", (*ordinaryApp).dieWithSteps},
	{"an outage of six hours", (*ordinaryApp).retryAfterAnOutage},
	{"640,000 back off", func(a *ordinaryApp) { a.waitInBulk(640_000, backOff, "high") }},
	{"50,000 back off", func(a *ordinaryApp) { a.waitInBulk(50_000, backOff, "medium") }},
	{"85,000 sleep", func(a *ordinaryApp) { a.waitInBulk(85_000, sleepForWeeks, "medium") }},
	{"an import without workers", func(a *ordinaryApp) {
		a.publish(a.scaled(300_000+jobsPerDay*60/24), "import", "")
		a.finish("import")
	}},
	{"a framework retries 50,000", (*ordinaryApp).retryAsCeleryDoes},
	{"an import publishes follow-ups", (*ordinaryApp).importWithFollowUps},
	{"parents wait for children", (*ordinaryApp).joinChildren},
	{"approvals fill the steps", (*ordinaryApp).awaitApprovals},
	{"100 slots", func(a *ordinaryApp) {
		a.publish(100, "good", "")
		a.worker.Ack(a.worker.Hold(100)...)
		a.worker.Flush()
	}},
}

// quickRows lists the rows that the quick run tries, each with one shape.
var quickRows = []string{"0.5% die", "50,000 back off", "an import publishes follow-ups", "approvals fill the steps", "100 slots"}

// shapesToTry returns the shapes of app for a row. At full size, that is the one that needs the most memory.
func shapesToTry(row int) []appShape {
	switch {
	case harness.AtFullSize():
		return appShapes[2:3]
	case longtest.Enabled():
		return appShapes
	}
	return []appShape{appShapes[row%len(appShapes)]}
}

func TestAYearWithoutAnOperator(t *testing.T) {
	file, scale := fileFromInit(t), harness.BySize(1, 256)
	for i, row := range yearRows {
		if !longtest.Enabled() && !slices.Contains(quickRows, row.name) {
			continue
		}
		for _, shape := range shapesToTry(i) {
			t.Run(row.name+"/"+shape.name, func(t *testing.T) {
				harness.VirtualUnlessFullSize(t, func(t *testing.T) {
					a := startOrdinaryApp(t, shape, file, scale)
					row.run(a)
					a.logPeakMemory()
				})
			})
		}
	}
}

// That file has no ring, so the jobs that find no room among the dead letters must stay in their queue.
func TestAYearWithAnOlderFileFromInit(t *testing.T) {
	file := harness.ReadText(t, "testdata/init-0.7.0.yaml")
	for _, shape := range appShapes[:harness.BySize(1, longtest.Size(1, 3))] {
		t.Run(shape.name, func(t *testing.T) {
			harness.VirtualUnlessFullSize(t, func(t *testing.T) {
				a := startOrdinaryApp(t, shape, file, harness.BySize(1, 64))
				a.handlers["bad"] = die
				a.publish(a.scaled(40_000), "bad", "")
				a.finish("bad")
				a.wantFullSpeed("medium")
				harness.Eventually(t, "every failed job is kept", harness.Timeout, func() bool {
					status := a.agent.Queue("q")
					return status.Delayed > 0 && int(status.Dead+status.Delayed) == a.runs["bad"]
				})
			})
		})
	}
}

// A sleeping job keeps the start of its stream in place, while a million tenants come and go behind it.
// Their finished jobs stay until the list of them crowds the journal. From then on, the stream must not grow.
func TestAYearOfPassingTenantsLevelsOff(t *testing.T) {
	harness.Slow(t)
	file := fileFromInit(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		a := startOrdinaryApp(t, appShapes[2], file, harness.BySize(1, 64))
		a.handlers["sleeper"] = sleepForWeeks
		a.publish(1, "sleeper", "")
		for round := 1; round <= 100; round++ {
			a.publish(a.scaled(10_000), "good", "")
			a.finish("good")
			if round%10 == 0 && !harness.IsVirtual() {
				t.Logf("after %d tenants, the peak memory of NATS is %d MiB", a.published, harness.HighWaterMiB(&harness.Agent{Process: a.server.Process}))
			}
		}
		toleratedJobs := a.scaled(530_000)
		js := a.server.JetStream()
		harness.Eventually(t, "the older finished jobs have left the stream", time.Minute, func() bool {
			time.Sleep(5 * time.Second)
			stream, err := js.Stream(t.Context(), "FL_Q_q")
			return err == nil && int(stream.CachedInfo().State.NumSubjects) <= toleratedJobs+1
		})
		a.logPeakMemory()
	})
}

// The sizes from init admit more retrying users than the chart's memory limit holds, so the warning must come in time.
func TestAYearsWorstOutageWarnsOfMemoryInTime(t *testing.T) {
	harness.BenchmarkOnly(t)
	const chartLimitMiB, hoursToReact = 512, 12
	a := startOrdinaryApp(t, appShapes[2], fileFromInit(t), 1)
	a.settings.Env = []string{fmt.Sprint("GOMEMLIMIT=", chartLimitMiB*8/10, "MiB")}
	a.deploy()
	a.handlers["waiter"] = backOff
	failForAnHour := func() {
		a.publish(jobsPerDay/24, "waiter", "")
		a.workUntil(harness.Timeout, func() bool { return a.runs["waiter"] == a.published })
		if a.measureMemory(); a.peakMiB > chartLimitMiB {
			t.Fatalf("the leader needs %d MiB for %d users", a.peakMiB, a.published)
		}
	}
	for a.agent.Queue("q").MemoryNeededBytes == 0 {
		failForAnHour()
	}
	t.Logf("the warning came with %d users, at %d MiB", a.published, a.peakMiB)
	for range hoursToReact {
		failForAnHour()
	}
	t.Logf("%d hours later, the peak is %d MiB", hoursToReact, a.peakMiB)
}

// Without tenants, the jobs fit into the memory that the chart requests. With a key for each user, they fit into its limit.
func TestAYearsWorstStormFitsIntoTheChartsMemory(t *testing.T) {
	harness.BenchmarkOnly(t)
	for shape, limitMiB := range map[int]int{0: 256, 2: 512} {
		t.Run(appShapes[shape].name, func(t *testing.T) {
			a := startOrdinaryApp(t, appShapes[shape], fileFromInit(t), 1)
			a.handlers["bad"] = die
			a.publish(155_000, "bad", "")
			a.finish("bad")
			a.wantFullSpeed("medium")
			waiting := a.agent.Queue("q").FailedWaiting
			a.measureMemory()
			if t.Logf("%d failed jobs wait, and the peak is %d MiB", waiting, a.peakMiB); waiting < 94_000 || a.peakMiB > limitMiB {
				t.Fail()
			}
		})
	}
}

func die(api.Delivery) api.Settlement { return api.Settlement{Result: api.Reject, Reason: traceback} }

func backOff(api.Delivery) api.Settlement {
	return api.Settlement{Result: api.Nack, Delay: "8h", Reason: traceback}
}

func sleepForWeeks(api.Delivery) api.Settlement {
	return api.Settlement{Result: api.Snooze, Pause: api.PauseSleep, Delay: "1000h"}
}

// liveThroughAYear runs a year's failures, month by month, behind one sleeping job. Good jobs leave nothing behind, so
// a sample stands for them. No dead letter has the time to expire, which makes this harder than a real year.
func (a *ordinaryApp) liveThroughAYear(deathsPerDay int) {
	a.shortenTheWeek()
	a.handlers["bad"], a.handlers["sleeper"] = die, sleepForWeeks
	a.publish(1, "sleeper", "")
	for range longtest.Size(2, 12) {
		a.publish(a.scaled(31*deathsPerDay), "bad", "")
		a.publish(a.scaled(jobsPerDay/20), "good", "")
		a.finish("bad")
		a.finish("good")
		time.Sleep(time.Second)
	}
	a.wantFullSpeed("medium")
	a.wantNoFailedJobWaits()
	harness.Equal(a.T, "the runs of the sleeping job", a.runs["sleeper"], 1)
}

// shortenTheWeek lets the ring drop a job after a second.
func (a *ordinaryApp) shortenTheWeek() {
	a.settings.YAML = strings.ReplaceAll(a.settings.YAML, "{overflow: ring}", "{overflow: ring, min_age: 1s}")
	a.deploy()
}

// outlastAStorm checks that the failed jobs of a storm are kept for a week, and then need no operator.
func (a *ordinaryApp) outlastAStorm() {
	a.wantFullSpeed("medium")
	harness.Eventually(a.T, "every failed job is kept", harness.Timeout, func() bool {
		kept := 0
		for _, name := range a.queues {
			status := a.agent.Queue(name)
			kept += int(status.Dead + status.Delayed)
		}
		return kept == a.runs["bad"]
	})
	a.shortenTheWeek()
	a.wantNoFailedJobWaits()
}

func (a *ordinaryApp) wantNoFailedJobWaits() {
	harness.Eventually(a.T, "all failed jobs have left the queue, and nothing needs an operator", 10*harness.Timeout, func() bool {
		status := a.agent.Queue("q")
		return status.Delayed <= uint64(a.open["sleeper"]) && status.Dead > 0 && len(status.AtShare)+len(status.Problems) == 0
	})
}

// dieWithLocks lets jobs die that share 50 locks, so a failed job that kept its lock would stop the others.
func (a *ordinaryApp) dieWithLocks(n int) {
	a.handlers["bad"] = die
	const atOnce = 40_000
	for range n / atOnce {
		for lock := range 50 {
			a.publish(a.scaled(atOnce/50), "bad", fmt.Sprintf(`,"lock":"order-%d"`, lock))
		}
		a.finish("bad")
	}
	a.outlastAStorm()
}

var largeStep = string(harness.OutputOf(40_000))

// scaleSlots keeps the steps of the running jobs in proportion to their stream.
func (a *ordinaryApp) scaleSlots() { a.slots = a.scaled(a.slots) }

func (a *ordinaryApp) dieWithSteps() {
	a.scaleSlots()
	a.handlers["bad"] = func(d api.Delivery) api.Settlement {
		time.Sleep(time.Duration(a.scale) * time.Millisecond)
		a.agent.Step(d, "read", largeStep)
		return die(d)
	}
	a.publish(a.scaled(20_000), "bad", "")
	a.finish("bad")
	a.outlastAStorm()
}

func (a *ordinaryApp) retryAfterAnOutage() {
	a.handlers["call"] = func(d api.Delivery) api.Settlement {
		if d.Attempt == 1 {
			return api.Settlement{Result: api.Nack, Reason: traceback}
		}
		return api.Settlement{Result: api.Ack}
	}
	a.publish(a.scaled(jobsPerDay/4), "call", "")
	a.workWhileFast()
	a.wantFullSpeed("medium")
	a.drain("call")
}

// waitInBulk lets n jobs wait for a long time. None may wake early, and good jobs of the given level keep their speed.
func (a *ordinaryApp) waitInBulk(n int, wait func(api.Delivery) api.Settlement, level string) {
	a.handlers["waiter"] = func(d api.Delivery) api.Settlement {
		a.ended[d.ID] = true
		return wait(d)
	}
	a.publish(a.scaled(n), "waiter", "")
	a.workWhileFast()
	a.wantFullSpeed(level)
	a.workWhileFast()
}

// retryAsCeleryDoes acks each failed task, and publishes its retry as a delayed job.
func (a *ordinaryApp) retryAsCeleryDoes() {
	a.handlers["task"] = func(d api.Delivery) api.Settlement {
		a.publishFrom(d, "retry", api.HeaderDelay, fmt.Sprint(harness.BySize(55, 5), "s"), "Fairlead-Header-Task", strings.Repeat("x", 700))
		return api.Settlement{Result: api.Ack}
	}
	a.publish(a.scaled(50_000), "task", "")
	a.finish("task")
	a.drain("retry")
}

// importWithFollowUps fills the queue until the import is refused. A follow-up must find room while its job still runs.
func (a *ordinaryApp) importWithFollowUps() {
	a.handlers["import"] = func(d api.Delivery) api.Settlement {
		if a.runs["import"] <= 300 { // later ones would find the room that finished jobs have left
			a.publishFrom(d, "follow-up")
		}
		return api.Settlement{Result: api.Ack}
	}
	for a.offer(a.scaled(50_000), "import", "") == 0 {
	}
	a.finish("import")
	a.finish("follow-up")
}

// storeAndWait stores a large step unless the job has it, and then waits for a signal. begun is called after the step.
func (a *ordinaryApp) storeAndWait(begun func(api.Delivery)) func(api.Delivery) api.Settlement {
	a.scaleSlots()
	calls := map[string]int{}
	return func(d api.Delivery) api.Settlement {
		if a.agent.Steps(d) == "" {
			if calls[d.ID]++; calls[d.ID] > 2 {
				a.Fatalf("job %s keeps repeating its paid call", d.ID)
			}
			if status, _, refusal := a.agent.TryStep(d, "read", largeStep); status == http.StatusConflict {
				return api.Settlement{}
			} else if refusal != nil {
				a.Fatal(refusal)
			}
			begun(d)
		}
		var wait api.SignalWait
		a.post("/v1/messages/"+d.Token+"/signals/done/wait?timeout=72h", &wait)
		if wait.Value == nil {
			return api.Settlement{Result: api.Snooze, Pause: api.PauseSignal, Delay: "72h"}
		}
		a.agent.Step(d, "write", "true")
		return api.Settlement{Result: api.Ack}
	}
}

func (a *ordinaryApp) post(path string, result any) {
	a.Helper()
	answer, text, err := a.agent.Call(a.agent.HTTP, "POST", path, nil)
	if err != nil || answer.StatusCode > http.StatusCreated || json.Unmarshal(text, result) != nil {
		a.Fatalf("%s: %s %v", path, text, err)
	}
}

func (a *ordinaryApp) signal(to api.Delivery) {
	a.Helper()
	a.post(fmt.Sprintf("/v1/queues/%s/signals/done?seq=%d", to.Queue, to.Seq), new(api.Signalled))
}

func (a *ordinaryApp) joinChildren() {
	parents := map[string]api.Delivery{}
	a.handlers["parent"] = a.storeAndWait(func(d api.Delivery) {
		parents["child"+d.ID] = d
		a.publishFrom(d, "child")
	})
	a.handlers["child"] = func(d api.Delivery) api.Settlement {
		a.signal(parents[d.ID])
		return api.Settlement{Result: api.Ack}
	}
	a.publish(a.scaled(1600), "parent", "")
	a.finish("parent")
}

// awaitApprovals publishes more jobs than the stream of steps can hold. Nobody approves one until no more of them start.
func (a *ordinaryApp) awaitApprovals() {
	var waiting []api.Delivery
	a.handlers["review"] = a.storeAndWait(func(d api.Delivery) { waiting = append(waiting, d) })
	a.publish(a.scaled(9000), "review", "")
	// In real time, slow starts would need 40 minutes to fill the stream.
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end) && a.workOnce(35*time.Second) > 0; {
	}
	a.workUntil(time.Minute, func() bool {
		for _, d := range waiting {
			a.signal(d)
		}
		waiting = nil
		return a.open["review"] == 0
	})
}
