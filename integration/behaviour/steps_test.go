//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// sweepTime is longer than the pause between two sweeps of a small stream.
const sweepTime = 25 * time.Second

// withSteps runs f in virtual time, on a queue that has steps and the given further settings.
func withSteps(t *testing.T, settings string, f func(t *testing.T, q *harness.TrackedQueue)) {
	t.Helper()
	harness.Virtually(t, func(t *testing.T) {
		f(t, harness.StartTracked(t, "fair_share: true, retry: {backoff: [0s]}, "+settings))
	})
}

// startWithStep publishes a job with the given id, takes it, and stores the step a=1.
func startWithStep(a *harness.Agent, id string, headers ...string) api.Delivery {
	a.T.Helper()
	a.Submit(id, headers...)
	d := a.App("q").Hold(1)[0]
	a.Step(d, "a", "1")
	return d
}

func wantRefusal(t *testing.T, a *harness.Agent, d api.Delivery, name, value string, code api.Code, words ...string) {
	t.Helper()
	if _, _, refusal := a.TryStep(d, name, value); refusal == nil || refusal.Code != code {
		t.Errorf("step %.20s: %v, want %s", name, refusal, code)
	} else {
		harness.WantMentions(t, "the error", refusal.Message, words...)
	}
}

// postAsOperator sends a request about the queue "q" to the admin socket, and returns the response.
func postAsOperator[T any](a *harness.Agent, path, body string) (v T) {
	a.T.Helper()
	if err := a.AdminCall("POST", "/v1/queues/q"+path, body, &v); err != nil {
		a.T.Fatal(err)
	}
	return v
}

func retryDead(a *harness.Agent, seq uint64, restart bool) uint64 {
	a.T.Helper()
	body := fmt.Sprintf(`{"seqs":[%d],"restart":%t}`, seq, restart)
	return postAsOperator[api.DeadRetried](a, "/dead/retry", body).Jobs[0].Seq
}

func TestStepsSurviveRetriesSnoozesAndCrashes(t *testing.T) {
	withSteps(t, "steps: true, ack_wait: 3s", func(t *testing.T, q *harness.TrackedQueue) {
		d := startWithStep(q.Member, "x")
		want := "a=1"
		for i, end := range []func(){
			func() { q.Member.SettleOne(d, api.Settlement{Result: api.Nack}) },
			func() {
				q.Member.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "30s"})
				time.Sleep(30 * time.Second)
			},
			q.Crash,
		} {
			name := []string{"../b", "é %?#", "."}[i]
			q.Member.Step(d, name, `{ "n": [1e400, "<"] }`)
			want += " " + name + `={"n":[1e400,"<"]}`
			end()
			d = q.Leader.App("q").Hold(1)[0]
			harness.Equal(t, "the steps", q.Leader.Steps(d), want)
			harness.Equal(t, "the steps at another agent", q.Member.Steps(d), want)
		}
		q.Leader.SettleOne(d, api.Settlement{Result: api.Ack})
		time.Sleep(time.Second)
		harness.Equal(t, "steps after the ack", q.Server.StoredIn(harness.StepStream), 0)
	})
}

func TestTheFirstValueOfAStepWins(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		d := startWithStep(q.Member, "x")
		var writers sync.WaitGroup
		statuses, values := make([]int, 10), make([]string, 10)
		for i := range values {
			writers.Go(func() {
				statuses[i], values[i], _ = []*harness.Agent{q.Member, q.Leader}[i%2].TryStep(d, "b", fmt.Sprint(i))
			})
		}
		writers.Wait()
		for i := range values {
			harness.Equal(t, "the value", values[i], values[0])
			harness.Equal(t, "the step counts as new", statuses[i] == http.StatusCreated, values[0] == fmt.Sprint(i))
		}
	})
}

