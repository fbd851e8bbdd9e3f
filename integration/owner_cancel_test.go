package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// startDistantLeader is startTracked with a leader whose requests to NATS take so long that its steps can be overtaken.
func startDistantLeader(t *testing.T, queue string) *trackedQueue {
	t.Helper()
	q := &trackedQueue{t: t, server: startNATS(t), yaml: "queues: [{name: q, " + queue + "}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"}
	network := q.server.link(t)
	q.leader = startAgent(t, settings{id: "distant", nats: network.url, yaml: q.yaml})
	q.startMember()
	eventually(t, "the queue has a leader", patience, func() bool { return q.member.operate("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	network.set(linkState{delay: 25 * time.Millisecond})
	return q
}

// delayFrom publishes a job of the tenant acme for each id, which is also its payload. They fall due one after the other.
func (a *agent) delayFrom(first time.Time, apart time.Duration, ids []string) {
	a.t.Helper()
	var lines strings.Builder
	for i, id := range ids {
		at := first.Add(time.Duration(i) * apart)
		fmt.Fprintf(&lines, `{"data":%q,"id":%[1]q,"key":"acme","at":%q}`+"\n", id, at.Format(time.RFC3339Nano))
	}
	for _, r := range a.batchText("q", []byte(lines.String())) {
		if r.Error != nil {
			a.t.Fatal(r.Error)
		}
	}
}

// cancelUntilAnswered cancels an id of the tenant acme, and repeats that after an error. It is for goroutines.
func (a *agent) cancelUntilAnswered(id string) (done api.Cancelled, tries int) {
	for end := ran() + patience; ran() < end; time.Sleep(50 * time.Millisecond) {
		tries++
		answer, text, err := a.call(a.http, http.MethodPost, jobsPath+"/cancel", fmt.Appendf(nil, `{"id":%q,"key":"acme"}`, id))
		if err == nil && answer.StatusCode == http.StatusOK && json.Unmarshal(text, &done) == nil {
			return done, tries
		}
	}
	a.t.Errorf("the cancellation of %s was never answered", id)
	return done, tries
}

// wantAllCancelled checks that the history has each id once, as cancelled.
func (a *agent) wantAllCancelled(ids []string) {
	a.t.Helper()
	states := map[string][]api.JobState{}
	for _, job := range a.listJobs("key=acme&max=1000") {
		states[job.ID] = append(states[job.ID], job.State)
	}
	var wrong []string
	for _, id := range ids {
		if !slices.Equal(states[id], []api.JobState{api.JobCancelled}) {
			wrong = append(wrong, fmt.Sprint(id, states[id]))
		}
	}
	if len(wrong) > 0 {
		a.t.Errorf("%d of %d jobs did not end once, as cancelled: %v", len(wrong), len(ids), wrong)
	}
}

// No app pulls meanwhile, so every cancellation finds its job: delayed, on its way, or waiting.
func TestCancelAsTheDelayEndsHasOneOutcome(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startTracked(t, "app_cancel: true, history: 1h").member
	const apart = 4 * time.Millisecond
	ids, first := numbered(900, "job"), time.Now().Add(2*time.Second)
	a.delayFrom(first, apart, ids)
	a.listJobs("id=none") // builds the index
	var cancels sync.WaitGroup
	for i, id := range ids {
		cancels.Go(func() {
			time.Sleep(time.Until(first) + time.Duration(i)*apart + time.Duration(i%7)*100*time.Millisecond) // the job enters in about that time
			if done, tries := a.cancelUntilAnswered(id); tries == 1 && done.Waiting != 1 {
				t.Errorf("the cancellation of %s counts %d jobs", id, done.Waiting)
			}
		})
	}
	cancels.Wait()
	equal(t, "cancelled jobs that ran", fmt.Sprint(a.runThrough(time.Second)), "[]")
	a.wantAllCancelled(ids)
}

func TestCancelByIDDuringAFailoverLeavesAHistory(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		q := startDistantLeader(t, "app_cancel: true, history: 1h")
		a, ids := q.member, numbered(8, "job")
		a.delayFrom(time.Now().Add(time.Hour), 0, ids)
		deletes, _ := q.overhear("$JS.API.STREAM.MSG.DELETE.FL_DELAY_q", "")
		var cancels sync.WaitGroup
		defer cancels.Wait()
		for _, id := range ids {
			cancels.Go(func() { a.cancelUntilAnswered(id) })
		}
		eventually(t, "the leader deletes the first job", patience, func() bool { return deletes.Load() > 0 })
		q.leader.kill()
		q.startLeader()
		cancels.Wait()
		a.wantAllCancelled(ids)
		equal(t, "delayed jobs", delayedList(t, a, "q").Total, 0)
	})
}

// Without a leader a cancellation may fail. One that is confirmed must not make its job vanish.
func TestCancelWithoutALeaderLeavesAHistory(t *testing.T) {
	slow(t)
	for _, by := range []string{"handle", "key"} {
		runVirtually(t, by, func(t *testing.T) {
			q := startTracked(t, "history: 1h")
			a := q.member
			cancel := []string{"delayed", "cancel", "q", a.submit("job", api.HeaderDelay, "1h").Delayed}
			if by == "key" {
				cancel = []string{"cancel", "q", "--key", "acme"}
			}
			q.leader.kill()
			_, _, code := command(t, a, cancel...)
			q.startLeader()
			if code != 0 {
				command(t, a, cancel...) // it fails if the first one took effect
			}
			a.wantAllCancelled([]string{"job"})
		})
	}
}
