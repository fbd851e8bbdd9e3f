//go:build long

package recovery

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Without deploy/release/nats-server.patch, the server forgets deletions while it recovers from a kill. Their jobs
// return after the next kill.
func TestReleasedBuildKeepsABusyStreamsJobsDeletedThroughManyKills(t *testing.T) {
	needReleasedBinary(t)
	settings := harness.Settings{ID: "a", Dir: harness.TempDir(t), Embedded: "sync_interval: always", YAML: "queues: [{name: q, dedup_window: 1s, ack_wait: 3s}]"}
	a := harness.StartAgent(t, settings)
	wantNoJobToReturn(t, a, 8, func() {
		a.Kill()
		a = harness.StartAgent(t, settings)
	})
}

// The first word of a job's id says what is to become of the job.
const (
	toKeep   = "keep"
	toCancel = "cancel"
	toRun    = "run"
)

// A busyApp delays, cancels and runs jobs, and records what the agent has confirmed. It outlives its agent.
type busyApp struct {
	agent *harness.Agent

	mu        sync.Mutex
	published map[string]bool
	ran       map[string]bool
	ended     map[string]bool // acked or cancelled
	ranAgain  int
}

// wantNoJobToReturn calls kill after each thousand jobs, and then accounts for every job.
func wantNoJobToReturn(t *testing.T, a *harness.Agent, kills int, kill func()) {
	app := &busyApp{agent: a, published: map[string]bool{}, ran: map[string]bool{}, ended: map[string]bool{}}
	var publishers, workers sync.WaitGroup
	working, stopWork := context.WithCancel(t.Context())
	publishing, stopPublishing := context.WithCancel(working)
	defer func() { stopWork(); publishers.Wait(); workers.Wait() }()
	for range 8 {
		publishers.Go(func() { app.publish(publishing) })
	}
	workers.Go(func() { app.work(working) })
	for i := range kills {
		harness.Eventually(t, "a thousand more jobs are published", 4*harness.Timeout, func() bool { return len(app.ids("", app.published)) >= 1000*(i+1) })
		kill()
	}
	stopPublishing()
	publishers.Wait()

	var delayed []string
	harness.Eventually(t, "all jobs that are due have ended", 4*harness.Timeout, func() bool {
		var q api.QueueStatus
		if a.AdminCall("GET", "/v1/queues/q", "", &q) != nil || q.Leader == "" {
			return false
		}
		delayed = nil
		for _, job := range a.ListJobs("state=delayed&max=1000") {
			delayed = append(delayed, job.ID)
		}
		q = a.Queue("q")
		return q.Waiting+q.InFlight == 0 && q.Delayed == uint64(len(delayed)) && !slices.ContainsFunc(delayed, func(id string) bool { return strings.HasPrefix(id, toRun) })
	})
	stopWork()
	workers.Wait()
	cancelled := app.ids(toCancel, app.ended)
	t.Logf("%d kills, %d jobs, %d acked, %d cancelled", kills, len(app.published), len(app.ids(toRun, app.ended)), len(cancelled))
	harness.Equal(t, "jobs were cancelled", len(cancelled) > 0, true)
	harness.Equal(t, "the runs after an ack", app.ranAgain, 0)
	harness.Equal(t, "the cancelled jobs that are back", len(cancelled)-countMissing(cancelled, delayed), 0)
	harness.Equal(t, "the jobs for later that are lost", countMissing(app.ids(toKeep, app.published), delayed), 0)
	harness.Equal(t, "the due jobs that never ran", countMissing(app.ids(toRun, app.published), app.ids(toRun, app.ran)), 0)
}

func countMissing(wanted, among []string) (n int) {
	for _, id := range wanted {
		if !slices.Contains(among, id) {
			n++
		}
	}
	return n
}

// ids returns the ids in one of the app's sets that begin with fate.
func (b *busyApp) ids(fate string, set map[string]bool) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(set)), func(id string) bool { return !strings.HasPrefix(id, fate) })
}

func (b *busyApp) record(id string, set map[string]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	set[id] = true
}

// call returns the body of a successful response. After a failure it pauses, so that the agent has time to start.
func (b *busyApp) call(client *http.Client, method, path, body string, headers ...string) ([]byte, bool) {
	answer, text, err := b.agent.Call(client, method, path, []byte(body), headers...)
	if err != nil || answer.StatusCode >= http.StatusMultipleChoices {
		time.Sleep(50 * time.Millisecond)
		return nil, false
	}
	return text, true
}

// publish delays jobs of 10 KB that do not compress. One in five stays, so the server's files are mostly deleted, but
// never empty.
func (b *busyApp) publish(ctx context.Context) {
	client, admin := b.agent.Client(), &http.Client{Transport: &http.Transport{DialContext: harness.DialSocket(b.agent.Admin)}}
	defer admin.CloseIdleConnections()
	noise := make([]byte, 7500)
	for i := 0; ctx.Err() == nil; i++ {
		fate, delay := []string{toKeep, toCancel, toRun, toCancel, toRun}[i%5], "1h"
		if fate == toRun {
			delay = "100ms"
		}
		id := fmt.Sprint(fate, "-", rand.Text())
		_, _ = rand.Read(noise) // cannot fail
		text, ok := b.call(client, "POST", "/v1/queues/q/messages", base64.StdEncoding.EncodeToString(noise), api.HeaderID, id, api.HeaderDelay, delay)
		var stored api.Published
		if !ok || json.Unmarshal(text, &stored) != nil {
			continue
		}
		b.record(id, b.published)
		if fate == toCancel {
			if _, ok := b.call(admin, "DELETE", "/v1/queues/q/delayed/"+stored.Delayed, ""); ok {
				b.record(id, b.ended)
			}
		}
	}
}

func (b *busyApp) work(ctx context.Context) {
	puller := b.agent.App("q")
	for ctx.Err() == nil {
		jobs, err := puller.TryPull(10, time.Second)
		if err != nil {
			time.Sleep(50 * time.Millisecond) // the agent needs time to start
		}
		for _, d := range jobs {
			b.mu.Lock()
			if b.ran[d.ID] = true; b.ended[d.ID] {
				b.ranAgain++
			}
			b.mu.Unlock()
			if _, ok := b.call(puller.Client, "POST", "/v1/messages/"+d.Token+"/ack", ""); ok {
				b.record(d.ID, b.ended)
			}
		}
	}
}