func TestStepsNeedNoLeader(t *testing.T) {
	withSteps(t, "steps: {give_way: 1s}", func(t *testing.T, q *harness.TrackedQueue) {
		q.Member.Submit("x")
		d := q.Member.App("q").Hold(1)[0]
		q.Leader.Kill()
		q.Member.Step(d, "a", "null")
		harness.Equal(t, "the steps", q.Member.Steps(d), "a=null")
		harness.Equal(t, "giving way", q.Member.GivesWay(d), false)
	})
}

func TestAJobWithAReusedIDStartsWithoutSteps(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		a.SettleOne(startWithStep(a, "x"), api.Settlement{Result: api.Snooze, Delay: "1h"})
		a.SettleOne(startWithStep(a, "x", api.HeaderReplace, "true"), api.Settlement{Result: api.Reject})
		startWithStep(a, "x", api.HeaderDedup, "none")
	})
}

func TestTheLimitsOfSteps(t *testing.T) {
	withSteps(t, "steps: {max_bytes: 300KiB}", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d := startWithStep(a, "sizes")
		a.Step(d, strings.Repeat("n", api.MaxStepName), string(harness.OutputOf(api.MaxStepValue)))
		wantRefusal(t, a, d, strings.Repeat("n", api.MaxStepName+1), "1", api.CodePayloadTooLarge, "name", "128")
		wantRefusal(t, a, d, "large", string(harness.OutputOf(api.MaxStepValue+1)), api.CodePayloadTooLarge, "large")
		wantRefusal(t, a, d, "deep", strings.Repeat("[", 2000)+strings.Repeat("]", 2000), api.CodePayloadTooLarge, "nested")
		for _, value := range []string{"", "text", "1 2", "\"\xff\""} {
			wantRefusal(t, a, d, "bad", value, api.CodeBadRequest, "not JSON")
		}
		left := 300<<10 - api.MaxStepValue - 1
		for _, at := range []*harness.Agent{a, q.Leader} {
			wantRefusal(t, at, d, "total", string(harness.OutputOf(left+1)), api.CodePayloadTooLarge, "total", "max_bytes")
		}
		a.Step(d, "total", string(harness.OutputOf(left)))

		d = startWithStep(a, "count")
		for i := range api.MaxSteps - 1 {
			a.Step(d, fmt.Sprint(i), "0")
		}
		a.SettleOne(d, api.Settlement{Result: api.Nack})
		d = a.App("q").Hold(1)[0]
		wantRefusal(t, a, d, "one more", "0", api.CodePayloadTooLarge, "one more", "1000")
		if status, stored, _ := a.TryStep(d, "a", "2"); status != http.StatusOK || stored != "1" {
			t.Errorf("a stored step at the limit: %d %s", status, stored)
		}
	})
}

func TestAFullStreamRefusesNewStepsAndKeepsOldOnes(t *testing.T) {
	withSteps(t, "steps: {max_bytes: 8MiB}, storage: {step_bytes: 1MiB}", func(t *testing.T, q *harness.TrackedQueue) {
		a, large := q.Member, string(harness.OutputOf(api.MaxStepValue))
		d := startWithStep(a, "x")
		for _, name := range []string{"b", "c", "d"} {
			a.Step(d, name, large)
		}
		wantRefusal(t, a, d, "e", large, api.CodeQueueFull, "step_bytes")
		if status, stored, refusal := a.TryStep(d, "a", large); status != http.StatusOK || stored != "1" {
			t.Errorf("a stored step: %d %.20s %v", status, stored, refusal)
		}
	})
}

func TestAFullStreamOfStepsRefusesARetryBeforeItQueuesTheJob(t *testing.T) {
	withSteps(t, "steps: {max_bytes: 8MiB}, storage: {step_bytes: 1MiB}", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d := startWithStep(a, "x")
		for n, size := 0, api.MaxStepValue; size >= 2; n++ {
			if _, _, refusal := a.TryStep(d, fmt.Sprint(n), string(harness.OutputOf(size))); refusal != nil {
				size /= 2
			}
		}
		a.SettleOne(d, api.Settlement{Result: api.Reject})
		refusal := a.AdminCall("POST", "/v1/queues/q/dead/retry", `{"all":true}`, new(api.DeadRetried))
		harness.Equal(t, "the code", refusal.Code, api.CodeQueueFull)
		harness.WantMentions(t, "the error", refusal.Message, "step_bytes", "restart")
		harness.Equal(t, "the jobs", a.States("id=x"), "x:dead")
		retryDead(a, d.Seq, true)
	})
}

