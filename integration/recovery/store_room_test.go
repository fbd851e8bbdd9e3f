//go:build long

package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Giving up more of the history is of no use when another stream takes whatever becomes free.
func TestAStoreFilledByAnotherStreamLeavesSomeHistory(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const jobs = 16
		q := harness.StartTrackedOn(t, harness.StartNATSWith(t, "jetstream {max_file_store: 4MB}\n"), "history: 1h")
		a, ids := q.Member, harness.Numbered(jobs, "job")
		for _, id := range ids {
			a.Submit(id)
			a.RunNext(api.Settlement{Result: api.Ack, Output: harness.OutputOf(1000)})
		}
		q.Server.CreateStream("OTHER", "other")
		js := q.JetStream()
		fill := func() {
			for _, bytes := range []int{64 << 10, 1 << 10} {
				for err := error(nil); err == nil; {
					_, err = js.Publish(t.Context(), "other", make([]byte, bytes))
				}
			}
		}
		refusals := 0
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) { // a publisher that keeps trying
			fill()
			if _, refused := a.TryPublish("q", harness.Padded("new", 64<<10)); refused != nil {
				refusals++
			}
		}
		if refusals == 0 {
			t.Fatal("the store was never full")
		}
		if err := js.DeleteStream(t.Context(), "OTHER"); err != nil {
			t.Fatal(err)
		}
		if left := a.ListJobs("state=done"); len(left) < jobs/4 || left[0].ID != ids[jobs-1] {
			t.Errorf("the history has %d of %d jobs after %d refusals, want at least the newest quarter", len(left), jobs, refusals)
		}
	})
}

// An operator makes room by removing jobs, so that has to work while there is none.
func TestJobsCanBeRemovedFromAFullStore(t *testing.T) {
	harness.Slow(t)
	for name, settings := range map[string]string{"plain": "fair_share: true", "history": "fair_share: true, history: 1h"} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTrackedOn(t, harness.StartNATSWith(t, "jetstream {max_file_store: 4MB}\n"), settings)
			a := q.Member
			a.Submit("cancelled")
			for range 600 { // more than one part of a purge
				a.Publish("q", "x", "Fairlead-Key", "small")
			}
			a.Publish("q", "x", "Fairlead-Key", "kept")
			q.Server.CreateStream("OTHER", "other")
			js := q.JetStream()
			for _, step := range []struct {
				args []string
				want string
			}{
				{[]string{"purge", "q", "--key", "nobody", "--yes"}, "0"},
				{[]string{"cancel", "q", "--id", "cancelled"}, "1"},
				{[]string{"purge", "q", "--key", "small", "--yes"}, "600"},
			} {
				for _, bytes := range []int{64 << 10, 1 << 10, 1} {
					for err := error(nil); err == nil; {
						_, err = js.Publish(t.Context(), "other", make([]byte, bytes))
					}
				}
				if stdout, stderr, code := harness.Command(t, a, step.args...); code != 0 || !slices.Contains(strings.Fields(stdout), step.want) {
					t.Errorf("%v, want %s: exit code %d: %s%s", step.args, step.want, code, stdout, stderr)
				}
			}
			harness.Equal(t, "the tenant of what is left", a.App("q").Hold(1)[0].Key, "kept")
		})
	}
}

func TestStatusSaysWhenDueJobsCannotEnter(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "limits: {max_messages: 1}")
		a := q.Leader
		a.Submit("fills the queue")
		a.Submit("later", api.HeaderDelay, "2s")
		harness.Eventually(t, "status warns of due jobs", harness.Timeout, func() bool { return a.HasWarning("due", "enter") })
		a.App("q").Take(2, 1)
		harness.Eventually(t, "the warning ends", harness.Timeout, func() bool { return !a.HasWarning("due", "enter") })
	})
}
