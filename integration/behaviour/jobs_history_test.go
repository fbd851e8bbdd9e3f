//go:build long

package behaviour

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
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func historyStream(q *harness.TrackedQueue) *jetstream.StreamInfo {
	stream, err := q.JetStream().Stream(q.T.Context(), "FL_HISTORY_q")
	if err != nil {
		q.T.Fatal(err)
	}
	return stream.CachedInfo()
}

// countMessages counts the messages on a subject that contain a text, and their bytes.
func countMessages(q *harness.TrackedQueue, subject, text string) (messages, bytes *atomic.Int64) {
	nc := q.Server.Connect()
	messages, bytes = new(atomic.Int64), new(atomic.Int64)
	_, err := nc.Subscribe(subject, func(m *nats.Msg) {
		if strings.Contains(string(m.Data), text) {
			messages.Add(1)
			bytes.Add(int64(m.Size()))
		}
	})
	if err != nil || nc.Flush() != nil {
		q.T.Fatal("cannot listen: ", err)
	}
	return messages, bytes
}

// All agents are killed after a failure, during the last attempt, and after the end.
func TestJobStorySurvivesAllAgents(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "history: 24h, retry: {backoff: [0s]}")
		long := "first failure " + strings.Repeat("x", 500)
		seq := q.Member.Submit("order-17").Seq
		q.Leader.RunNext(api.Settlement{Result: api.Nack, Reason: long})
		q.Crash()
		q.Member.RunNext(api.Settlement{Result: api.Nack, Reason: "second failure\n\x1b[2Jtraceback"})
		last := q.Member.App("q").Hold(1)[0]
		q.Crash()
		harness.Equal(t, "the ack", q.Member.SettleOne(last, api.Settlement{Result: api.Ack, Output: `{"url":"s3://17"}`}), api.StatusOK)
		q.Crash()

		job := q.Member.JobBySeq(seq)
		if job.State != api.JobDone || job.Attempt != 3 || len(job.Attempts) != 3 {
			t.Fatalf("%+v, want done after three attempts", job)
		}
		for i, a := range job.Attempts {
			if a.StartedAt.IsZero() || a.EndedAt.Before(a.StartedAt) || (a.Agent == "leader") != (i == 0) || (a.Error == "") != (i == 2) {
				t.Errorf("attempt %+v", a)
			}
		}
		story := q.Member.MustRun("job", "q", "--id", "order-17")
		for _, want := range []string{"done", "acme", long, "second failure", "traceback", "attempt 3", "at member", `{"url":"s3://17"}`} {
			if !strings.Contains(story, want) || strings.Contains(story, "\x1b") {
				t.Errorf("want %q, and no escape sequence, in\n%s", want, story)
			}
		}
		harness.Equal(t, "at the other agent", q.Leader.MustRun("job", "q", fmt.Sprint(seq), "--wait"), story)
		harness.Equal(t, "listed", strings.Count(q.Leader.MustRun("jobs", "q", "--state", "done", "--key", "acme"), "order-17"), 1)
	})
}

func TestJobHistoryHasEveryEnd(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTrackedOn(t, harness.StartNATSWith(t, "max_payload: 256KB"),
			"history: 1h, retry: {max_attempts: 12, backoff: [0s]}, limits: {max_messages: 2, overflow: ring}")
		a := q.Member
		dead := a.Submit("dead").Seq
		a.RunNext(api.Settlement{Result: api.Snooze, Delay: "1ms"})
		for i := range 12 {
			a.RunNext(api.Settlement{Result: api.Nack, Reason: strconv.Itoa(i + 1)})
		}
		if j := a.JobBySeq(dead); j.Reason != "max_attempts" || len(j.Attempts) != 12 || j.Attempts[0].Error != "1" || j.Attempts[11].Error != "12" {
			t.Errorf("want all twelve attempts: %+v", j)
		}
		for i, size := range []int{64 << 10, 64 << 10, 64 << 10, 64 << 10, 64<<10 + 1} {
			a.Submit("done" + strconv.Itoa(i))
			j := a.JobBySeq(a.RunNext(api.Settlement{Result: api.Ack, Output: harness.OutputOf(size)}).Seq)
			if j.State != api.JobDone || j.OutputDropped != (size > 64<<10) || j.OutputDropped != (j.Output == nil) {
				t.Errorf("an output of %d bytes: %s with %d, dropped %v", size, j.State, len(j.Output), j.OutputDropped)
			}
		}
		harness.Equal(t, "a list that is larger than a message", len(a.ListJobs("state=done")), 5)
		a.Submit("expired", api.HeaderTTL, "1ms")
		harness.Eventually(t, "it expires", harness.Timeout, func() bool { return a.States("id=expired") == "expired:expired" })
		a.Submit("v")
		a.Submit("v", api.HeaderReplace, "true")
		a.Submit("x")
		a.Submit("y")
		a.MustRun("purge", "q")
		harness.Equal(t, "the versions", a.States("id=v"), "v:evicted v:replaced")
		harness.Equal(t, "purged", a.States("state=purged"), "y:purged x:purged")
		a.MustRun("dead", "retry", "q", "--id", "dead")
		harness.Equal(t, "a retried dead letter", a.States("id=dead"), "dead:waiting dead:dead")
	})
}