func TestStepsStayWhileTheStreamOfDeadLettersIsMissing(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		q.Member.SettleOne(startWithStep(q.Member, "x"), api.Settlement{Result: api.Reject})
		if err := q.JetStream().DeleteStream(t.Context(), "FL_DEAD_q"); err != nil { // NATS answers alike if it cannot load the stream
			t.Fatal(err)
		}
		time.Sleep(sweepTime)
		harness.Equal(t, "stored steps", q.Server.StoredIn(harness.StepStream), 1)
	})
}

func TestAJobFromASourceIgnoresTheStepsHeaderOfItsOrigin(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		server.CreateStream("ORDERS", "orders.>")
		a := harness.StartTrackedOn(t, server, `steps: true, sources: [{stream: ORDERS, subject: "orders.>"}]`).Member
		server.Publisher()("orders.new", "x", "Fairlead-Steps", "1-1")
		d := a.App("q").Hold(1)[0]
		a.Step(d, "a", "1")
		a.SettleOne(d, api.Settlement{Result: api.Reject})
		retryDead(a, d.Seq, false)
		harness.Equal(t, "the steps", a.Steps(a.App("q").Hold(1)[0]), "a=1")
	})
}

func TestADeliveryThatIsOverCannotStoreSteps(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		for status, end := range map[api.Status]func(d api.Delivery){
			api.StatusAlreadySettled: func(d api.Delivery) { a.SettleOne(d, api.Settlement{Result: api.Ack}) },
			api.StatusCancelled:      func(d api.Delivery) { a.MustRun("cancel", "q", "--id", d.ID); time.Sleep(2 * time.Second) },
			api.StatusExpired:        func(api.Delivery) { time.Sleep(11 * time.Second) },
		} {
			d := startWithStep(a, string(status), api.HeaderTimeout, "10s", api.HeaderTTL, "10s")
			end(d)
			wantRefusal(t, a, d, "late", "1", api.Code(status))
			wantRefusal(t, q.Leader, d, "late", "1", api.Code(status))
		}
		wantRefusal(t, a, api.Delivery{Token: "nonsense"}, "a", "1", api.CodeUnknownToken)
	})
}

func TestStepsNeedTheirSetting(t *testing.T) {
	withSteps(t, "history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
		q.Member.Submit("x")
		d := q.Member.App("q").Hold(1)[0]
		wantRefusal(t, q.Member, d, "a", "1", api.CodeNeedsSteps, "steps: true")
		q.Member.WantJobCallError("GET", "/v1/messages/"+d.Token+"/steps", "", api.CodeNeedsSteps, "steps: true")
		harness.Equal(t, "giving way", q.Member.GivesWay(d) || !d.GiveWayAt.IsZero(), false)
	})
}

func TestAFailedReadOfStepsIsAnError(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		d := startWithStep(q.Member, "x")
		if err := q.JetStream().DeleteStream(t.Context(), harness.StepStream); err != nil {
			t.Fatal(err)
		}
		q.Member.WantJobCallError("GET", "/v1/messages/"+d.Token+"/steps", "", api.CodeBroker, "steps")
		wantRefusal(t, q.Member, d, "b", "1", api.CodeBroker, "steps", "setup")
		harness.Equal(t, "a lookup", q.Member.JobBySeq(d.Seq).State, api.JobRunning)
	})
}

