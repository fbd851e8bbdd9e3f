//go:build long

package behaviour

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// cutOffAck is a queue whose leader has died after only one of the two writes of a plain ack.
type cutOffAck struct {
	*harness.TrackedQueue
	job     api.Delivery
	ackedAt time.Time
	status  api.Status // is set once the next leader has answered the ack
	acking  sync.WaitGroup
}

const restoredQueue = "history: {max_age: 1h, max_jobs: 1000, max_payload: 1KiB}, timeout: 1m, fair_share: {storage: true}, storage: {history_bytes: 8MiB}"

func startCutOffAck(t *testing.T, droppedWrite string) *cutOffAck {
	c := &cutOffAck{TrackedQueue: harness.StartTracked(t, restoredQueue)}
	proxy := c.Server.CallProxy()
	c.Leader.Stop()
	c.Leader = harness.StartAgent(t, harness.Settings{ID: "leader", NATS: proxy.URL, YAML: c.YAML})
	c.Member.Submit("report", api.HeaderKey, "acme", api.HeaderKind, "export", api.HeaderLock, "doc")
	c.job = c.Member.App("q").Hold(1)[0]
	time.Sleep(5100 * time.Millisecond) // the leader has heard the fleet
	proxy.Arm(harness.CallFault{Kind: droppedWrite, Number: 1, Dropped: true})
	c.ackedAt = time.Now()
	c.acking.Go(func() { c.status = c.Member.SettleOne(c.job, api.Settlement{Result: api.Ack}) })
	time.Sleep(50 * time.Millisecond)
	c.Leader.Kill()
	calls := proxy.Disarm()
	harness.Equal(t, "writes to the journal and the history", [2]int{calls["fl.j.q"], calls["fl.history.q"]}, [2]int{1, 1})
	return c
}

func (c *cutOffAck) awaitAnswer() {
	c.StartLeader()
	c.acking.Wait()
	harness.Equal(c.T, "the ack", c.status, api.StatusOK)
}

func TestAnAckHasItsEntryWhicheverWriteALeadersDeathCutsOff(t *testing.T) {
	for _, dropped := range []string{"fl.history.q", "fl.j.q"} {
		harness.RunVirtually(t, dropped, func(t *testing.T) {
			c := startCutOffAck(t, dropped)
			c.awaitAnswer()
			for range 2 { // the second time, a further leader has read the history
				job := c.Member.JobBySeq(c.job.Seq)
				harness.Equal(t, "the job", [5]any{job.State, job.ID, job.Key, job.Kind, job.Lock}, [5]any{api.JobDone, "report", "acme", "export", "doc"})
				if len(job.Attempts) != 1 || job.Attempts[0].Agent != "member" || job.Attempts[0].StartedAt.IsZero() || job.Attempts[0].EndedAt.IsZero() {
					t.Errorf("the attempts are %+v, want one that has ended at the member", job.Attempts)
				}
				if dropped == "fl.history.q" && !job.EndedAt.Equal(c.ackedAt) {
					t.Errorf("the job has ended at %v, want the time of its record, %v", job.EndedAt, c.ackedAt)
				}
				c.Member.Get(fmt.Sprint("/v1/queues/q/jobs/", job.Seq, "?payload=true"), &job)
				harness.Equal(t, "the kept payload", [2]any{job.Data != nil, string(job.Payload())}, [2]any{true, string(c.job.Payload())})
				harness.Equal(t, "listed", len(c.Member.ListJobs("state=done")), 1)
				c.Crash()
			}
			c.Member.App("q").WantEmpty()
		})
	}
}

func TestARepeatedAckAddsNoOutputToARestoredEnd(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		c := startCutOffAck(t, "fl.history.q")
		c.awaitAnswer()
		for range 2 {
			harness.Equal(t, "the second ack", c.Member.SettleOne(c.job, api.Settlement{Result: api.Ack, Output: "1"}), api.StatusAlreadySettled)
			harness.Equal(t, "the output", string(c.Member.JobBySeq(c.job.Seq).Output), "")
			c.Crash()
		}
	})
}

func TestAChangeOfLeaderRepeatsNoEntry(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, restoredQueue)
		q.Member.Submit("report")
		time.Sleep(5100 * time.Millisecond)
		q.Member.RunNext(api.Settlement{Result: api.Ack})
		batches := historyStream(q).State.Msgs
		q.Crash()
		harness.Equal(t, "listed", len(q.Member.ListJobs("state=done")), 1)
		harness.Equal(t, "batches", historyStream(q).State.Msgs, batches)
	})
}

func TestAnErasureHidesARestoredEnd(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		c := startCutOffAck(t, "fl.history.q")
		c.awaitAnswer()
		c.Member.MustRun("erase", "q", "acme", "--yes")
		for range 2 {
			harness.Equal(t, "listed", len(c.Member.ListJobs("state=done")), 0)
			c.Crash()
		}
	})
}

// Each write takes one round trip. The few acks that meet the record of a cleanup take longer.
func TestTheTrimsOfAFullHistoryDelayNoAck(t *testing.T) {
	const roundTrip, maxJobs, jobs = 2 * time.Millisecond, 200, 400
	harness.Virtually(t, func(t *testing.T) {
		network := harness.StartNATS(t).Link(t)
		a := harness.StartAgent(t, harness.Settings{NATS: network.URL, YAML: starterQueue(t, "history: 24h", "history: {max_jobs: 200}")})
		a.Batch("q", harness.BatchJobs(maxJobs+jobs, "", harness.BatchJob{Key: "acme"})...)
		a.App("q").Take(maxJobs, 1)
		time.Sleep(5100 * time.Millisecond)
		network.Set(harness.LinkState{Delay: roundTrip / 2})
		delayed := 0
		for range jobs {
			d := a.App("q").Hold(1)[0]
			began := time.Now()
			if a.SettleOne(d, api.Settlement{Result: api.Ack}); time.Since(began) > roundTrip {
				delayed++
			}
		}
		if delayed > 10 {
			t.Errorf("%d of %d acks took more than one write", delayed, jobs)
		}
		time.Sleep(3 * time.Second)
		if listed := len(a.ListJobs("state=done")); listed > maxJobs+1 || listed < maxJobs*9/10 {
			t.Errorf("the history lists %d jobs, want about %d", listed, maxJobs)
		}
	})
}