func TestFullJobHistoryDropsItsOldest(t *testing.T) {
	harness.Slow(t)
	for name, c := range map[string]struct{ server, queue string }{
		"jobs":    {"", "history: {max_jobs: 10}"},
		"bytes":   {"", "history: 1h, storage: {history_bytes: 1MiB}"},
		"account": {"accounts: {A: {jetstream: {max_file: 2MB}, users: [{user: a}]}}\nno_auth_user: a", "history: 1h"},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTrackedOn(t, harness.StartNATSWith(t, c.server), c.queue)
			a := q.Leader
			for i := range 50 {
				a.Submit(strconv.Itoa(i))
			}
			for range 50 {
				a.RunNext(api.Settlement{Result: api.Ack, Output: harness.OutputOf(60_000)})
			}
			kept := a.ListJobs("state=done")
			if len(kept) < 10 || name == "jobs" && len(kept) != 10 || kept[0].ID != "49" || a.States("id=0") != "" {
				t.Errorf("%d jobs are kept, want the newest", len(kept))
			}
			harness.Eventually(t, "the stream has shrunk", harness.Timeout, func() bool { return historyStream(q).State.Bytes < uint64(len(kept)+1)*61_000 })
		})
	}
}

func TestMissingJobHistoryStopsNothing(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "history: 1h")
		a, config := q.Member, historyStream(q).Config
		a.Submit("plain")
		a.Submit("output")
		held := a.App("q").Hold(2)
		if err := q.JetStream().DeleteStream(t.Context(), config.Name); err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "an ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
		harness.Equal(t, "an ack with an output", a.SettleOne(held[1], api.Settlement{Result: api.Ack, Output: "17"}), api.StatusUnavailable)
		harness.Eventually(t, "the log says why", harness.Timeout, func() bool { return strings.Contains(q.Leader.Stderr.String(), "history cannot be written") })
		warns := func() bool { return strings.Contains(a.MustRun("status"), "history cannot be written") }
		harness.Eventually(t, "the status says why", harness.Timeout, warns)
		if _, err := q.JetStream().CreateOrUpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, "the history catches up", harness.Timeout, func() bool { return a.States("state=done") == "output:done plain:done" })
		harness.Equal(t, "the output", string(a.JobBySeq(held[1].Seq).Output), "17")
		harness.Eventually(t, "the warning is gone", harness.Timeout, func() bool { return !warns() })
	})
}

func TestALookupByIDFindsAJobThatAFailingHistoryLacks(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "history: 1h, limits: {max_messages: 1}")
		a, config := q.Member, historyStream(q).Config
		a.Submit("order")
		held := a.App("q").Hold(1)
		config.MaxMsgSize = 1
		if _, err := q.JetStream().UpdateStream(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "the ack", a.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
		a.Submit("next") // it fits only once the first job's message is removed
		harness.Eventually(t, "the history fails", harness.Timeout, func() bool { return a.HasWarning("history cannot be written") })
		harness.Equal(t, "the lookup", a.States("id=order"), "order:done")
	})
}

