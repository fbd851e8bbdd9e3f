package integration

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

func (q *trackedQueue) jetStream() jetstream.JetStream {
	js, err := jetstream.New(q.server.connect())
	if err != nil {
		q.t.Fatal(err)
	}
	return js
}

func (q *trackedQueue) historyStream() *jetstream.StreamInfo {
	stream, err := q.jetStream().Stream(q.t.Context(), "FL_HISTORY_q")
	if err != nil {
		q.t.Fatal(err)
	}
	return stream.CachedInfo()
}

// overhear counts the messages on a subject that contain a text, and their bytes.
func (q *trackedQueue) overhear(subject, text string) (messages, bytes *atomic.Int64) {
	nc := q.server.connect()
	messages, bytes = new(atomic.Int64), new(atomic.Int64)
	_, err := nc.Subscribe(subject, func(m *nats.Msg) {
		if strings.Contains(string(m.Data), text) {
			messages.Add(1)
			bytes.Add(int64(m.Size()))
		}
	})
	if err != nil || nc.Flush() != nil {
		q.t.Fatal("cannot listen: ", err)
	}
	return messages, bytes
}

func outputOf(bytes int) api.JSON { return api.JSON(`"` + strings.Repeat("x", bytes-2) + `"`) }

// All agents are killed after a failure, during the last attempt, and after the end.
func TestJobStorySurvivesAllAgents(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "history: 24h, retry: {backoff: [0s]}")
		long := "first failure " + strings.Repeat("x", 500)
		seq := q.member.submit("order-17").Seq
		q.leader.runNext(api.Settlement{Result: api.Nack, Reason: long})
		q.crash()
		q.member.runNext(api.Settlement{Result: api.Nack, Reason: "second failure\n\x1b[2Jtraceback"})
		last := q.member.app("q").hold(1)[0]
		q.crash()
		equal(t, "the ack", q.member.say(last, api.Settlement{Result: api.Ack, Output: `{"url":"s3://17"}`}), api.StatusOK)
		q.crash()

		job := q.member.jobBySeq(seq)
		if job.State != api.JobDone || job.Attempt != 3 || len(job.Attempts) != 3 {
			t.Fatalf("%+v, want done after three attempts", job)
		}
		for i, a := range job.Attempts {
			if a.StartedAt.IsZero() || a.EndedAt.Before(a.StartedAt) || (a.Agent == "leader") != (i == 0) || (a.Error == "") != (i == 2) {
				t.Errorf("attempt %+v", a)
			}
		}
		story := q.member.must("job", "q", "--id", "order-17")
		for _, want := range []string{"done", "acme", long, "second failure", "traceback", "attempt 3", "at member", `{"url":"s3://17"}`} {
			if !strings.Contains(story, want) || strings.Contains(story, "\x1b") {
				t.Errorf("want %q, and no escape sequence, in\n%s", want, story)
			}
		}
		equal(t, "at the other agent", q.leader.must("job", "q", fmt.Sprint(seq), "--wait"), story)
		equal(t, "listed", strings.Count(q.leader.must("jobs", "q", "--state", "done", "--key", "acme"), "order-17"), 1)
	})
}

