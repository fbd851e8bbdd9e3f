package conformance

import (
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestJobs(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "snooze and cost", queue: ", fair_share: true, plans: {default: {cost_rate: 100/h}}" + oneAttempt, run: snoozeAndCost},
		{name: "snooze the queue", queue: ", fair_share: true" + oneAttempt, run: snoozeQueue},
		{name: "progress, output, wait, cancel", queue: ", fair_share: true, history: 1h, app_cancel: true", run: followed, pool: true},
	})
}

func (s *scene) heldBack(key, because string) {
	s.Helper()
	await(s.T, key+" is held back by "+because, func() bool {
		q, err := s.app.Queue(s.Context(), s.queue, 0)
		return err == nil && slices.ContainsFunc(q.HeldBack, func(h api.HeldBack) bool { return h.Because == because && h.Key != nil && *h.Key == key })
	})
}

func snoozeAndCost(s *scene) {
	w := s.worker(1)
	s.putFor("brief", `{"fail":"snooze","after_ms":100}`)
	s.putFor("costly", `{"report":true}`)
	w.await(2, "end")
	s.finished()
	s.putFor("costly", quick)
	s.heldBack("costly", api.HeldByCostRate)
	s.putFor("throttled", `{"fail":"snooze","after_ms":3600000}`, quick)
	s.heldBack("throttled", api.HeldBySnooze)
	s.dead(0)
	if list, err := s.app.Jobs(s.Context(), s.queue, api.JobQuery{State: api.JobRetrying}); err != nil || len(list.Jobs) != 1 || list.Jobs[0].SnoozeReason != "throttled" {
		s.Errorf("the snoozed job lacks its reason: %+v, %v", list, err)
	}
}

const snoozeAll = `{"fail":"snooze","after_ms":3600000,"scope":"queue"}`

func snoozeQueue(s *scene) {
	s.worker(1)
	s.putFor("throttled", snoozeAll)
	await(s.T, "the queue is snoozed", func() bool {
		q, err := s.app.Queue(s.Context(), s.queue, 0)
		return err == nil && slices.ContainsFunc(q.HeldBack, func(h api.HeldBack) bool { return h.Because == api.HeldBySnooze && h.Key == nil })
	})
	s.dead(0)
}

func followed(s *scene) {
	w := s.worker(2)
	s.put(`{"report":true,"ms":600000}`)
	seq := w.await(1, "start")[0].Seq
	await(s.T, "progress", func() bool {
		job, err := s.app.Job(s.Context(), s.queue, client.JobRef{Seq: seq})
		return err == nil && string(job.Progress) == `"half"`
	})
	cmd := exec.CommandContext(s.Context(), s.command[0], slices.Concat(s.command[1:], []string{"follow", s.queue})...)
	cmd.Env = environ(s.socket)
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "done cancelled 7\n" {
		s.Errorf("follow: %v\n%s", err, out)
	}
}

// When an agent gives up waiting for a job, its handler is told, and returning early does not finish the job.
func TestDrainTimeout(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	restart := func(a *agent) {
		if err := a.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		<-a.Done()
		a.start()
	}
	duringFault(t, "the agent's drain_timeout", newBroker(t).url(), `{"ms":600000}`, restart, func(_ *scene, w *worker) {
		w.await(2, "start")
		w.await(1, "end")
		// The worker has a free slot, so the job may come again before a slow handler has returned.
		w.printed("start revoked end start", "start revoked start end")
	}, func(a *agent) { a.more = "agent: {drain_timeout: 1s}\n" })
}
