//go:build long

package behaviour

import (
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// settleUntilAnswered settles a delivery, and repeats that while the answer is "unavailable".
func settleUntilAnswered(a *harness.Agent, d api.Delivery, s api.Settlement) (status api.Status) {
	a.T.Helper()
	harness.Eventually(a.T, "the settlement is answered", harness.Timeout, func() bool {
		status = a.SettleOne(d, s)
		return status != api.StatusUnavailable
	})
	return status
}

// Nothing but the pull asks about the queue until the key is free.
func TestATTLThatEndsDuringABackoffFreesItsKey(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "ordered_keys: true, history: 1h").Member
		const ttl = 5 * time.Second
		began := time.Now()
		a.Submit("first", api.HeaderTTL, harness.Seconds(ttl))
		harness.Equal(t, "what fails", a.RunNext(api.Settlement{Result: api.Nack, Delay: "1h"}).ID, "first")
		a.Submit("second")
		harness.Equal(t, "what runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, "second")
		harness.Equal(t, "when the key was free", time.Since(began), ttl)
		harness.Equal(t, "the first job", a.States("id=first"), "first:expired")
	})
}

func TestAnAckInTimeCountsThoughNATSFreezes(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "timeout: 2s, retry: {max_attempts: 1}, history: 1h")
	a := q.Member
	a.Submit("job")
	held := a.App("q").Hold(1)[0]
	q.Server.Signal(syscall.SIGSTOP)
	thaw := time.AfterFunc(3500*time.Millisecond, func() { _ = q.Server.Cmd.Process.Signal(syscall.SIGCONT) })
	defer thaw.Stop()
	if status := settleUntilAnswered(a, held, api.Settlement{Result: api.Ack}); status != api.StatusOK && status != api.StatusAlreadySettled {
		t.Errorf("the ack: %s, want it confirmed", status)
	}
	harness.Equal(t, "the job", a.States("id=job"), "job:done")
	harness.Equal(t, "dead letters", len(a.Dead("q")), 0)
}

func TestTheFirstOutputStandsThroughAFailover(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "history: 1h")
		a := q.Member
		a.Submit("report")
		held := q.Leader.RunNext(api.Settlement{Result: api.Ack, Output: `"first"`})
		q.Leader.Kill()
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			_, _, _ = a.Call(a.HTTP, "POST", "/v1/messages/"+held.Token+"/ack?output=%22second%22", nil) // it may end as unavailable
		}()
		q.StartLeader() // meanwhile the agent repeats the ack
		<-answered
		// It is "ok" if the agent had to repeat this one too.
		if third := settleUntilAnswered(a, held, api.Settlement{Result: api.Ack, Output: `"third"`}); third != api.StatusAlreadySettled && third != api.StatusOK {
			t.Errorf("a third ack: %s, want it confirmed", third)
		}
		harness.Equal(t, "the output", string(a.JobBySeq(held.Seq).Output), `"first"`)
	})
}

func TestSnoozingATenantOfADefaultQueueWritesLittle(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const jobs = 30_000
		q := harness.StartTracked(t, "")
		a := q.Member
		q.Server.Flood(jobs, func(int) string { return "fl.q.q.d.acme" }, func(int) string { return "x" })
		a.Publish("q", "behind them", api.HeaderKey, "globex")
		held := a.App("q").Hold(1)[0]
		records, bytes := countMessages(q, "fl.j.q", "")
		ends, _ := countMessages(q, "fl.j.q", `"acked"`)
		harness.Equal(t, "the snooze", a.SettleOne(held, api.Settlement{Result: api.Snooze, Delay: "1h", Scope: "key"}), api.StatusOK)
		harness.Equal(t, "whose job runs", a.RunNext(api.Settlement{Result: api.Ack}).Key, "globex")
		a.App("q").WantEmpty()
		harness.Eventually(t, "the ack's record is overheard", harness.Timeout, func() bool { return ends.Load() > 0 })
		if bytes.Load() > jobs {
			t.Errorf("%d records with %d bytes for %d snoozed jobs, want less than a byte for each", records.Load(), bytes.Load(), jobs)
		}
	})
}
