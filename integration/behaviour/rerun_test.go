//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func rerun(t *testing.T, a *harness.Agent, ref client.JobRef) *api.Rerun {
	t.Helper()
	done, err := a.AdminClient().Rerun(t.Context(), "jobs", ref)
	if err != nil {
		t.Fatal(err)
	}
	return done
}

func wantNoRerun(t *testing.T, a *harness.Agent, ref client.JobRef, words ...string) {
	t.Helper()
	_, err := a.AdminClient().Rerun(t.Context(), "jobs", ref)
	harness.WantText(t, fmt.Sprint(err), words...)
}

func TestARerunCopiesTheJobButNotItsFirstRun(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
		a := p.At(1 - p.Leader())
		describe := func(d api.Delivery) string {
			return fmt.Sprintln(d.Key, d.ID, d.Kind, d.Priority, d.Lock, d.LockLimit, d.Cost, time.Until(d.TimeoutAt).Round(time.Minute), d.ContentType, d.Headers, d.Payload())
		}
		a.Publish("jobs", strings.Repeat("may ", 400), api.HeaderKey, "acme", api.HeaderID, "export", api.HeaderKind, "csv", api.HeaderPriority, "low",
			api.HeaderLock, "doc%207", api.HeaderLockLimit, "3", api.HeaderCost, "12", api.HeaderTimeout, "10m", api.HeaderCompress, "true",
			"Content-Type", "text/csv", "Fairlead-Header-X-Note", "n", api.HeaderTTL, "20s", api.HeaderDelay, "1s", api.HeaderReplace, "true")
		a.RunNext(api.Settlement{Result: api.Nack, Delay: "1s"})
		first := a.RunNext(api.Settlement{Result: api.Ack})
		want := describe(first)

		harness.AdminQueueCall[api.Paused](a, http.StatusOK, http.MethodPost, "/pause", "")
		copies := []*api.Rerun{rerun(t, a, client.JobRef{Seq: first.Seq}), rerun(t, a, client.JobRef{ID: "export"})}
		time.Sleep(time.Minute) // longer than the original's TTL
		a.App("q").WantEmpty()
		harness.AdminQueueCall[api.Paused](a, http.StatusOK, http.MethodPost, "/resume", "")
		for _, made := range copies {
			d := a.RunNext(api.Settlement{Result: api.Ack})
			harness.Equal(t, "the copy", describe(d), want)
			harness.Equal(t, "original, copy and attempt", fmt.Sprint(made.Of, made.Seq, d.Attempt), fmt.Sprint(first.Seq, d.Seq, 1))
		}
		a.App("q").WantEmpty()
		a.WantJobCallError(http.MethodPost, "/v1/queues/jobs/rerun", `{"seq":1}`, api.CodeNotFound, "admin socket")
		harness.AdminQueueCall[api.Erased](a, http.StatusOK, http.MethodPost, "/keys/acme/erase", "")
		wantNoRerun(t, a, client.JobRef{Seq: first.Seq}, "has no job")
	})
}

func TestARefusedRerunSaysWhy(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, strings.Replace(keptPayloads, "history:", "limits: {max_messages_per_key: 3}, history:", 1))
		a := p.At(p.Leader())
		bySeq := func(seq uint64) client.JobRef { return client.JobRef{Seq: seq} }
		wantNoRerun(t, a, bySeq(publishAndAck(a, strings.Repeat("x", 3000))), "3000 bytes")
		a.Publish("jobs", "")
		wantNoRerun(t, a, bySeq(a.RunNext(api.Settlement{Result: api.Reject}).Seq), "fairlead dead retry jobs")

		expired := `{"headers":{"task":"t","expires":"1999-01-01T00:00:00.5+00:00"},"properties":{"delivery_info":{}}}`
		wantNoRerun(t, a, bySeq(publishAndAck(a, expired)), "Celery task that expired at 1999-01-01T00:00:00Z")
		rerun(t, a, bySeq(publishAndAck(a, strings.Replace(expired, "1999", "2999", 1))))
		a.RunNext(api.Settlement{Result: api.Ack})

		unique := publishAndAck(a, "", api.HeaderID, "sync", api.HeaderDedup, "unfinished")
		held := rerun(t, a, bySeq(unique)).Seq
		wantNoRerun(t, a, bySeq(unique), "dedup: unfinished", fmt.Sprint("job ", held))
		wantNoRerun(t, a, bySeq(held), "has not ended")
		a.RunNext(api.Settlement{Result: api.Ack})

		a.Publish("jobs", "", api.HeaderKey, "globex", api.HeaderID, "sync")
		failed := a.RunNext(api.Settlement{Result: api.Ack, Cause: "error", Reason: "boom"}).Seq
		retry := a.Publish("jobs", "", api.HeaderKey, "globex", api.HeaderID, "sync", api.HeaderDedup, "none").Seq
		wantNoRerun(t, a, bySeq(failed), "failed try", fmt.Sprint("job ", retry))
		wantNoRerun(t, a, client.JobRef{ID: "sync"}, "several tenants")
		a.RunNext(api.Settlement{Result: api.Ack})
		for range 3 {
			rerun(t, a, bySeq(retry))
		}
		wantNoRerun(t, a, bySeq(retry), "max_messages_per_key")
	})
}

