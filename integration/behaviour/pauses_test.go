//go:build long

package behaviour

import (
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

var stopping = api.Settlement{Result: api.Snooze, Delay: "0s", Pause: api.PauseStopping}

func TestAnInterruptedJobOutlastsItsTTLAFullRingAndItsBudget(t *testing.T) {
	withSteps(t, "steps: true, limits: {max_messages: 2, overflow: ring}, plans: {default: {cost_rate: 100/d}}", func(t *testing.T, q *harness.TrackedQueue) {
		d := startWithStep(q.Member, "long", api.HeaderTTL, "1s", api.HeaderCost, "150")
		time.Sleep(2 * time.Second)
		q.Member.SettleOne(d, stopping)
		q.Crash()
		for _, id := range []string{"a", "b", "c"} {
			q.Member.Submit(id)
		}
		job := q.Member.JobBySeq(d.Seq)
		if job.State != api.JobWaiting || job.Paused != api.PauseStopping || job.HeldBack != nil {
			t.Errorf("the paused job is %+v", job)
		}
		d = q.Member.App("q").Hold(1)[0]
		harness.Equal(t, "the job and its steps", d.ID+" "+q.Member.Steps(d), "long a=1")
		q.Member.App("q").WantEmpty()

		stream, err := q.JetStream().Stream(t.Context(), "FL_Q_q")
		if err != nil {
			t.Fatal(err)
		}
		if m, err := stream.GetMsg(t.Context(), d.Seq); err != nil || m.Header.Get("Nats-TTL") != "" {
			t.Errorf("NATS would delete the job by itself: %v, %v", m, err)
		}
	})
}

func TestASleepingJobShowsItsProgressAndWhenItWakes(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		d := startWithStep(q.Member, "x")
		q.Member.SettleOne(d, api.Settlement{Result: api.Extend, Progress: `{"page":3}`})
		wakes := time.Now().Add(time.Hour)
		if answer, text, err := q.Member.Call(q.Member.HTTP, "POST", "/v1/messages/"+d.Token+"/snooze?delay=1h&pause=sleep", nil); err != nil || answer.StatusCode != http.StatusNoContent {
			t.Fatalf("%s %v", text, err)
		}
		q.Crash()
		job := q.Member.JobBySeq(d.Seq)
		if job.State != api.JobRetrying || job.Paused != api.PauseSleep || !job.PausedUntil.Equal(wakes) || string(job.Progress) != `{"page":3}` {
			t.Errorf("the sleeping job is %+v", job)
		}
		harness.WantMentions(t, "fairlead job", q.Member.MustRun("job", "q", "--id", "x"), "sleeping", "to sleep until", `{"page":3}`)
	})
}

func TestAnInvalidPauseIsRefused(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d := startWithStep(a, "x")
		for query, word := range map[string]string{
			"delay=0s&pause=nap": "give_way", "delay=1s&pause=stopping": "0s", "delay=1s&pause=sleep&scope=key": "one job",
			"delay=0s&no_work=true": "no_work", "delay=0s&pause=sleep&no_work=maybe": "true or false", "delay=0s&progress=1": "progress",
		} {
			answer, text, err := a.Call(a.HTTP, "POST", "/v1/messages/"+d.Token+"/snooze?"+query, nil)
			if err != nil || answer.StatusCode != http.StatusBadRequest {
				t.Fatalf("%s: %s %v", query, text, err)
			}
			harness.WantMentions(t, query, string(text), word)
		}
	})
}

func TestStepsWorkInTheDeployThatTurnsThemOn(t *testing.T) {
	for name, before := range map[string]string{"the first steps": "steps: false", "larger steps": "steps: {max_bytes: 1KiB}"} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			old := harness.StartTracked(t, before)
			a := harness.StartAgent(t, harness.Settings{ID: "new", NATS: old.Server.URL, YAML: "queues: [{name: q, steps: true, priority_levels: 3}]\n"})
			a.Step(startWithStep(a, "x"), "b", string(harness.OutputOf(2000)))
			_, refusal := a.TryPublish("q", "child", api.HeaderPriority, "2")
			harness.WantMentions(t, "the refusal", refusal.Message, "priority_levels", "raise the queue's revision")
		})
	}
}