func TestARetriedDeadLetterKeepsItsSteps(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d, want := startWithStep(a, "x"), "a=1"
		for _, name := range []string{"b", "c"} {
			a.SettleOne(d, api.Settlement{Result: api.Reject})
			time.Sleep(sweepTime)
			var dead api.Job
			a.Get(fmt.Sprintf("%s/%d?payload=true", harness.JobsPath, d.Seq), &dead)
			harness.Equal(t, "the dead job's steps", harness.StepsText(dead.Steps), want)
			seq := retryDead(q.Leader, d.Seq, false)
			time.Sleep(sweepTime)
			harness.Equal(t, "the waiting job's steps, without values", harness.StepsText(a.JobBySeq(seq).Steps), strings.NewReplacer("1", "", "2", "").Replace(want))
			d = a.App("q").Hold(1)[0]
			harness.Equal(t, "the steps", a.Steps(d), want)
			harness.Equal(t, "the app's headers", len(d.Headers), 0)
			q.Leader.Step(d, name, "2")
			want += " " + name + "=2"
		}
		a.SettleOne(d, api.Settlement{Result: api.Reject})
		retryDead(a, d.Seq, true)
		harness.Equal(t, "the steps after a restart", a.Steps(a.App("q").Hold(1)[0]), "")
		time.Sleep(sweepTime)
		harness.Equal(t, "stored steps", q.Server.StoredIn(harness.StepStream), 0)
	})
}

func TestStepsGoWithTheirJob(t *testing.T) {
	sleep := func(a *harness.Agent, d api.Delivery) {
		a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "1h"})
	}
	reject := func(a *harness.Agent, d api.Delivery) { a.SettleOne(d, api.Settlement{Result: api.Reject}) }
	for name, c := range map[string]struct {
		settings string
		end      func(a *harness.Agent, d api.Delivery)
	}{
		"cancelled":  {"", func(a *harness.Agent, d api.Delivery) { sleep(a, d); a.MustRun("cancel", "q", "--id", d.ID) }},
		"expired":    {"ttl: 10s", sleep},
		"replaced":   {"", func(a *harness.Agent, d api.Delivery) { sleep(a, d); a.Submit(d.ID, api.HeaderReplace, "true") }},
		"dropped":    {"dead_letters: false", reject},
		"dead, aged": {"dead_letters: {max_age: 5s}", reject},
		"dead, purged": {"", func(a *harness.Agent, d api.Delivery) {
			reject(a, d)
			postAsOperator[api.DeadPurged](a, "/dead/purge", "")
		}},
		"acked by code without steps": {"", func(a *harness.Agent, d api.Delivery) {
			a.SettleOne(d, api.Settlement{Result: api.Nack})
			a.RunNext(api.Settlement{Result: api.Ack})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withSteps(t, "steps: true, "+c.settings, func(t *testing.T, q *harness.TrackedQueue) {
				c.end(q.Member, startWithStep(q.Member, "x"))
				q.Member.Publish("q", "stays", api.HeaderKey, "other", api.HeaderTTL, "1h")
				for _, d := range q.Member.App("q").Pull(2, time.Second) {
					if d.Key == "other" {
						q.Member.Step(d, "a", "1")
					}
					sleep(q.Member, d)
				}
				time.Sleep(sweepTime)
				left := q.Server.Subjects(harness.StepStream)
				harness.Equal(t, fmt.Sprint("only the other job's step is among ", left), len(left) == 1 && strings.Contains(left[0], ".other."), true)
			})
		})
	}
}

// A write can be under way while its job's steps are deleted.
func TestAStepThatArrivesAfterItsJobHasEndedIsSwept(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		d := startWithStep(q.Member, "x")
		subject := q.Server.Subjects(harness.StepStream)[0]
		q.Member.SettleOne(d, api.Settlement{Result: api.Ack})
		time.Sleep(time.Second)
		q.Server.Publisher()(subject, "1")
		time.Sleep(sweepTime)
		harness.Equal(t, "stored steps", q.Server.StoredIn(harness.StepStream), 0)
	})
}