func TestATryThatReportedNoErrorIsRefusedOnceItWasRetried(t *testing.T) {
	for name, envelope := range map[string]string{
		"Celery":     `{"headers":{"task":"t","id":"x","retries":%d},"properties":{"delivery_info":{}}}`,
		"Active Job": `{"job_class":"T","job_id":"x","executions":%d}`,
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			p := harness.StartPool(t, harness.StartNATS(t), 1, keptPayloads)
			a := p.At(p.Leader())
			first := client.JobRef{Seq: publishAndAck(a, fmt.Sprintf(envelope, 0), api.HeaderID, "x", api.HeaderDedup, "none")}
			retry := a.Publish("jobs", fmt.Sprintf(envelope, 1), api.HeaderKey, "acme", api.HeaderID, "x", api.HeaderDedup, "none").Seq
			wantNoRerun(t, a, first, fmt.Sprintf("job %d (waiting)", retry))
			a.RunNext(api.Settlement{Result: api.Ack})
			wantNoRerun(t, a, first, fmt.Sprintf("job %d (done)", retry))
			for range 2 { // a copy is no retry
				rerun(t, a, client.JobRef{Seq: retry})
			}
		})
	}
}

func TestAResumedActiveJobIsRefused(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		p := harness.StartPool(t, harness.StartNATS(t), 1, keptPayloads)
		a := p.At(p.Leader())
		done := func(progress string) client.JobRef {
			return client.JobRef{Seq: publishAndAck(a, `{"job_class":"T","job_id":"x",`+progress+`}`)}
		}
		for _, progress := range []string{`"continuation":{"completed":["load"]}`, `"continuation":{"completed":[],"current":["load",7]}`, `"cursor_position":0`} {
			wantNoRerun(t, a, done(progress), "was resumed", "enqueue the job again")
		}
		for _, progress := range []string{`"continuation":{"completed":[]}`, `"continuation":{}`, `"cursor_position":null`} {
			rerun(t, a, done(progress))
			a.RunNext(api.Settlement{Result: api.Ack})
		}
	})
}

func TestAResumedRerunFindsACopyThatHasEndedWithoutItsPayload(t *testing.T) {
	cancel := func(a *harness.Agent) { a.MustRun("cancel", "jobs", "--id", "17") }
	for name, end := range map[string]func(*harness.Agent){
		"cancelled": cancel,
		"purged":    func(a *harness.Agent) { a.MustRun("purge", "jobs", "--yes") },
		"cancelled after an attempt": func(a *harness.Agent) {
			a.RunNext(api.Settlement{Result: api.Nack, Delay: "1h"})
			cancel(a)
		},
		"dead, and then purged": func(a *harness.Agent) {
			a.RunNext(api.Settlement{Result: api.Reject})
			a.MustRun("dead", "purge", "jobs", "--yes")
		},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			p := harness.StartPool(t, harness.StartNATS(t), 2, keptPayloads)
			leader := p.Leader()
			a := p.At(1 - leader)
			a.Publish("jobs", "x", api.HeaderID, "17")
			original := a.RunNext(api.Settlement{Result: api.Ack}).Seq
			var first struct{ Token string }
			if err := json.Unmarshal([]byte(a.MustRun("rerun", "jobs", "--all", "--yes", "-o", "json")), &first); err != nil || first.Token == "" {
				t.Fatalf("the rerun has no token: %v", err)
			}
			end(a)
			p.At(leader).Stop()
			time.Sleep(3 * time.Minute) // longer than dedup_window
			a.MustRun("rerun", "jobs", "--all", "--yes", "--resume", first.Token)
			a.App("q").WantEmpty()
			harness.Equal(t, "a new rerun is a duplicate", rerun(t, a, client.JobRef{Seq: original}).Duplicate, false)
		})
	}
}
