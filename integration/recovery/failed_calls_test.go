//go:build long

package recovery

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const failedCallsFile = `
queues: [{name: q, fair_share: true, steps: true, history: {max_age: 1h, max_payload: 1KiB}, limits: {max_schedules_per_key: 5}}]
capsules: [{name: q, queues: [q], lease: 1h}]
`

// Each scenario runs without a fault, to count its calls to NATS. It then runs twice for each call, which is first refused and
// then loses its answer. The app repeats a request after a 503 or a 504, as the clients do, and the outcome must be the same.
// The quick run skips the costly scenarios, and fails only the first call of each kind.
func TestEachNATSCallFailsOnce(t *testing.T) {
	for name, scenario := range map[string]func(*faultyRound){
		"steps": storeSteps, "retried steps": retryWithSteps, "sweep": sweepSteps, "signal": sendSignal, "late signal": sendLateSignal,
		"schedule": tickSchedule, "paused schedule": pauseSchedule, "erasure": eraseTenant, "rerun": rerunJobs,
	} {
		if !longtest.Enabled() && slices.Contains([]string{"sweep", "schedule", "paused schedule", "erasure", "rerun"}, name) {
			continue
		}
		harness.RunVirtually(t, name, func(t *testing.T) {
			r := newFaultyRound(t)
			r.play(scenario, harness.CallFault{}) // the first round also creates streams and fills caches
			counts, faults, hits := r.play(scenario, harness.CallFault{}), 0, 0
			for _, kind := range slices.Sorted(maps.Keys(counts)) {
				calls := longtest.Size(1, counts[kind])
				if name == "sweep" { // it waits for ten seconds, so most of its calls are repeated polls
					calls = 1
				}
				for n := 1; n <= calls; n++ {
					for _, lost := range []bool{false, true} {
						faults++
						if r.play(scenario, harness.CallFault{Kind: kind, Number: n, Lost: lost})[kind] >= n {
							hits++
						}
					}
				}
			}
			// A periodic call does not occur in every round.
			t.Logf("%d of %d faults met their call: %v", hits, faults, counts)
			if hits == 0 {
				t.Error("no call has failed")
			}
		})
	}
}

// A faultyRound runs scenarios at an agent that does not lead, so that its requests to the leader can fail too. Each round has
// a new tenant, and leaves the queue empty.
type faultyRound struct {
	*harness.Agent
	steps jetstream.Stream
	proxy *harness.CallProxy
	admin *http.Client

	rounds int
	key    string
	fault  harness.CallFault
	counts map[string]int
}

func newFaultyRound(t *testing.T) *faultyRound {
	server := harness.StartNATS(t)
	r := &faultyRound{proxy: server.CallProxy()}
	leader := harness.StartAgent(t, harness.Settings{ID: "leader", NATS: r.proxy.URL, YAML: failedCallsFile})
	harness.Equal(t, "the leader", leader.Queue("q").Leader, "leader")
	r.Agent = harness.StartAgent(t, harness.Settings{ID: "member", NATS: r.proxy.URL, YAML: failedCallsFile})
	r.admin = &http.Client{Transport: &http.Transport{DialContext: harness.DialSocket(r.Admin), DisableKeepAlives: true}}
	time.Sleep(5 * time.Second) // the agents learn each other's abilities from heartbeats
	var err error
	r.steps, err = server.JetStream().Stream(t.Context(), harness.StepStream)
	harness.Equal(t, "finding the stream of steps", err, nil)
	return r
}

// play runs one round, and returns the number of calls of each kind that could have failed.
func (r *faultyRound) play(scenario func(*faultyRound), fault harness.CallFault) map[string]int {
	r.rounds++
	r.key, r.fault = fmt.Sprint("tenant", r.rounds), fault
	defer func() {
		if r.T.Failed() {
			r.T.Fatalf("the fault was %+v", fault)
		}
	}()
	scenario(r)
	r.App("q").WantEmpty()
	return r.counts
}

