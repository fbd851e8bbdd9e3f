package integration

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

func TestAQuarantinedTenantsJobObeysItsLockLimit(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTracked(t, "fair_share: true, ack_wait: 10m, retry: {max_attempts: 3, backoff: [1ms]}")
	a := q.member
	for _, id := range []string{"crashes", "crashes-too"} { // two such jobs put acme into quarantine
		seq := a.submit(id).Seq
		for range 3 {
			worker, session := a.sessionApp("q")
			equal(t, "the job that crashes its worker", worker.hold(1)[0].Seq, seq)
			session.close()
		}
	}
	eventually(t, "both jobs are given up", patience, func() bool { return a.queue("q").InFlight == 0 })

	busy, _ := a.sessionApp("q")
	a.publish("q", "keeps the worker busy", api.HeaderKey, "globex")
	busy.hold(1)
	isolated := a.submit("isolated", api.HeaderLock, "doc")
	equal(t, "acme's jobs at a busy worker", len(busy.pull(1, time.Second)), 0)
	equal(t, "why the job waits", a.jobBySeq(isolated.Seq).HeldBack.Because, api.HeldByIsolation)

	a.must("pause", "q", "--key", "acme")
	eventually(t, "acme is paused", patience, func() bool { return a.jobBySeq(isolated.Seq).HeldBack.Because == "paused" })
	a.publish("q", "holder", api.HeaderKey, "globex", api.HeaderLock, "doc", api.HeaderLockLimit, "3")
	holder := a.app("q").hold(1)[0]
	a.submit("follower", api.HeaderLock, "doc", api.HeaderLockLimit, "3")
	a.submit("free")
	a.must("resume", "q", "--key", "acme")

	ack := api.Settlement{Result: api.Ack}
	wantNext := func(payload string) {
		t.Helper()
		d := a.runNext(ack)
		equal(t, "the next job", string(d.Payload()), payload)
	}
	wantNext("free")
	q.leader.kill()
	q.startLeader()
	a.wantStarts("while another job holds the lock", "")
	equal(t, "the holder's settlement", a.say(holder, ack), api.StatusOK)
	wantNext("isolated")
	wantNext("follower")
}
