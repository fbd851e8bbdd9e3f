//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

var backOffForAnHour = api.Settlement{Result: api.Nack, Delay: "1h"}

func TestAWokenJobKeepsItsAttemptsAndStepsThroughACrash(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		first := startWithStep(q.Member, "x")
		q.Member.SettleOne(first, backOffForAnHour)
		q.Member.MustRun("pause", "q")
		harness.Equal(t, "the output", q.Member.MustRun("wake", "q", fmt.Sprint(first.Seq)), "woke 1 job\n")
		harness.WantText(t, q.Member.MustRun("wake", "q", fmt.Sprint(first.Seq)), "woke 0 jobs")
		q.Member.App("q").WantEmpty()
		q.Crash()
		q.Member.MustRun("resume", "q")
		d := q.Member.App("q").Hold(1)[0]
		harness.Equal(t, "the sequence, attempt and steps", fmt.Sprint(d.Seq, d.Attempt, " ", q.Member.Steps(d)), fmt.Sprint(first.Seq, " 2 a=1"))
	})
}

func TestWakeSelectsJobsAndLeavesDelaysAndSleeps(t *testing.T) {
	withSteps(t, "steps: true", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		for _, job := range []string{"acme/x", "globex/x", "acme/y", "/z", "globex/z"} {
			key, id, _ := strings.Cut(job, "/")
			a.Publish("q", job, api.HeaderKey, key, api.HeaderID, id)
			a.RunNext(api.Settlement{Result: api.Snooze, Delay: "1h"})
		}
		a.Submit("sleeps")
		a.RunNext(api.Settlement{Result: api.Snooze, Delay: "1h", Pause: api.PauseSleep})
		a.Submit("later", api.HeaderDelay, "1h")
		harness.WantText(t, a.MustRun("wake", "q", "--id", "sleeps"), "woke 0 jobs", "signal")
		harness.WantText(t, a.MustRun("wake", "q", "--id", "later"), "woke 0 jobs", "publish --replace")
		for _, c := range []struct{ flags, woken string }{
			{"--id x --key globex", "globex/x"}, {"--id x", "acme/x"}, {"--key acme", "acme/y"}, {"--key=", "/z"}, {"--all", "globex/z"},
		} {
			harness.WantText(t, a.MustRun(strings.Fields("wake q "+c.flags)...), "woke 1 job\n")
			a.WantJobs("q", c.woken)
			a.App("q").WantEmpty()
		}
	})
}

func TestWakeByIDFindsMoreJobsThanOnePageHolds(t *testing.T) {
	withSteps(t, "steps: false", func(t *testing.T, q *harness.TrackedQueue) {
		for tenant := range 210 {
			q.Member.Publish("q", "", api.HeaderKey, fmt.Sprint(tenant), api.HeaderID, "x")
			q.Member.RunNext(backOffForAnHour)
		}
		_, says, _ := harness.Command(t, q.Member, "wake", "q", "--id", "x")
		harness.WantText(t, says, "several tenants", "and 200 more")
		var woken api.Woken
		if refusal := q.Member.AdminCall("POST", "/v1/queues/q/wake", `{"id":"x"}`, &woken); refusal != nil || woken.Woken != 210 {
			t.Errorf("the API woke %d jobs: %v", woken.Woken, refusal)
		}
	})
}

func TestAnUnclearWakeIsRefused(t *testing.T) {
	withSteps(t, "steps: false", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		a.Submit("x")
		a.RunNext(backOffForAnHour)
		for _, body := range []string{
			``, `{}`, `{"all":false}`, `{"seq":0}`, `{"seq":1,"id":"x"}`, `{"seq":1,"all":true}`, `{"key":"acme","all":true}`,
			`{"id":"","key":"acme"}`, `{"id":" "}`, `{"all":true,"kind":"mail"}`,
		} {
			if refusal := a.AdminCall("POST", "/v1/queues/q/wake", body, new(api.Woken)); refusal == nil || refusal.Code != api.CodeBadRequest {
				t.Errorf("%s: %v", body, refusal)
			}
		}
		for _, args := range []string{"", "0", "x", "1 --all", "1 --key acme", "--id= --key acme"} {
			_, _, code := harness.Command(t, a, strings.Fields("wake q "+args)...)
			harness.Equal(t, "the exit code of wake q "+args, code, 2)
		}
		a.WantJobCallError("POST", "/v1/queues/q/wake", `{"all":true}`, api.CodeNotFound, "admin socket")
		a.App("q").WantEmpty()
	})
}

func TestWakeEndsTheDelayOfAFrameworksRetry(t *testing.T) {
	withSteps(t, "steps: false", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		for _, job := range []string{"acme/x", "globex/x", "acme/y", "/z", "globex/z"} {
			key, id, _ := strings.Cut(job, "/")
			a.Publish("q", job, api.HeaderKey, key, api.HeaderID, id, api.HeaderDelay, "30s", api.HeaderPrefix+api.RetryHeader, "1")
		}
		a.Publish("q", "reminder", api.HeaderKey, "acme", api.HeaderDelay, "30s")
		for _, c := range []struct{ flags, woken string }{
			{"--id x --key globex", "globex/x"}, {"--id x", "acme/x"}, {"--key acme", "acme/y"}, {"--key=", "/z"}, {"--all", "globex/z"},
		} {
			harness.WantText(t, a.MustRun(strings.Fields("wake q "+c.flags)...), "woke 1 job\n")
			harness.WantText(t, a.MustRun(strings.Fields("wake q "+c.flags)...), "woke 0 jobs\n")
			a.WantJobs("q", c.woken)
			a.App("q").WantEmpty()
		}
		q.Crash()
		time.Sleep(31 * time.Second)
		q.Member.WantJobs("q", "reminder")
		q.Member.App("q").WantEmpty()
	})
}

func TestARetryThatFindsNoRoomStaysDelayed(t *testing.T) {
	withSteps(t, "limits: {max_messages: 70}", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		a.BatchText("q", []byte(strings.Repeat(`{"data":"","delay":"1h","headers":{"x-fairlead-retry":"1"}}`+"\n", 72)))
		harness.WantText(t, a.MustRun("wake", "q", "--all"), "woke 70 jobs", "no capacity")
		a.MustRun("purge", "q", "--yes")
		harness.WantText(t, a.MustRun("wake", "q", "--all"), "woke 2 jobs")
	})
}