func TestErasingATenantCoversItsSteps(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		for i, key := range []string{"stays", "gone", "gone", "stays"} {
			a.Publish("q", "x", api.HeaderKey, key)
			d := a.App("q").Hold(1)[0]
			a.Step(d, "a", `"value of `+key+`"`)
			if i == 1 {
				a.SettleOne(d, api.Settlement{Result: api.Reject})
			}
		}
		erased := postAsOperator[api.Erased](a, "/keys/gone/erase", "")
		if erased.Steps != 2 || erased.NotOverwritten || time.Until(erased.GoneBy) < 9*time.Minute {
			t.Errorf("%+v", erased)
		}
		harness.Equal(t, "stored steps", q.Server.StoredIn(harness.StepStream), 2)
		harness.Equal(t, "files with the erased values", len(filesWith(q.Server, "value of gone")), 0)
		harness.Equal(t, "files with the other values", len(filesWith(q.Server, "value of stays")), 1)
	})
}

func TestALongJobGivesWayThroughAnyAgent(t *testing.T) {
	withSteps(t, "priority_levels: 2, steps: {give_way: 10s}", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		first, second := startWithStep(a, "first", api.HeaderPriority, "1"), startWithStep(a, "second", api.HeaderPriority, "1")
		harness.Equal(t, "the time until give_way_at", time.Until(second.GiveWayAt).Round(time.Second), 10*time.Second)
		a.Submit("later", api.HeaderPriority, "1")
		a.Publish("q", "urgent", api.HeaderPriority, "0")
		time.Sleep(9 * time.Second)
		harness.Equal(t, "giving way early", a.GivesWay(first), false)
		time.Sleep(time.Second)
		harness.Equal(t, "giving way", a.GivesWay(first), true)
		harness.Equal(t, "a second job gives way", q.Leader.GivesWay(second), false)
		a.SettleOne(first, api.Settlement{Result: api.Snooze, Delay: "0s"})
		harness.Equal(t, "the next jobs", strings.Join(harness.Payloads(a.App("q").Hold(3)), " "), "urgent first later")
	})
}

func TestALookupSaysWhenAJobWillStart(t *testing.T) {
	withSteps(t, "history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		var seqs []uint64
		for i := range 50 {
			seqs = append(seqs, a.Publish("q", "x", api.HeaderKey, fmt.Sprint("user", i), api.HeaderID, "upload").Seq)
		}
		last := seqs[49]
		harness.Equal(t, "a place without a worker", a.JobBySeq(last).Place, nil)
		for ended := range 20 {
			d := a.App("q").Hold(1)[0]
			harness.Equal(t, fmt.Sprint("a time after ", ended, " jobs"), a.JobBySeq(last).ExpectedAt.IsZero(), true)
			time.Sleep(2 * time.Second)
			a.SettleOne(d, api.Settlement{Result: api.Ack})
		}
		running := a.App("q").Hold(1)[0]
		for place, seq := range seqs[21:] {
			job := a.JobBySeq(seq)
			if wait := time.Until(job.ExpectedAt).Seconds(); *job.Place != place || *job.Ahead != 0 || wait < 1.6*float64(place+1) || wait > 2.4*float64(place+1) {
				t.Errorf("job %d: place %d, ahead %d, a wait of %.1f s", place, *job.Place, *job.Ahead, wait)
			}
		}
		harness.Equal(t, "the place by id, after a wait", *a.ListJobs("id=upload&key=user49&wait=1s")[0].Place, 28)
		harness.Equal(t, "a place in a list", a.ListJobs("state=waiting")[0].Place, nil)
		a.MustRun("pause", "q")
		time.Sleep(time.Second)
		harness.Equal(t, "a place during a pause", a.JobBySeq(last).Place, nil)
		a.MustRun("resume", "q")
		a.SettleOne(running, api.Settlement{Result: api.Ack})
		time.Sleep(5 * time.Second)
		harness.Equal(t, "a place after the worker has left", a.JobBySeq(last).Place, nil)
	})
}