// The leader is killed several times while acks are under way.
func TestJobOutputsSurviveTheLeader(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const jobs, workers = 600, 6
		q := harness.StartTracked(t, "history: 1h")
		a := q.Member
		a.Batch("q", withIDs(harness.BatchJobs(jobs, "job", harness.BatchJob{}))...)
		held := a.App("q").Hold(jobs)
		var acks sync.WaitGroup
		var next atomic.Int64
		for range workers {
			acks.Go(func() {
				for i := next.Add(1) - 1; i < jobs; i = next.Add(1) - 1 {
					a.SettleOne(held[i], api.Settlement{Result: api.Ack, Output: api.JSON(strconv.Quote(held[i].ID))})
				}
			})
		}
		for _, after := range []int64{50, 200, 400} {
			harness.Eventually(t, "acks go on", harness.Timeout, func() bool { return next.Load() > after })
			q.Leader.Kill()
			q.Leader = harness.Launch(t, harness.Settings{ID: "leader", NATS: q.Server.URL, YAML: q.YAML})
		}
		acks.Wait()
		done := a.ListJobs("state=done&max=250")
		harness.Equal(t, "jobs in the history", len(done), jobs)
		for _, job := range done {
			if string(job.Output) != strconv.Quote(job.ID) || job.Attempt != 1 {
				t.Fatalf("%+v, want its id as the output of one attempt", job)
			}
		}
	})
}

func withIDs(all []harness.BatchJob) []harness.BatchJob {
	for i := range all {
		all[i].ID = all[i].Data
	}
	return all
}

func TestThousandJobWaitersDoNotPoll(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const waiters = 1000
	q := harness.StartTracked(t, "history: 1h")
	all := withIDs(harness.BatchJobs(waiters, "job", harness.BatchJob{}))
	q.Member.Batch("q", all...)
	queries, _ := countMessages(q, "fl.lead.q", `"jobs"`)
	reads, _ := countMessages(q, "$JS.API.STREAM.MSG.GET.FL_Q_q", "")
	var answers atomic.Int64 // one message can carry several
	nc := q.Server.Connect()
	_, err := nc.Subscribe("_INBOX.>", func(m *nats.Msg) {
		answers.Add(int64(strings.Count(string(m.Data), `"jobs":"eyJmb3VuZC`))) // base64 of a result that has found something
	})
	if err != nil || nc.Flush() != nil {
		t.Fatal("cannot listen: ", err)
	}
	c := harness.ClientOf(q.Member.Socket)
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
	harness.Eventually(t, "all have looked", harness.Timeout, func() bool { return answers.Load() >= waiters })
	harness.Eventually(t, "three seconds pass without a query", harness.Timeout, func() bool {
		before := queries.Load() + reads.Load()
		time.Sleep(3 * time.Second)
		return queries.Load()+reads.Load() == before
	})
	var acks []api.Settlement
	for _, d := range q.Leader.App("q").Hold(waiters) {
		acks = append(acks, api.Settlement{Token: d.Token, Result: api.Ack, Output: api.JSON(strconv.Quote(d.ID))})
	}
	q.Leader.Settle(acks...)
}

// Without history, only those who wait learn how a job ended.
func TestJobWaitOutlastsTheLeaderAndADelay(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "fair_share: true")
		a := q.Member
		a.Submit("soon", api.HeaderDelay, "2s")
		handle := a.Submit("later", api.HeaderDelay, "1h").Delayed
		harness.Equal(t, "when the time is up", a.States("id=later&wait=50ms"), "later:delayed")
		answers, _ := countMessages(q, "_INBOX.>", `"jobs":"eyJmb3VuZC`) // base64 of a result that has found something
		ends := make(chan string, 2)
		wait := func(id string) {
			before := answers.Load()
			go func() { ends <- a.States("wait=5m&id=" + id) }()
			harness.Eventually(t, "the caller waits", harness.Timeout, func() bool { return answers.Load() > before })
		}
		end := func(want string) {
			harness.Eventually(t, "the wait ends", harness.Timeout, func() bool { return len(ends) > 0 })
			harness.Equal(t, "the end", <-ends, want)
		}
		wait("soon")
		a.RunNext(api.Settlement{Result: api.Ack})
		end("soon:done")

		wait("later")
		q.Leader.Kill()
		before := answers.Load()
		q.StartLeader()
		harness.Eventually(t, "the caller has asked the new leader", harness.Timeout, func() bool { return answers.Load() > before })
		a.MustRun("delayed", "cancel", "q", handle)
		end("later:cancelled")
	})
}

func TestJobHistoryWithPrintedPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const yaml = "queues: [{name: q, history: {max_jobs: 10}}]\n"
	server := harness.StartNATSWith(t, fmt.Sprintf(
		"authorization: {users: [{user: owner, password: owner}, {user: setup, password: setup, %s}, {user: worker, password: worker, %s}]}",
		harness.PermissionsOf(t, yaml, "--setup"), harness.PermissionsOf(t, yaml)), nats.UserInfo("owner", "owner"))
	q, worker := &harness.TrackedQueue{T: t, Server: server}, harness.NewUserIdentity(t, "worker", server.URL, yaml)
	for _, args := range [][]string{{"setup", "--config", harness.NewUserIdentity(t, "setup", server.URL, yaml).File}, {"validate", "--connect", "--config", worker.File}} {
		if _, stderr, code := harness.Command(t, nil, args...); code != 0 {
			t.Fatalf("%s: exit code %d, %s", args[0], code, stderr)
		}
	}
	for round := range 2 { // the second agent has to index what the first one wrote
		a := worker.Run(t)
		harness.Equal(t, "jobs in the history", len(a.ListJobs("state=done")), 10*round)
		a.Submit("later", api.HeaderDelay, "1h")
		a.MustRun("cancel", "q", "--id", "later")
		for i := range 12 {
			a.Submit(fmt.Sprint(round, "-", i))
			a.RunNext(api.Settlement{Result: api.Ack, Output: "1"})
		}
		harness.Eventually(t, "the history is trimmed", harness.Timeout, func() bool { return historyStream(q).State.Msgs <= 20 })
		a.Stop()
		if log := a.Stderr.String(); strings.Contains(strings.ToLower(log), "permissions violation") {
			t.Errorf("a right is missing:\n%s", harness.Tail(log))
		}
	}
	harness.Equal(t, "rights for a history that is off", strings.Contains(strings.ToLower(permissions(t)), "history"), false)
}

func TestJobHistoryOnAClusterThatLosesAServer(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	q := harness.StartTrackedOn(t, c.NATSServer, "history: 1h, storage: {replicas: 3}")
	for i := range 30 {
		id := strconv.Itoa(i)
		q.Member.Submit(id)
		harness.Equal(t, "after its publish", q.Member.States("id="+id), id+":waiting")
		seq := q.Member.RunNext(api.Settlement{Result: api.Ack, Output: api.JSON(id)}).Seq
		harness.Equal(t, "after its ack", string(q.Member.JobBySeq(seq).Output), id)
	}
	leads := historyStream(q).Cluster.Leader
	for _, n := range c.Nodes {
		if n.Name == leads {
			n.Kill()
		}
	}
	q.Crash()
	var list api.JobList
	harness.Eventually(t, "the history answers", harness.Timeout, func() bool { return q.Member.AdminCall("GET", harness.JobsPath+"?state=done", "", &list) == nil })
	harness.Equal(t, "jobs in the history", len(list.Jobs), 30)
}

// Each write takes one round trip, so the time of a pull counts the writes that it waits for, one after another.
func TestAHistoryAddsNoSerialWriteBeforeTheHandler(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	for name, settingsOfQueue := range map[string]string{"without a history": "", "with a history": "history: 24h"} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			server := harness.StartNATS(t)
			network := server.Link(t)
			a := harness.StartAgent(t, harness.Settings{ID: "a", NATS: network.URL, YAML: "queues: [{name: q, " + settingsOfQueue + "}]\ncapsules: [{name: q, queues: [q]}]\n"})
			a.Submit("first")
			a.RunNext(api.Settlement{Result: api.Ack})
			a.Submit("second")
			time.Sleep(3 * time.Second) // the leader has read the job, and has cleaned up after the first
			network.Set(harness.LinkState{Delay: roundTrip / 2})

			began := time.Now()
			second := a.App("q").Hold(1)[0]
			harness.Equal(t, "the time to the handler", time.Since(began), roundTrip)

			began = time.Now()
			a.SettleOne(second, api.Settlement{Result: api.Ack})
			harness.Equal(t, "the time of the ack", time.Since(began), roundTrip)
		})
	}
}