// withFault runs the part of a scenario in which a call can fail.
func (r *faultyRound) withFault(part func()) {
	synctest.Wait()
	r.proxy.Arm(r.fault)
	part()
	synctest.Wait()
	r.counts = r.proxy.Disarm()
}

// repeat sends a request until the answer is neither 503 nor 504, and returns the status followed by the body.
func (r *faultyRound) repeat(client *http.Client, method, path, body string, headers ...string) (got string) {
	r.T.Helper()
	harness.Eventually(r.T, method+" "+path+" is answered", harness.Timeout, func() bool {
		answer, text, err := r.Call(client, method, path, []byte(body), headers...)
		if err != nil {
			r.T.Fatalf("%s %s: %v", method, path, err)
		}
		got = fmt.Sprintf("status %d %s", answer.StatusCode, text)
		return answer.StatusCode != http.StatusServiceUnavailable && answer.StatusCode != http.StatusGatewayTimeout
	})
	return got
}

// want repeats a request of the app, and expects a success whose answer has the given text.
func (r *faultyRound) want(method, path, body, text string) {
	r.T.Helper()
	harness.WantText(r.T, r.repeat(r.HTTP, method, path, body), "status 20", text)
}

// start publishes a job of the round's tenant, and takes it.
func (r *faultyRound) start(id string) api.Delivery {
	r.Publish("q", id, api.HeaderKey, r.key, api.HeaderID, id)
	return r.resume(id)
}

// resume takes the next job, which must have the given id, and must not have used up an attempt.
func (r *faultyRound) resume(id string) api.Delivery {
	r.T.Helper()
	d := r.App("q").Hold(1)[0]
	harness.Equal(r.T, "the next job", fmt.Sprintln(d.Key, d.ID, d.Attempt), fmt.Sprintln(r.key, id, 1))
	return d
}

func (r *faultyRound) settle(d api.Delivery, s api.Settlement) {
	r.T.Helper()
	harness.Equal(r.T, "the settlement", r.SettleOne(d, s), api.StatusOK)
}

// leave starts a job, stores its step "draft", and settles it.
func (r *faultyRound) leave(id string, s api.Settlement) uint64 {
	d := r.start(id)
	r.Step(d, "draft", `"kept"`)
	r.settle(d, s)
	return d.Seq
}

// finish expects a job from leave to run again with its step, and acks it.
func (r *faultyRound) finish(id string) {
	r.T.Helper()
	d := r.resume(id)
	r.want("GET", messagePath(d, "steps"), "", `"kept"`)
	r.settle(d, api.Settlement{Result: api.Ack})
}

// storedSteps counts the steps of the round's tenant in NATS.
func (r *faultyRound) storedSteps() int {
	r.T.Helper()
	info, err := r.steps.Info(r.T.Context(), jetstream.WithSubjectFilter("fl.steps.q.step."+r.key+".>"))
	if err != nil {
		r.T.Fatal(err)
	}
	return len(info.State.Subjects)
}

// awaitSteps waits until the tenant has only n steps, for as long as the manual allows.
func (r *faultyRound) awaitSteps(n int) {
	r.T.Helper()
	for end := time.Now().Add(10 * time.Minute); r.storedSteps() > n && time.Now().Before(end); {
		time.Sleep(2 * time.Second)
	}
	harness.Equal(r.T, "the stored steps", r.storedSteps(), n)
}

func messagePath(d api.Delivery, rest string) string { return "/v1/messages/" + d.Token + "/" + rest }

func storeSteps(r *faultyRound) {
	d := r.start("job")
	r.withFault(func() {
		r.want("POST", messagePath(d, "steps/draft/charge?cost=5"), "", `"charged":true`)
		r.want("PUT", messagePath(d, "steps/draft"), `"first"`, `"first"`)
		r.settle(d, api.Settlement{Result: api.Snooze, Delay: "0s", Pause: api.PauseGiveWay})
		d = r.resume("job")
		r.want("GET", messagePath(d, "steps"), "", `"first"`)
		r.want("PUT", messagePath(d, "steps/draft"), `"second"`, `"first"`)
		r.settle(d, api.Settlement{Result: api.Ack})
	})
	r.awaitSteps(0)
}

