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

// failAndRetry does what a framework does with the next job when it fails: it publishes the retry, and acks the job.
func failAndRetry(a *harness.Agent, reason string) api.Delivery {
	a.T.Helper()
	d := a.App("q").Hold(1)[0]
	a.Publish("q", "retry", api.HeaderKey, d.Key, api.HeaderID, d.ID, api.HeaderDedup, "none", api.HeaderDelay, "30s", api.HeaderPrefix+api.RetryHeader, "1")
	a.SettleOne(d, api.Settlement{Result: api.Ack, Cause: api.CauseError, Reason: reason})
	return d
}

func TestAFrameworksRetryIsListedWithItsError(t *testing.T) {
	withSteps(t, "history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		a.Publish("q", "planned", api.HeaderKey, "acme", api.HeaderID, "reminder", api.HeaderDelay, "1h")
		a.Publish("q", "first", api.HeaderKey, "acme", api.HeaderID, "x")
		failAndRetry(a, "IOError: first")
		harness.WantText(t, a.MustRun("jobs", "q", "--state", "delayed"), "retry in ", "IOError: first")
		time.Sleep(31 * time.Second)
		harness.WantText(t, a.MustRun("jobs", "q", "--state", "waiting"), "retry, 0 ahead: IOError: first")

		failed := failAndRetry(a, "IOError: second\nat line 3")
		a.Publish("q", "namesake", api.HeaderKey, "globex", api.HeaderID, "x")
		failAndRetry(a, "KeyError: of another tenant")
		harness.WantText(t, a.MustRun("job", "q", "--id", "x", "--key", "acme"), fmt.Sprintf("retry of    %d\n  error     IOError: second\n", failed.Seq))
		list := a.MustRun("jobs", "q", "--state", "delayed", "--retries")
		harness.Equal(t, "the lines of the retries", strings.Count(list, "\n"), 3)
		harness.WantText(t, list, "IOError: second\n", "KeyError: of another tenant\n")
		harness.Equal(t, "the marks among the delayed jobs", strings.Count(a.MustRun("delayed", "list", "q"), " yes\n"), 2)

		var shown []string
		for _, job := range a.ListJobs("state=delayed&max=1") {
			shown = append(shown, fmt.Sprint(job.ID, " ", job.Retry, " ", job.Attempt, len(job.Attempts)))
		}
		harness.Equal(t, "the marks and attempts", strings.Join(shown, ", "), "reminder false 0 0, x true 0 0, x true 0 0")
		harness.Equal(t, "the jobs in the state retrying", len(a.ListJobs("state=retrying")), 0)
	})
}

func TestWithoutAHistoryAListSaysWhyARetryHasNoError(t *testing.T) {
	withSteps(t, "steps: false", func(t *testing.T, q *harness.TrackedQueue) {
		q.Member.Submit("x")
		failAndRetry(q.Member, "IOError")
		harness.WantText(t, q.Member.MustRun("jobs", "q"), "retry in ", "the errors that caused retries are not kept", "history: 24h")
		harness.WantText(t, q.Member.MustRun("job", "q", "--id", "x"), "retry of    an earlier job with this id")
	})
}