func TestJobHistoryHasEveryEnd(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTrackedOn(t, startNATSWith(t, "max_payload: 256KB"),
			"history: 1h, retry: {max_attempts: 12, backoff: [0s]}, limits: {max_messages: 2, overflow: ring}")
		a := q.member
		dead := a.submit("dead").Seq
		a.runNext(api.Settlement{Result: api.Snooze, Delay: "1ms"})
		for i := range 12 {
			a.runNext(api.Settlement{Result: api.Nack, Reason: strconv.Itoa(i + 1)})
		}
		if j := a.jobBySeq(dead); j.Reason != "max_attempts" || len(j.Attempts) != 10 || j.Attempts[0].Error != "3" || j.Attempts[9].Error != "12" {
			t.Errorf("want the latest ten attempts: %+v", j)
		}
		for i, size := range []int{64 << 10, 64 << 10, 64 << 10, 64 << 10, 64<<10 + 1} {
			a.submit("done" + strconv.Itoa(i))
			j := a.jobBySeq(a.runNext(api.Settlement{Result: api.Ack, Output: outputOf(size)}).Seq)
			if j.State != api.JobDone || j.OutputDropped != (size > 64<<10) || j.OutputDropped != (j.Output == nil) {
				t.Errorf("an output of %d bytes: %s with %d, dropped %v", size, j.State, len(j.Output), j.OutputDropped)
			}
		}
		equal(t, "a list that is larger than a message", len(a.listJobs("state=done")), 5)
		a.submit("expired", api.HeaderTTL, "1ms")
		eventually(t, "it expires", patience, func() bool { return a.states("id=expired") == "expired:expired" })
		a.submit("v")
		a.submit("v", api.HeaderReplace, "true")
		a.submit("x")
		a.submit("y")
		a.must("purge", "q")
		equal(t, "the versions", a.states("id=v"), "v:evicted v:replaced")
		equal(t, "purged", a.states("state=purged"), "y:purged x:purged")
		a.must("dead", "retry", "q", "--id", "dead")
		equal(t, "a retried dead letter", a.states("id=dead"), "dead:waiting dead:dead")
	})
}

func TestFullJobHistoryDropsItsOldest(t *testing.T) {
	slow(t)
	for name, c := range map[string]struct{ server, queue string }{
		"jobs":    {"", "history: {max_jobs: 10}"},
		"bytes":   {"", "history: 1h, storage: {history_bytes: 1MiB}"},
		"account": {"accounts: {A: {jetstream: {max_file: 2MB}, users: [{user: a}]}}\nno_auth_user: a", "history: 1h"},
	} {
		runVirtually(t, name, func(t *testing.T) {
			q := startTrackedOn(t, startNATSWith(t, c.server), c.queue)
			a := q.leader
			for i := range 50 {
				a.submit(strconv.Itoa(i))
			}
			for range 50 {
				a.runNext(api.Settlement{Result: api.Ack, Output: outputOf(60_000)})
			}
			kept := a.listJobs("state=done")
			if len(kept) < 10 || name == "jobs" && len(kept) != 10 || kept[0].ID != "49" || a.states("id=0") != "" {
				t.Errorf("%d jobs are kept, want the newest", len(kept))
			}
			eventually(t, "the stream has shrunk", patience, func() bool { return q.historyStream().State.Bytes < uint64(len(kept)+1)*61_000 })
		})
	}
}

func TestMissingJobHistoryStopsNothing(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "history: 1h")
		a, config := q.member, q.historyStream().Config
		a.submit("plain")
		a.submit("output")
		held := a.app("q").hold(2)
		if err := q.jetStream().DeleteStream(t.Context(), config.Name); err != nil {
			t.Fatal(err)
		}
		equal(t, "an ack", a.say(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
		equal(t, "an ack with an output", a.say(held[1], api.Settlement{Result: api.Ack, Output: "17"}), api.StatusUnavailable)
		eventually(t, "the log says why", patience, func() bool { return strings.Contains(q.leader.errs.String(), "history cannot be written") })
		warns := func() bool { return strings.Contains(a.must("status"), "history cannot be written") }
		eventually(t, "the status says why", patience, warns)
		if _, err := q.jetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the history catches up", patience, func() bool { return a.states("state=done") == "output:done plain:done" })
		equal(t, "the output", string(a.jobBySeq(held[1].Seq).Output), "17")
		eventually(t, "the warning is gone", patience, func() bool { return !warns() })
	})
}

