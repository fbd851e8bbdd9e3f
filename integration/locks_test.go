package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// starts returns the payloads of the jobs that start within a second, and the deliveries.
func (a *agent) starts() (string, []api.Delivery) {
	a.t.Helper()
	var all []api.Delivery
	var payloads []string
	for got := a.app("q").pull(1000, time.Second); len(got) > 0; got = a.app("q").pull(1000, time.Second) {
		all = append(all, got...)
	}
	for _, d := range all {
		payloads = append(payloads, string(d.Payload()))
	}
	return strings.Join(payloads, " "), all
}

func (a *agent) wantStarts(when, want string) []api.Delivery {
	a.t.Helper()
	got, deliveries := a.starts()
	if got != want {
		a.t.Fatalf("%s, these jobs start: %q, want %q", when, got, want)
	}
	return deliveries
}

func TestALockIsHeldUntilItsJobEnds(t *testing.T) {
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true, retry: {max_attempts: 0}")
		a := q.member
		first := a.submit("first", api.HeaderLock, "doc")
		second := a.publish("q", "second", api.HeaderKey, "globex", api.HeaderLock, "doc")
		a.submit("third", api.HeaderLock, "doc")
		a.submit("free")
		held := a.wantStarts("at first", "first free")
		a.say(held[1], api.Settlement{Result: api.Ack})

		job := a.jobBySeq(second.Seq)
		equal(t, "the blocked job", fmt.Sprintln(job.State, job.Attempt, job.Lock, job.HeldBack.Because, job.HeldBack.Holder == first.Seq), "waiting 0 doc lock true\n")
		wantText(t, job.HeldBack.Says, fmt.Sprintf(`job %d holds the lock "doc"`, first.Seq))
		wantText(t, fmt.Sprint(a.queue("q").HeldBack), "other jobs hold the locks")

		for range 10 { // a lock has no lifetime of its own
			time.Sleep(20 * time.Second)
			equal(t, "an extension", a.say(held[0], api.Settlement{Result: api.Extend, Lease: "1m"}), api.StatusOK)
		}
		a.wantStarts("while the holder runs", "")
		a.say(held[0], api.Settlement{Result: api.Nack, Delay: "1m"})
		q.crash()
		a = q.member
		a.wantStarts("during its backoff, under a new leader", "")
		time.Sleep(time.Minute)
		a.say(a.wantStarts("after its backoff", "first")[0], api.Settlement{Result: api.Snooze, Delay: "10s"})
		a.wantStarts("during its snooze", "")
		time.Sleep(10 * time.Second)
		running := a.wantStarts("after its snooze", "first")[0]

		a.operate("POST", "/v1/queues/q/cancel", fmt.Sprintf(`{"seq":%d}`, first.Seq), new(api.Cancelled))
		a.wantStarts("while the cancelled holder has its slot", "")
		for range 2 { // a second settlement frees nothing
			a.say(running, api.Settlement{Result: api.Ack})
		}
		a.say(a.wantStarts("after it has stopped", "second")[0], api.Settlement{Result: api.Ack})
		a.wantStarts("in the end", "third")
	})
}

func TestAWaitingPullGetsAFreedLock(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true")
		for i := range 50 {
			q.member.submit(fmt.Sprint(i), api.HeaderLock, "doc")
		}
		d, agents := q.leader.app("q").hold(1)[0], []*agent{q.leader, q.member}
		for i := range 49 {
			next := make(chan []api.Delivery)
			go func() { got, _ := agents[(i+1)%2].app("q").tryPull(9, 20*time.Second); next <- got }()
			time.Sleep(time.Duration(i%3) * 3 * time.Second)
			agents[i%2].say(d, api.Settlement{Result: api.Ack})
			freed, got := time.Now(), <-next
			if len(got) != 1 || got[0].ID != fmt.Sprint(i+1) || time.Since(freed) > 100*time.Millisecond {
				t.Fatalf("after job %d, the pull got %q in %v", i, data(got), time.Since(freed))
			}
			d = got[0]
		}
	})
}

func TestALockStaysWithItsJob(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const name, encoded = "döc 17/%", "d%C3%B6c%2017%2F%25"
		q := startTracked(t, "history: 1h")
		a := q.member
		a.submit("single", api.HeaderLock, encoded, api.HeaderLockLimit, "2")
		later := a.batchText("q", []byte(`{"data":"later","id":"later","lock":"`+name+`","delay":"5s"}`))[0]
		q.server.publisher()("fl.q.q.d.globex", "plain", api.HeaderLock, encoded)
		var delayed api.DelayedList
		var peeked api.PeekList
		a.operate("GET", "/v1/queues/q/delayed", "", &delayed)
		a.get("/v1/queues/q/peek", &peeked)
		equal(t, "lists", delayed.Delayed[0].Lock+peeked.Messages[0].Lock+a.listJobs("id=later")[0].Lock, name+name+name)
		equal(t, "a handle", later.Delayed != "", true)

		time.Sleep(10 * time.Second)
		d := a.wantStarts("at first", "single")[0]
		equal(t, "the delivery", fmt.Sprint(d.Lock, d.LockLimit), name+"2")
		a.say(d, api.Settlement{Result: api.Reject})
		dead := a.awaitDead("q", 1)[0]
		equal(t, "the dead letter and its job", fmt.Sprint(dead.Lock, dead.LockLimit, a.jobBySeq(d.Seq).Lock), name+"2"+name)
		d = a.wantStarts("after its death", "plain")[0]
		a.say(d, api.Settlement{Result: api.Ack})
		equal(t, "the history", a.jobBySeq(d.Seq).Lock, name)

		a.wantStarts("after that", "later")
		a.operate("POST", "/v1/queues/q/dead/retry", `{"all":true}`, new(api.DeadRetried))
		answer, text, err := a.call(a.http, http.MethodPost, "/v1/capsules/q/next?wait=5s", nil)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "the retried job", fmt.Sprintln(string(text), answer.Header.Get(api.HeaderLock), answer.Header.Get(api.HeaderLockLimit)), "single "+encoded+" 2\n")
	})
}