func retryWithSteps(r *faultyRound) {
	r.leave("dead", api.Settlement{Result: api.Reject})
	r.withFault(r.retryDead)
	r.finish("dead")
	r.AwaitDead("q", 0)
}

func (r *faultyRound) retryDead() {
	harness.WantText(r.T, r.repeat(r.admin, "POST", "/v1/queues/q/dead/retry", `{"all":true}`), "status 200")
}

// A batch that is repeated with its token must leave one copy of each job.
func rerunJobs(r *faultyRound) {
	ack := api.Settlement{Result: api.Ack}
	batch := fmt.Sprintf(`{"seqs":[%d,%d],"token":%q}`, r.leave("first", ack), r.leave("second", ack), r.key)
	r.withFault(func() {
		harness.Eventually(r.T, "both jobs are copied", harness.Timeout, func() bool {
			return strings.Contains(r.repeat(r.admin, "POST", "/v1/queues/q/rerun/batch", batch), `"failed":[]`)
		})
	})
	var ids []string
	for _, d := range r.App("q").Take(2, 2) {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids) // a copy that was refused comes after the other
	harness.Equal(r.T, "the copies", strings.Join(ids, " "), "first second")
}

// A sweep that cannot find out who needs steps must keep them, and a later one must delete the rest.
func sweepSteps(r *faultyRound) {
	r.leave("dead", api.Settlement{Result: api.Reject})
	running := r.start("running")
	r.Step(running, "draft", "1")
	r.leave("cancelled", api.Settlement{Result: api.Snooze, Delay: "1h"})
	harness.WantText(r.T, r.repeat(r.admin, "POST", "/v1/queues/q/cancel", fmt.Sprintf(`{"key":%q,"id":"cancelled"}`, r.key)), "status 200")
	r.withFault(func() { r.awaitSteps(2) })
	harness.Equal(r.T, "the running job's steps", r.Steps(running), "draft=1")
	r.settle(running, api.Settlement{Result: api.Ack})
	r.retryDead()
	r.finish("dead")
}

func sendSignal(r *faultyRound) {
	d, signal := r.start("job"), "/v1/queues/q/signals/go?id=job&key="+r.key
	r.withFault(func() {
		r.want("POST", messagePath(d, "signals/go/wait?timeout=1d"), "", `"until"`)
		r.settle(d, api.Settlement{Result: api.Snooze, Delay: "24h", Pause: api.PauseSignal})
		r.want("POST", signal, `"first"`, "")
		d = r.resume("job")
		r.want("POST", signal, `"second"`, `"duplicate":true`)
		r.want("POST", messagePath(d, "signals/go/wait?timeout=1d"), "", `{"value":"first"}`)
	})
	r.settle(d, api.Settlement{Result: api.Ack})
}

func sendLateSignal(r *faultyRound) {
	d := r.start("job")
	wait := messagePath(d, "signals/go/wait?timeout=10ms")
	r.want("POST", wait, "", `"until"`)
	time.Sleep(10 * time.Millisecond)
	r.withFault(func() {
		r.want("POST", wait, "", `{"timed_out":true}`)
		harness.WantText(r.T, r.repeat(r.HTTP, "POST", "/v1/queues/q/signals/go?id=job&key="+r.key, ""), "status 409", "wait_timed_out")
		r.want("POST", wait, "", `{"timed_out":true}`)
	})
	r.settle(d, api.Settlement{Result: api.Ack})
}

const faultySchedule = "/v1/queues/q/schedules/report"

