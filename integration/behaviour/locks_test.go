//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// pullStarted returns the payloads of the jobs that start within a second, and the deliveries.
func pullStarted(a *harness.Agent) (string, []api.Delivery) {
	a.T.Helper()
	var all []api.Delivery
	var payloads []string
	for got := a.App("q").Pull(1000, time.Second); len(got) > 0; got = a.App("q").Pull(1000, time.Second) {
		all = append(all, got...)
	}
	for _, d := range all {
		payloads = append(payloads, string(d.Payload()))
	}
	return strings.Join(payloads, " "), all
}

func wantStarts(a *harness.Agent, when, want string) []api.Delivery {
	a.T.Helper()
	got, deliveries := pullStarted(a)
	if got != want {
		a.T.Fatalf("%s, these jobs start: %q, want %q", when, got, want)
	}
	return deliveries
}

func TestALockIsHeldUntilItsJobEnds(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true, retry: {max_attempts: 0}")
		a := q.Member
		first := a.Submit("first", api.HeaderLock, "doc")
		second := a.Publish("q", "second", api.HeaderKey, "globex", api.HeaderLock, "doc")
		a.Submit("third", api.HeaderLock, "doc")
		a.Submit("free")
		held := wantStarts(a, "at first", "first free")
		a.SettleOne(held[1], api.Settlement{Result: api.Ack})

		job := a.JobBySeq(second.Seq)
		harness.Equal(t, "the blocked job", fmt.Sprintln(job.State, job.Attempt, job.Lock, job.HeldBack.Because, job.HeldBack.Holder == first.Seq), "waiting 0 doc lock true\n")
		harness.WantText(t, job.HeldBack.Says, fmt.Sprintf(`job %d holds the lock "doc"`, first.Seq))
		harness.WantText(t, fmt.Sprint(a.Queue("q").HeldBack), "other jobs hold the locks")

		for range 10 { // a lock has no lifetime of its own
			time.Sleep(20 * time.Second)
			harness.Equal(t, "an extension", a.SettleOne(held[0], api.Settlement{Result: api.Extend, Lease: "1m"}), api.StatusOK)
		}
		wantStarts(a, "while the holder runs", "")
		a.SettleOne(held[0], api.Settlement{Result: api.Nack, Delay: "1m"})
		q.Crash()
		a = q.Member
		wantStarts(a, "during its backoff, under a new leader", "")
		time.Sleep(time.Minute)
		a.SettleOne(wantStarts(a, "after its backoff", "first")[0], api.Settlement{Result: api.Snooze, Delay: "10s"})
		wantStarts(a, "during its snooze", "")
		time.Sleep(10 * time.Second)
		running := wantStarts(a, "after its snooze", "first")[0]

		a.AdminCall("POST", "/v1/queues/q/cancel", fmt.Sprintf(`{"seq":%d}`, first.Seq), new(api.Cancelled))
		wantStarts(a, "while the cancelled holder has its slot", "")
		for range 2 { // a second settlement frees nothing
			a.SettleOne(running, api.Settlement{Result: api.Ack})
		}
		a.SettleOne(wantStarts(a, "after it has stopped", "second")[0], api.Settlement{Result: api.Ack})
		wantStarts(a, "in the end", "third")
	})
}

func TestAWaitingPullGetsAFreedLock(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		for i := range 50 {
			q.Member.Submit(fmt.Sprint(i), api.HeaderLock, "doc")
		}
		d, agents := q.Leader.App("q").Hold(1)[0], []*harness.Agent{q.Leader, q.Member}
		for i := range 49 {
			next := make(chan []api.Delivery)
			go func() { got, _ := agents[(i+1)%2].App("q").TryPull(9, 20*time.Second); next <- got }()
			time.Sleep(time.Duration(i%3) * 3 * time.Second)
			agents[i%2].SettleOne(d, api.Settlement{Result: api.Ack})
			freed, got := time.Now(), <-next
			if len(got) != 1 || got[0].ID != fmt.Sprint(i+1) || time.Since(freed) > 100*time.Millisecond {
				t.Fatalf("after job %d, the pull got %q in %v", i, harness.Payloads(got), time.Since(freed))
			}
			d = got[0]
		}
	})
}