// The leader is killed several times while acks are under way.
func TestJobOutputsSurviveTheLeader(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		const jobs, workers = 600, 6
		q := startTracked(t, "history: 1h")
		a := q.member
		a.batch("q", withIDs(notes(jobs, "job", note{}))...)
		held := a.app("q").hold(jobs)
		var acks sync.WaitGroup
		var next atomic.Int64
		for range workers {
			acks.Go(func() {
				for i := next.Add(1) - 1; i < jobs; i = next.Add(1) - 1 {
					a.say(held[i], api.Settlement{Result: api.Ack, Output: api.JSON(strconv.Quote(held[i].ID))})
				}
			})
		}
		for _, after := range []int64{50, 200, 400} {
			eventually(t, "acks go on", patience, func() bool { return next.Load() > after })
			q.leader.kill()
			q.leader = launch(t, settings{id: "leader", nats: q.server.url, yaml: q.yaml})
		}
		acks.Wait()
		done := a.listJobs("state=done&max=250")
		equal(t, "jobs in the history", len(done), jobs)
		for _, job := range done {
			if string(job.Output) != strconv.Quote(job.ID) || job.Attempt != 1 {
				t.Fatalf("%+v, want its id as the output of one attempt", job)
			}
		}
	})
}

func withIDs(all []note) []note {
	for i := range all {
		all[i].ID = all[i].Data
	}
	return all
}

func TestThousandJobWaitersDoNotPoll(t *testing.T) {
	slow(t)
	t.Parallel()
	const waiters = 1000
	q := startTracked(t, "history: 1h")
	all := withIDs(notes(waiters, "job", note{}))
	q.member.batch("q", all...)
	queries, _ := q.overhear("fl.lead.q", `"jobs"`)
	reads, _ := q.overhear("$JS.API.STREAM.MSG.GET.FL_Q_q", "")
	var answers atomic.Int64 // one message can carry several
	nc := q.server.connect()
	_, err := nc.Subscribe("_INBOX.>", func(m *nats.Msg) {
		answers.Add(int64(strings.Count(string(m.Data), `"jobs":"eyJmb3VuZC`))) // base64 of a result that has found something
	})
	if err != nil || nc.Flush() != nil {
		t.Fatal("cannot listen: ", err)
	}
	c := clientOf(q.member.socket)
	defer c.Close()
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for _, n := range all {
		waiting.Go(func() {
			began := time.Now()
			list, err := c.Jobs(t.Context(), "q", api.JobQuery{ID: n.ID, Wait: 2 * time.Minute})
			if err != nil || len(list.Jobs) != 1 || string(list.Jobs[0].Output) != strconv.Quote(n.ID) || time.Since(began) > 2*time.Minute {
				t.Errorf("%s: %+v, %v", n.ID, list, err)
			}
		})
	}
	eventually(t, "all have looked", patience, func() bool { return answers.Load() >= waiters })
	eventually(t, "three seconds pass without a query", patience, func() bool {
		before := queries.Load() + reads.Load()
		time.Sleep(3 * time.Second)
		return queries.Load()+reads.Load() == before
	})
	var acks []api.Settlement
	for _, d := range q.leader.app("q").hold(waiters) {
		acks = append(acks, api.Settlement{Token: d.Token, Result: api.Ack, Output: api.JSON(strconv.Quote(d.ID))})
	}
	q.leader.settle(acks...)
}

// Without history, only those who wait learn how a job ended.
func TestJobWaitOutlastsTheLeaderAndADelay(t *testing.T) {
	virtually(t, func(t *testing.T) {
		q := startTracked(t, "fair_share: true")
		a := q.member
		a.submit("soon", api.HeaderDelay, "2s")
		handle := a.submit("later", api.HeaderDelay, "1h").Delayed
		equal(t, "when the time is up", a.states("id=later&wait=50ms"), "later:delayed")
		answers, _ := q.overhear("_INBOX.>", `"jobs":"eyJmb3VuZC`) // base64 of a result that has found something
		ends := make(chan string, 2)
		wait := func(id string) {
			before := answers.Load()
			go func() { ends <- a.states("wait=5m&id=" + id) }()
			eventually(t, "the caller waits", patience, func() bool { return answers.Load() > before })
		}
		end := func(want string) {
			eventually(t, "the wait ends", patience, func() bool { return len(ends) > 0 })
			equal(t, "the end", <-ends, want)
		}
		wait("soon")
		a.runNext(api.Settlement{Result: api.Ack})
		end("soon:done")

		wait("later")
		q.leader.kill()
		before := answers.Load()
		q.startLeader()
		eventually(t, "the caller has asked the new leader", patience, func() bool { return answers.Load() > before })
		a.must("delayed", "cancel", "q", handle)
		end("later:cancelled")
	})
}