func (r *faultyRound) setSchedule(every time.Duration) {
	harness.WantText(r.T, r.repeat(r.HTTP, "PUT", faultySchedule, "x", api.HeaderKey, r.key, api.HeaderEvery, every.String()), "status 200")
}

// A pause ends with a resume, and with the deletion of its schedule.
func pauseSchedule(r *faultyRound) {
	r.setSchedule(8760 * time.Hour)
	list := func() string { return r.repeat(r.HTTP, "GET", "/v1/queues/q/schedules?key="+r.key, "") }
	r.withFault(func() {
		for _, action := range []string{"pause", "resume", "pause"} {
			harness.WantText(r.T, r.repeat(r.admin, "POST", faultySchedule+"/"+action+"?key="+r.key, ""), "status 200")
			harness.Equal(r.T, "paused after a "+action, strings.Contains(list(), `"paused"`), action == "pause")
		}
		r.repeat(r.HTTP, "DELETE", faultySchedule+"?key="+r.key, "") // a repetition can get 404
	})
	harness.WantText(r.T, list(), `"schedules":[]`)
}

// A fault can outlast the interval, and then only the latest missed tick is published. But the schedule must go on, repeat
// no tick, and end when it is deleted.
func tickSchedule(r *faultyRound) {
	var ticks []api.Delivery
	app, path := r.App("q"), faultySchedule+"?key="+r.key
	r.withFault(func() {
		r.setSchedule(time.Second)
		ticks = app.Take(2, 1)
		r.repeat(r.HTTP, "DELETE", path, "") // a repetition can get 404
	})
	deleted := time.Now()
	harness.WantText(r.T, r.repeat(r.HTTP, "GET", path, ""), "status 404")
	time.Sleep(2 * time.Second)
	ticks = append(ticks, app.Take(int(r.Queue("q").Waiting), 100)...)
	var previous time.Time
	for _, d := range ticks {
		at := harness.TickTime(r.T, "report", d)
		if d.Key != r.key || !at.After(previous) || at.After(deleted) || d.EnqueuedAt.Before(at) {
			r.T.Errorf("%s of %s was published at %v, after the tick of %v; the schedule was deleted at %v", d.ID, d.Key, d.EnqueuedAt, previous, deleted)
		}
		previous = at
	}
}

func eraseTenant(r *faultyRound) {
	erased, bystander := r.key, r.key+"-bystander"
	r.key = bystander
	r.leave("dead", api.Settlement{Result: api.Reject})
	r.key = erased
	r.leave("done", api.Settlement{Result: api.Ack})
	r.leave("dead", api.Settlement{Result: api.Reject})
	r.leave("asleep", api.Settlement{Result: api.Snooze, Delay: "1h", Pause: api.PauseSleep})
	r.Publish("q", "waiting", api.HeaderKey, erased)
	r.Publish("q", "delayed", api.HeaderKey, erased, api.HeaderDelay, "1h")
	r.setSchedule(8760 * time.Hour)
	tenant := "/v1/queues/q/keys/" + erased
	harness.WantText(r.T, r.repeat(r.admin, "POST", tenant+"/pause", ""), "status 200")

	r.withFault(func() { harness.WantText(r.T, r.repeat(r.admin, "POST", tenant+"/erase", ""), "status 200") })
	harness.Equal(r.T, "the tenant's jobs", r.States("key="+erased), "")
	harness.Equal(r.T, "its steps", r.storedSteps(), 0)
	harness.Equal(r.T, "the dead letters of both tenants", len(r.Dead("q")), 1)
	harness.WantText(r.T, r.repeat(r.HTTP, "GET", faultySchedule+"?key="+erased, ""), "status 404")
	harness.Eventually(r.T, "its delayed job is gone", harness.Timeout, func() bool { return len(harness.DelayedList(r.T, r.Agent, "q").Delayed) == 0 })
	r.settle(r.start("done"), api.Settlement{Result: api.Ack}) // the pause is lifted, and the id is free
	r.key = bystander
	r.retryDead()
	r.finish("dead")
}