func TestALockStaysWithItsJob(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const name, encoded = "döc 17/%", "d%C3%B6c%2017%2F%25"
		q := harness.StartTracked(t, "history: 1h")
		a := q.Member
		a.Submit("single", api.HeaderLock, encoded, api.HeaderLockLimit, "2")
		later := a.BatchText("q", []byte(`{"data":"later","id":"later","lock":"`+name+`","delay":"5s"}`))[0]
		q.Server.Publisher()("fl.q.q.d.globex", "plain", api.HeaderLock, encoded)
		var delayed api.DelayedList
		var peeked api.PeekList
		a.AdminCall("GET", "/v1/queues/q/delayed", "", &delayed)
		a.Get("/v1/queues/q/peek", &peeked)
		harness.Equal(t, "lists", delayed.Delayed[0].Lock+peeked.Messages[0].Lock+a.ListJobs("id=later")[0].Lock, name+name+name)
		harness.Equal(t, "a handle", later.Delayed != "", true)

		time.Sleep(10 * time.Second)
		d := wantStarts(a, "at first", "single")[0]
		harness.Equal(t, "the delivery", fmt.Sprint(d.Lock, d.LockLimit), name+"2")
		a.SettleOne(d, api.Settlement{Result: api.Reject})
		dead := a.AwaitDead("q", 1)[0]
		harness.Equal(t, "the dead letter and its job", fmt.Sprint(dead.Lock, dead.LockLimit, a.JobBySeq(d.Seq).Lock), name+"2"+name)
		d = wantStarts(a, "after its death", "plain")[0]
		a.SettleOne(d, api.Settlement{Result: api.Ack})
		harness.Equal(t, "the history", a.JobBySeq(d.Seq).Lock, name)

		wantStarts(a, "after that", "later")
		a.AdminCall("POST", "/v1/queues/q/dead/retry", `{"all":true}`, new(api.DeadRetried))
		answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/capsules/q/next?wait=5s", nil)
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "the retried job", fmt.Sprintln(string(text), answer.Header.Get(api.HeaderLock), answer.Header.Get(api.HeaderLockLimit)), "single "+encoded+" 2\n")
	})
}

func TestACompletionJobStartsAfterAllChildren(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "fair_share: true").Member
		child := `{"data":"child","key":"acme","id":"import-17","dedup":"none","lock":"import-17","lock_limit":1000000}` + "\n"
		a.BatchText("q", []byte(strings.Repeat(child, 200)+`{"data":"notice","key":"acme","lock":"import-17"}`))
		children := wantStarts(a, "at first", strings.TrimSpace(strings.Repeat("child ", 200)))
		for _, d := range children[1:] {
			a.SettleOne(d, api.Settlement{Result: api.Ack})
		}
		wantStarts(a, "while one child runs", "")
		a.SettleOne(children[0], api.Settlement{Result: api.Reject})
		wantStarts(a, "after the last one", "notice")
	})
}

func TestBadLocksAreRefused(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q}, {name: o, ordered_keys: true}, {name: s, single_active_consumer: true}]"})
		for _, c := range []struct{ queue, lock, limit, says string }{
			{"q", strings.Repeat("x", 257), "", "256"},
			{"q", "%ff", "", "UTF-8"},
			{"q", "100%", "", "%25"},
			{"q", "", "1", "needs a lock"},
			{"q", "x", "0", "from 1 to 1000000"},
			{"q", "x", "1000001", "from 1 to 1000000"},
			{"q", "x", "1.5", "whole number"},
			{"o", "x", "", "ordered_keys"},
			{"s", "x", "", "single active consumer"},
		} {
			_, refusal := a.TryPublish(c.queue, "x", api.HeaderLock, c.lock, api.HeaderLockLimit, c.limit)
			if refusal == nil || refusal.Code.HTTPStatus() != http.StatusBadRequest {
				t.Fatalf("%+v: %v", c, refusal)
			}
			harness.WantText(t, refusal.Message, c.says)
		}
		a.Publish("q", "x", api.HeaderLock, strings.Repeat("%C3%B6", 128), api.HeaderLockLimit, "1000000")
		lines := a.BatchText("q", []byte(`{"data":"x","lock":17,"lock_limit":"3"}`+"\n"+`{"data":"x","lock":"x","lock_limit":[]}`+"\n"+`{"data":"x","lock_limit":2}`))
		harness.Equal(t, "a number as a lock", lines[0].Error, nil)
		harness.WantText(t, lines[1].Error.Message, "lock_limit")
		harness.WantText(t, lines[2].Error.Message, "needs a lock")
		harness.WantText(t, a.BatchText("o", []byte(`{"data":"x","lock":"x"}`))[0].Error.Message, "ordered_keys")
	})
}

func TestADelayedJobKeepsItsLockInTheHistory(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "history: 1h").Member
		later := []string{api.HeaderLock, "doc", api.HeaderLockLimit, "3", api.HeaderDelay, "1h"}
		a.Submit("cancelled", later...)
		a.Submit("replaced", append(later, api.HeaderReplace, "true")...)
		a.Submit("replaced", append(later, api.HeaderReplace, "true")...)
		a.AdminCall("POST", "/v1/queues/q/cancel", `{"id":"cancelled"}`, new(api.Cancelled))
		for _, state := range []string{"cancelled", "replaced"} {
			if jobs := a.ListJobs("state=" + state); len(jobs) != 1 || jobs[0].Lock != "doc" || jobs[0].LockLimit != 3 {
				t.Errorf("%s: %+v", state, jobs)
			}
		}
	})
}
