//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// startDistantLeader is harness.StartTracked with a leader whose requests to NATS take so long that its steps can be overtaken.
func startDistantLeader(t *testing.T, queue string) *harness.TrackedQueue {
	t.Helper()
	q := &harness.TrackedQueue{T: t, Server: harness.StartNATS(t), YAML: "queues: [{name: q, " + queue + "}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"}
	network := q.Server.Link(t)
	q.Leader = harness.StartAgent(t, harness.Settings{ID: "distant", NATS: network.URL, YAML: q.YAML})
	q.StartMember()
	harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return q.Member.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	network.Set(harness.LinkState{Delay: 25 * time.Millisecond})
	return q
}

// cancelUntilAnswered cancels an id of the tenant acme, and repeats that after an error. It is for goroutines.
func cancelUntilAnswered(a *harness.Agent, id string) (done api.Cancelled, tries int) {
	for end := harness.Uptime() + harness.Timeout; harness.Uptime() < end; time.Sleep(50 * time.Millisecond) {
		tries++
		answer, text, err := a.Call(a.HTTP, http.MethodPost, harness.JobsPath+"/cancel", fmt.Appendf(nil, `{"id":%q,"key":"acme"}`, id))
		if err == nil && answer.StatusCode == http.StatusOK && json.Unmarshal(text, &done) == nil {
			return done, tries
		}
	}
	a.T.Errorf("the cancellation of %s was never answered", id)
	return done, tries
}

// wantAllCancelled checks that the history has each id once, as cancelled.
func wantAllCancelled(a *harness.Agent, ids []string) {
	a.T.Helper()
	states := map[string][]api.JobState{}
	for _, job := range a.ListJobs("key=acme&max=1000") {
		states[job.ID] = append(states[job.ID], job.State)
	}
	var wrong []string
	for _, id := range ids {
		if !slices.Equal(states[id], []api.JobState{api.JobCancelled}) {
			wrong = append(wrong, fmt.Sprint(id, states[id]))
		}
	}
	if len(wrong) > 0 {
		a.T.Errorf("%d of %d jobs did not end once, as cancelled: %v", len(wrong), len(ids), wrong)
	}
}

// No app pulls meanwhile, so every cancellation finds its job: delayed, on its way, or waiting.
func TestCancelAsTheDelayEndsHasOneOutcome(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartTracked(t, "app_cancel: true, history: 1h").Member
	const apart = 4 * time.Millisecond
	ids, first := harness.Numbered(900, "job"), time.Now().Add(2*time.Second)
	a.DelayFrom(first, apart, ids)
	a.ListJobs("id=none") // builds the index
	var cancels sync.WaitGroup
	for i, id := range ids {
		cancels.Go(func() {
			time.Sleep(time.Until(first) + time.Duration(i)*apart + time.Duration(i%7)*100*time.Millisecond) // the job enters in about that time
			if done, tries := cancelUntilAnswered(a, id); tries == 1 && done.Waiting != 1 {
				t.Errorf("the cancellation of %s counts %d jobs", id, done.Waiting)
			}
		})
	}
	cancels.Wait()
	harness.Equal(t, "cancelled jobs that ran", fmt.Sprint(runThrough(a, time.Second)), "[]")
	wantAllCancelled(a, ids)
}

func TestCancelByIDDuringAFailoverLeavesAHistory(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		q := startDistantLeader(t, "app_cancel: true, history: 1h")
		a, ids := q.Member, harness.Numbered(8, "job")
		a.DelayFrom(time.Now().Add(time.Hour), 0, ids)
		deletes, _ := countMessages(q, "$JS.API.STREAM.MSG.DELETE.FL_DELAY_q", "")
		var cancels sync.WaitGroup
		defer cancels.Wait()
		for _, id := range ids {
			cancels.Go(func() { cancelUntilAnswered(a, id) })
		}
		harness.Eventually(t, "the leader deletes the first job", harness.Timeout, func() bool { return deletes.Load() > 0 })
		q.Leader.Kill()
		q.StartLeader()
		cancels.Wait()
		wantAllCancelled(a, ids)
		harness.Equal(t, "delayed jobs", harness.DelayedList(t, a, "q").Total, 0)
	})
}

// Without a leader a cancellation may fail. One that is confirmed must not make its job vanish.
func TestCancelWithoutALeaderLeavesAHistory(t *testing.T) {
	harness.Slow(t)
	for _, by := range []string{"handle", "key"} {
		harness.RunVirtually(t, by, func(t *testing.T) {
			q := harness.StartTracked(t, "history: 1h")
			a := q.Member
			cancel := []string{"delayed", "cancel", "q", a.Submit("job", api.HeaderDelay, "1h").Delayed}
			if by == "key" {
				cancel = []string{"cancel", "q", "--key", "acme"}
			}
			q.Leader.Kill()
			_, _, code := harness.Command(t, a, cancel...)
			q.StartLeader()
			if code != 0 {
				harness.Command(t, a, cancel...) // it fails if the first one took effect
			}
			wantAllCancelled(a, []string{"job"})
		})
	}
}
