//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const restlessQueues = `coordination: {heartbeat_interval: 200ms, stale_after: 2s}
queues:
  - {name: jobs, fair_share: true, dedup_window: 100ms, limits: {max_schedules_per_key: 1000}, plans: {a: {weight: 1}, b: {weight: 2}}}
  - {name: chain, dedup_window: 100ms, ack_wait: 3s}
  - {name: edits, dedup_window: 100ms}
  - {name: left, dedup_window: 100ms, ack_wait: 3s, subscribe: [a]}
  - {name: right, subscribe: [a]}
`

const restlessSchedules, restlessPlans, restlessEdits = 100, 10, 5

// A churningApp keeps everything moving that a backup has to catch: schedules that tick, plans that change, debounced jobs, a job that
// publishes its successor, and events for a fast and a slow subscriber.
type churningApp struct {
	stop    func()
	links   atomic.Int64 // of the chain, so far
	emitted atomic.Int64
}

func startChurningApp(a *harness.Agent) *churningApp {
	r, done := new(churningApp), make(chan struct{})
	var all sync.WaitGroup
	repeat := func(pause time.Duration, step func(i int)) {
		all.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				case <-time.After(pause):
					step(i)
				}
			}
		})
	}
	r.stop = sync.OnceFunc(func() { close(done); all.Wait() })
	a.T.Cleanup(r.stop)
	work := func(queue string, handle func()) {
		app := a.App(queue)
		repeat(time.Millisecond, func(int) {
			got, _ := app.TryPull(100, 100*time.Millisecond)
			for _, d := range got {
				handle()
				app.Ack(d)
			}
		})
	}
	for i := range restlessSchedules {
		a.SetSchedule("acme", fmt.Sprint("s", i), "", api.HeaderEvery, "1s")
	}
	assign := func(i int) {
		a.AdminCall(http.MethodPut, fmt.Sprintf("/v1/queues/jobs/keys/t%d/plan", i%restlessPlans), `{"plan":"`+[]string{"a", "b"}[i%3%2]+`"}`, new(any))
	}
	for i := range restlessPlans {
		assign(i)
	}
	repeat(10*time.Millisecond, assign)
	edit := func(i int) {
		a.Publish("edits", "", api.HeaderID, strconv.Itoa(i%restlessEdits), api.HeaderReplace, "true", api.HeaderDelay, "1h")
	}
	for i := range restlessEdits {
		edit(i)
	}
	repeat(10*time.Millisecond, edit)
	a.Publish("chain", "")
	work("chain", func() {
		var delay []string
		if r.links.Add(1)%8 == 0 {
			delay = []string{api.HeaderDelay, "10ms"}
		}
		a.Publish("chain", "", delay...)
	})
	work("jobs", func() {})
	work("left", func() {})
	repeat(10*time.Millisecond, func(i int) {
		a.Emit("a", strconv.Itoa(i))
		r.emitted.Add(1)
	})
	harness.Eventually(a.T, "everything moves", harness.Timeout, func() bool { return r.links.Load() > 20 && r.emitted.Load() > 20 })
	return r
}

// backUpOverSlowLink runs "backup create" with a round trip of 60 ms to NATS.
func backUpOverSlowLink(t *testing.T, server *harness.NATSServer, user string) (dir, stderr string, code int) {
	t.Helper()
	network := server.Link(t)
	network.Change(harness.LinkState{Delay: 30 * time.Millisecond})
	dir = filepath.Join(harness.TempDir(t), "backup")
	url := strings.Replace(network.URL, "//", "//"+user, 1)
	_, stderr, code = harness.Command(t, nil, "backup", "create", dir, "--config", harness.WriteConfig(t, harness.Settings{NATS: `"` + url + `"`, YAML: restlessQueues}))
	return dir, stderr, code
}

func TestADistantBackupHoldsEverythingThatMoves(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		s := harness.Settings{NATS: server.URL, YAML: restlessQueues}
		a := harness.StartAgent(t, s)
		app := startChurningApp(a)
		emitted := int(app.emitted.Load())
		dir, stderr, code := backUpOverSlowLink(t, server, "")
		if code != 0 {
			t.Fatalf("exit code %d: %s", code, stderr)
		}
		app.stop()
		a.Kill()
		server.Kill()

		s.NATS = startEmptyServer(server).URL
		restoreWith(t, s, dir)
		a = harness.StartAgent(t, s)
		harness.Equal(t, "schedules", len(strings.Fields(a.ListSchedules("max=1000"))), restlessSchedules)
		for i := range restlessPlans {
			if says := a.MustRun("plan", "jobs", fmt.Sprint("t", i)); !strings.Contains(says, "has plan") {
				t.Errorf("a plan is lost: %s", says)
			}
		}
		for i := range restlessEdits {
			var list api.JobList
			a.Get(fmt.Sprint("/v1/queues/edits/jobs?state=delayed&id=", i), &list)
			harness.Equal(t, fmt.Sprint("edit ", i, " waits"), len(list.Jobs) > 0, true)
		}
		a.App("chain").Take(1, 1)
		a.Emit("a", "end")
		left, right := payloadsUntil(a, "left", "end"), payloadsUntil(a, "right", "end")
		for i, payload := range right {
			harness.Equal(t, "an event of the slow subscriber", payload, strconv.Itoa(i))
		}
		if len(right) < emitted || len(left) > 0 && !slices.Contains(left, right[len(right)-1]) || len(left) > 0 && !slices.Contains(right, left[len(left)-1]) {
			t.Errorf("%d events were emitted before the backup; one subscriber has got %d, and the other one %v", emitted, len(right), left)
		}
		for _, queue := range []string{"jobs", "chain", "edits", "left", "right"} {
			harness.Equal(t, "lost jobs of "+queue, a.Queue(queue).Lost, 0)
		}
	})
}

// payloadsUntil finishes a queue's jobs up to one with a payload, and returns the payloads of the others.
func payloadsUntil(a *harness.Agent, queue, last string) (payloads []string) {
	a.T.Helper()
	app := a.App(queue)
	harness.Eventually(a.T, queue+" has run all its jobs", 2*harness.Timeout, func() bool {
		got, _ := app.TryPull(10, 100*time.Millisecond)
		app.Ack(got...)
		app.Flush()
		payloads = append(payloads, harness.Payloads(got)...)
		q := a.Queue(queue)
		return slices.Contains(payloads, last) && q.Waiting+q.InFlight == 0
	})
	return slices.DeleteFunc(payloads, func(p string) bool { return p == last })
}

func TestABackupThatMayBeIncompleteSaysSo(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	printed, _, _ := harness.Command(t, nil, "permissions", "--config", harness.WriteConfig(t, harness.Settings{NATS: "nats://127.0.0.1:1", YAML: restlessQueues}), "--backup")
	users := fmt.Sprintf("authorization: {users: [{user: owner, password: owner}\n{user: old, password: old, %s}\n]}\n",
		strings.Replace(printed, "$KV.", "unused.", 1))
	server := harness.StartNATSWith(t, users, nats.UserInfo("owner", "owner"))
	s := harness.Settings{NATS: `"` + strings.Replace(server.URL, "//", "//owner:owner@", 1) + `"`, YAML: restlessQueues}
	app := startChurningApp(harness.StartAgent(t, s))
	dir, stderr, code := backUpOverSlowLink(t, server, "old:old@")
	if code != 1 || !strings.Contains(stderr, "may lack jobs") || !strings.Contains(stderr, "fairlead permissions --backup") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	app.stop()
	if _, stderr, code = backUpOverSlowLink(t, server, "old:old@"); code != 0 {
		t.Errorf("with only the schedules at work, the exit code is %d: %s", code, stderr)
	}
	file := harness.WriteConfig(t, harness.Settings{NATS: startEmptyServer(server).URL, YAML: restlessQueues})
	if _, stderr, code = harness.Command(t, nil, "backup", "restore", dir, "--config", file); code != 0 || !strings.Contains(stderr, "may lack jobs") {
		t.Errorf("restore: exit code %d: %s", code, stderr)
	}
}