func TestACompletionJobStartsAfterAllChildren(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startTracked(t, "fair_share: true").member
		child := `{"data":"child","key":"acme","id":"import-17","dedup":"none","lock":"import-17","lock_limit":1000000}` + "\n"
		a.batchText("q", []byte(strings.Repeat(child, 200)+`{"data":"notice","key":"acme","lock":"import-17"}`))
		children := a.wantStarts("at first", strings.TrimSpace(strings.Repeat("child ", 200)))
		for _, d := range children[1:] {
			a.say(d, api.Settlement{Result: api.Ack})
		}
		a.wantStarts("while one child runs", "")
		a.say(children[0], api.Settlement{Result: api.Reject})
		a.wantStarts("after the last one", "notice")
	})
}

func TestBadLocksAreRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: "queues: [{name: q}, {name: o, ordered_keys: true}, {name: s, single_active_consumer: true}]"})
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
			_, refusal := a.tryPublish(c.queue, "x", api.HeaderLock, c.lock, api.HeaderLockLimit, c.limit)
			if refusal == nil || refusal.Code.HTTPStatus() != http.StatusBadRequest {
				t.Fatalf("%+v: %v", c, refusal)
			}
			wantText(t, refusal.Message, c.says)
		}
		a.publish("q", "x", api.HeaderLock, strings.Repeat("%C3%B6", 128), api.HeaderLockLimit, "1000000")
		lines := a.batchText("q", []byte(`{"data":"x","lock":17,"lock_limit":"3"}`+"\n"+`{"data":"x","lock":"x","lock_limit":[]}`+"\n"+`{"data":"x","lock_limit":2}`))
		equal(t, "a number as a lock", lines[0].Error, nil)
		wantText(t, lines[1].Error.Message, "lock_limit")
		wantText(t, lines[2].Error.Message, "needs a lock")
		wantText(t, a.batchText("o", []byte(`{"data":"x","lock":"x"}`))[0].Error.Message, "ordered_keys")
	})
}

func TestNoLockIsIgnoredDuringARollingUpgrade(t *testing.T) {
	binary := releasedAgent(t, withErasures)
	t.Parallel()
	server := startNATS(t)
	run := func(id, binary string) *agent { // the timeout makes the journal require isolation, which the older release knows
		return startAgent(t, settings{id: id, nats: server.url, binary: binary, yaml: "queues: [{name: q, timeout: 1h}]\ncapsules: [{name: q, queues: [q], lease: 1h}]\n"})
	}
	leads := func(a *agent, id string) {
		eventually(t, id+" leads", patience, func() bool {
			var status api.QueueStatus
			return a.operate("GET", "/v1/queues/q", "", &status) == nil && status.Leader == id
		})
	}
	old := run("old", binary)
	leads(old, "old")
	a := run("new", "")
	refused := func(when string) {
		_, refusal := a.tryPublish("q", "x", api.HeaderLock, "doc")
		if refusal == nil || refusal.Code.HTTPStatus() != http.StatusServiceUnavailable {
			t.Fatalf("%s: %v", when, refusal)
		}
		wantText(t, refusal.Message, "Upgrade all agents")
	}
	refused("while the older agent leads")
	old.stop()
	leads(a, "new")
	old = run("old", binary)
	old.publish("q", "x") // a pull is answered by the leader, which has had the agent's first beat by then
	old.runNext(api.Settlement{Result: api.Ack})
	refused("while the older agent may lead")
	old.stop()
	eventually(t, "locks are accepted", patience, func() bool { _, refusal := a.tryPublish("q", "first", api.HeaderLock, "doc"); return refusal == nil })
	a.publish("q", "second", api.HeaderLock, "doc")
	holder := a.app("q").hold(1)[0]

	a.stop() // it gives the job back, which keeps the lock
	old = launch(t, settings{id: "old", nats: server.url, binary: binary, yaml: "queues: [{name: q, timeout: 1h}]\n"})
	eventually(t, "the older agent refuses to lead", patience, func() bool { return strings.Contains(old.errs.String(), `requires the feature \"locks\"`) })
	old.kill()
	a = run("new", "")
	again := a.app("q").hold(1)[0]
	equal(t, "the holder runs again", again.Seq, holder.Seq)
	a.app("q").empty()
	a.say(again, api.Settlement{Result: api.Ack})
	a.runNext(api.Settlement{Result: api.Ack})
	a.stop()
	leads(run("old", binary), "old") // nothing needs locks any more
}

func TestADelayedJobKeepsItsLockInTheHistory(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startTracked(t, "history: 1h").member
		later := []string{api.HeaderLock, "doc", api.HeaderLockLimit, "3", api.HeaderDelay, "1h"}
		a.submit("cancelled", later...)
		a.submit("replaced", append(later, api.HeaderReplace, "true")...)
		a.submit("replaced", append(later, api.HeaderReplace, "true")...)
		a.operate("POST", "/v1/queues/q/cancel", `{"id":"cancelled"}`, new(api.Cancelled))
		for _, state := range []string{"cancelled", "replaced"} {
			if jobs := a.listJobs("state=" + state); len(jobs) != 1 || jobs[0].Lock != "doc" || jobs[0].LockLimit != 3 {
				t.Errorf("%s: %+v", state, jobs)
			}
		}
	})
}
