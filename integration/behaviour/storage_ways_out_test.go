//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAHandlerMayPublishBeyondItsTenantsShare(t *testing.T) {
	for name, c := range map[string]struct {
		path    string
		store   api.Store
		headers []string
	}{
		"jobs":         {publishPath, api.StoreJobs, nil},
		"delayed jobs": {publishPath, api.StoreDelayed, []string{api.HeaderDelay, "1h"}},
		"events":       {"/v1/events/news", api.StoreJobs, nil},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := startSharedAlone(t, slices.Concat(subscribing, []string{"delayed_bytes: 2MiB", "delayed_bytes: 4MiB"})...)
			q.publishBusy(8, strings.Repeat("x", 40_000))
			all := q.agent().App("q").Hold(8)
			running := all[0]
			q.offer(60, c.path, c.headers...)
			harness.Equal(t, "the handler's accepted publishes", q.offer(5, c.path, append(c.headers, api.HeaderDelivery, running.Token)...), 5)
			harness.Equal(t, "other accepted publishes", q.offer(1, c.path, c.headers...), 0)
			for i := range 60 {
				_, _, _ = q.agent().Call(q.agent().HTTP, "POST", c.path, make([]byte, 40_000), append(c.headers, api.HeaderKey, "busy", api.HeaderDelivery, all[i%8].Token)...)
			}
			time.Sleep(2 * time.Second) // NATS copies events later
			q.wantAtShare(c.store, 9, "")
			q.publishQuiet(c.headers...)
		})
	}
}

func TestImportsInsideJobsLeaveRoomForAQuietTenant(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t, "max_bytes: 2MiB", "max_bytes: 4MiB")
		a := q.agent()
		for _, key := range []string{"first", "second", "third"} {
			a.Publish("q", "", api.HeaderKey, key)
		}
		for _, job := range a.App("q").Hold(3) {
			publish := func(headers ...string) *api.Error {
				_, refusal := a.TryPublish("q", strings.Repeat("x", 10_000), append(headers, api.HeaderKey, job.Key, api.HeaderDelivery, job.Token)...)
				return refusal
			}
			for publish() == nil {
			}
			harness.Equal(t, "the refusal of the import's own retry", publish("Fairlead-Header-"+api.RetryHeader, "1"), nil)
		}
		q.publishQuiet()
	})
}

func TestAJobWithATTLOutlastsAFullStreamOfSteps(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t, "steps: true", "steps: {max_bytes: 8MiB}")
		a, large := q.agent(), string(harness.OutputOf(200_000))
		q.publishBusy(1, "")
		a.Publish("q", "", api.HeaderKey, "quiet", api.HeaderTTL, "10s")
		running := a.App("q").Hold(2)
		filler, job := running[0], running[1]
		a.Step(job, "first", "1")
		for i := range 10 {
			a.Step(filler, fmt.Sprint(i), large)
		}
		a.SettleOne(filler, api.Settlement{Result: api.Snooze, Pause: api.PauseSleep, Delay: "1h"})
		status, _, _ := a.TryStep(job, "second", large)
		harness.Equal(t, "the status of the second step", status, http.StatusConflict)
		q.flood(func() { harness.Equal(t, "runs without room", len(q.agent().App("q").Pull(1, 35*time.Second)), 0) })

		a = q.agent()
		harness.Equal(t, "the pause", a.JobBySeq(job.Seq).Paused, api.PauseStorage)
		harness.Equal(t, "what stops the queue", fmt.Sprint(a.Queue("q").StoppedBy), "[steps]")
		harness.Equal(t, "the status says what to do", a.HasWarning("storage.step_bytes", "fairlead purge q"), true)
		a.MustRun("purge", "q", "--key", "busy", "--yes")
		job = a.App("q").Hold(1)[0]
		a.Step(job, "second", large)
		harness.Equal(t, "the attempt", job.Attempt, 1)
		harness.Equal(t, "the ack", a.SettleOne(job, api.Settlement{Result: api.Ack}), api.StatusOK)
	})
}

func TestFailedJobsOfManyUsersWaitForRoomAndCanBeErased(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		const users = 300
		q := startSharedAlone(t, "dead_letters: {overflow: ring}", "", "dead_letter_bytes: 2MiB", "dead_letter_bytes: 1MiB", "journal_bytes: 2MiB", "journal_bytes: 1MiB")
		q.flood(func() {
			q.agent().BatchText("q", harness.NamedLines(harness.Numbered(users, fmt.Sprint(q.calls, "-")), func(i int) string { return fmt.Sprint("user", i) }, 500))
			app := q.agent().App("q")
			for range users / 100 {
				for _, d := range app.Hold(100) {
					app.Settle = append(app.Settle, api.Settlement{Token: d.Token, Result: api.Reject, Reason: strings.Repeat("x", 3500)})
				}
				app.Flush()
			}
			app.WantEmpty()
		})
		a := q.agent()
		harness.Eventually(t, "the status says what to do", harness.Timeout, func() bool { return a.HasWarning("storage.dead_letter_bytes", "overflow: ring") })
		postAsOperator[api.Erased](a, "/keys/user0/erase", "")
		a.Reload("dead_letter_bytes: 1MiB", "dead_letter_bytes: 8MiB", "")
		harness.Eventually(t, "all other failed jobs are dead letters", harness.Timeout, func() bool { return a.Queue("q").Dead == 2*(users-1) })
	})
}

func TestAFrameworksRetryEntersBeyondItsTenantsShare(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := startSharedAlone(t)
		q.offer(5, publishPath, api.HeaderDelay, "1h", "Fairlead-Header-X-Fairlead-Retry", "1")
		q.offer(60, publishPath)
		harness.Equal(t, "other accepted publishes", q.offer(1, publishPath), 0)
		harness.WantText(t, q.agent().MustRun("wake", "q", "--all"), "woke 5 jobs")
	})
}

func TestTheStatusNamesAFullStreamOfStepsWithoutShares(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartTracked(t, "steps: true, storage: {step_bytes: 1MiB}").Member
		a.Publish("q", "x")
		job := a.App("q").Hold(1)[0]
		for i := range 8 {
			if i == 4 {
				harness.Equal(t, "the warnings while it is half full", len(a.Queue("q").Warnings), 0)
			}
			a.Step(job, fmt.Sprint(i), string(harness.OutputOf(120<<10)))
		}
		harness.WantText(t, fmt.Sprint(a.Queue("q").Warnings), "storage.step_bytes", "fairlead dead purge q")
	})
}