func TestJobHistoryWithPrintedPermissions(t *testing.T) {
	slow(t)
	t.Parallel()
	const yaml = "queues: [{name: q, history: {max_jobs: 10}}]\n"
	server := startNATSWith(t, fmt.Sprintf(
		"authorization: {users: [{user: owner, password: owner}, {user: setup, password: setup, %s}, {user: worker, password: worker, %s}]}",
		permissionsOf(t, yaml, "--setup"), permissionsOf(t, yaml)), nats.UserInfo("owner", "owner"))
	q, worker := &trackedQueue{t: t, server: server}, signedIn(t, "worker", server.url, yaml)
	for _, args := range [][]string{{"setup", "--config", signedIn(t, "setup", server.url, yaml).file}, {"validate", "--connect", "--config", worker.file}} {
		if _, stderr, code := command(t, nil, args...); code != 0 {
			t.Fatalf("%s: exit code %d, %s", args[0], code, stderr)
		}
	}
	for round := range 2 { // the second agent has to index what the first one wrote
		a := worker.run(t)
		equal(t, "jobs in the history", len(a.listJobs("state=done")), 10*round)
		a.submit("later", api.HeaderDelay, "1h")
		a.must("cancel", "q", "--id", "later")
		for i := range 12 {
			a.submit(fmt.Sprint(round, "-", i))
			a.runNext(api.Settlement{Result: api.Ack, Output: "1"})
		}
		eventually(t, "the history is trimmed", patience, func() bool { return q.historyStream().State.Msgs <= 20 })
		a.stop()
		if log := a.errs.String(); strings.Contains(strings.ToLower(log), "permissions violation") {
			t.Errorf("a right is missing:\n%s", tail(log))
		}
	}
	equal(t, "rights for a history that is off", strings.Contains(strings.ToLower(permissions(t)), "history"), false)
}

func TestJobHistoryOnAClusterThatLosesAServer(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	q := startTrackedOn(t, c.natsServer, "history: 1h, storage: {replicas: 3}")
	for i := range 30 {
		id := strconv.Itoa(i)
		q.member.submit(id)
		equal(t, "after its publish", q.member.states("id="+id), id+":waiting")
		seq := q.member.runNext(api.Settlement{Result: api.Ack, Output: api.JSON(id)}).Seq
		equal(t, "after its ack", string(q.member.jobBySeq(seq).Output), id)
	}
	leads := q.historyStream().Cluster.Leader
	for _, n := range c.nodes {
		if n.name == leads {
			n.kill()
		}
	}
	q.crash()
	var list api.JobList
	eventually(t, "the history answers", patience, func() bool { return q.member.operate("GET", jobsPath+"?state=done", "", &list) == nil })
	equal(t, "jobs in the history", len(list.Jobs), 30)
}

// Each write takes one round trip, so the time of a pull counts the writes that it waits for, one after another.
func TestAHistoryAddsNoSerialWriteBeforeTheHandler(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	for name, settingsOfQueue := range map[string]string{"without a history": "", "with a history": "history: 24h"} {
		runVirtually(t, name, func(t *testing.T) {
			server := startNATS(t)
			network := server.link(t)
			a := startAgent(t, settings{id: "a", nats: network.url, yaml: "queues: [{name: q, " + settingsOfQueue + "}]\ncapsules: [{name: q, queues: [q]}]\n"})
			a.submit("first")
			a.runNext(api.Settlement{Result: api.Ack})
			a.submit("second")
			time.Sleep(3 * time.Second) // the leader has read the job, and has cleaned up after the first
			network.set(linkState{delay: roundTrip / 2})

			began := time.Now()
			second := a.app("q").hold(1)[0]
			equal(t, "the time to the handler", time.Since(began), roundTrip)

			began = time.Now()
			a.say(second, api.Settlement{Result: api.Ack})
			writes := map[bool]time.Duration{false: 1, true: 2}[settingsOfQueue != ""] // an end enters the history before the journal
			equal(t, "the time of the ack", time.Since(began), writes*roundTrip)
		})
	}
}
