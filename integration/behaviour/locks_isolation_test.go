//go:build long

package behaviour

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAQuarantinedTenantsJobObeysItsLockLimit(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "fair_share: true, ack_wait: 10m, retry: {max_attempts: 3, backoff: [1ms]}")
	a := q.Member
	for _, id := range []string{"crashes", "crashes-too"} { // two such jobs put acme into quarantine
		seq := a.Submit(id).Seq
		for range 3 {
			worker, session := a.SessionApp("q")
			harness.Equal(t, "the job that crashes its worker", worker.Hold(1)[0].Seq, seq)
			session.Close()
		}
	}
	harness.Eventually(t, "both jobs are given up", harness.Timeout, func() bool { return a.Queue("q").InFlight == 0 })

	busy, _ := a.SessionApp("q")
	a.Publish("q", "keeps the worker busy", api.HeaderKey, "globex")
	busy.Hold(1)
	isolated := a.Submit("isolated", api.HeaderLock, "doc")
	harness.Equal(t, "acme's jobs at a busy worker", len(busy.Pull(1, time.Second)), 0)
	harness.Equal(t, "why the job waits", a.JobBySeq(isolated.Seq).HeldBack.Because, api.HeldByIsolation)

	a.MustRun("pause", "q", "--key", "acme")
	harness.Eventually(t, "acme is paused", harness.Timeout, func() bool { return a.JobBySeq(isolated.Seq).HeldBack.Because == "paused" })
	a.Publish("q", "holder", api.HeaderKey, "globex", api.HeaderLock, "doc", api.HeaderLockLimit, "3")
	holder := a.App("q").Hold(1)[0]
	a.Submit("follower", api.HeaderLock, "doc", api.HeaderLockLimit, "3")
	a.Submit("free")
	a.MustRun("resume", "q", "--key", "acme")

	ack := api.Settlement{Result: api.Ack}
	wantNext := func(payload string) {
		t.Helper()
		d := a.RunNext(ack)
		harness.Equal(t, "the next job", string(d.Payload()), payload)
	}
	wantNext("free")
	q.Leader.Kill()
	q.StartLeader()
	wantStarts(a, "while another job holds the lock", "")
	harness.Equal(t, "the holder's settlement", a.SettleOne(holder, ack), api.StatusOK)
	wantNext("isolated")
	wantNext("follower")
}