// The backup that has asked for the hold is gone, and has not released it.
func TestABackupsHoldExpires(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: q, dedup_window: 1s}, {name: small, limits: {max_messages: 3}}]\n"})
		server.Publisher()("$KV.fairlead.backup.hold.gone", "")
		a.Publish("q", "now")
		a.Publish("q", "later", api.HeaderDelay, "1s")
		a.Publish("q", "never", api.HeaderDelay, "1h", api.HeaderID, "never")
		a.AdminCall(http.MethodPost, "/v1/queues/q/cancel", `{"id":"never"}`, new(api.Cancelled))
		a.WantJobs("q", "now", "later")
		for range 10 { // a publisher that needs room does not wait for the backup
			a.Publish("small", "x")
			a.WantJobs("small", "x")
		}
		time.Sleep(5 * time.Second)
		harness.Equal(t, "what is stored during the hold", len(server.Subjects("FL_Q_q"))+len(server.Subjects("FL_DELAY_q")) >= 3, true)
		harness.Equal(t, "jobs that run twice", a.Queue("q").Waiting, 0)
		time.Sleep(10 * time.Second)
		harness.Equal(t, "what is stored afterwards", fmt.Sprint(server.Subjects("FL_Q_q"), slices.DeleteFunc(server.Subjects("FL_DELAY_q"), func(s string) bool {
			return !strings.Contains(s, ".at.") && !strings.Contains(s, ".due.")
		})), "[] []")
	})
}
