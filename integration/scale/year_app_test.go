//go:build long

package scale

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// appShape says how an app spreads its jobs over queues and tenants.
type appShape struct {
	name   string
	queues []string
	key    func(job int) string
}

var appShapes = []appShape{
	{"no tenants", []string{"q"}, func(int) string { return "" }},
	{"one large tenant", []string{"q"}, func(job int) string {
		if job%5 < 3 {
			return "large"
		}
		return fmt.Sprint("small", job%499)
	}},
	{"a key for each user", []string{"q"}, func(job int) string { return fmt.Sprint("user", job) }},
	{"several queues", []string{"q", "mail", "reports"}, func(int) string { return "" }},
}

// fileFromInit returns the file that the binary's init command writes.
func fileFromInit(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "fairlead.yaml")
	if out, err := testbinary.Adopt(exec.Command(harness.Fairlead, "init", "--config", file)).CombinedOutput(); err != nil {
		t.Fatalf("init: %v: %s", err, out)
	}
	return harness.ReadText(t, file)
}

var sizeSetting = regexp.MustCompile(`bytes: (\d+)([MG])iB`)

// scaledQueues returns a copy of the file's queue for each name, with all sizes divided by scale.
func scaledQueues(t *testing.T, file string, names []string, scale int) string {
	t.Helper()
	text := "queues:\n"
	for _, name := range names {
		text += harness.StarterQueue(t, file, name)
	}
	text = sizeSetting.ReplaceAllStringFunc(text, func(setting string) string {
		parts := sizeSetting.FindStringSubmatch(setting)
		size, _ := strconv.Atoi(parts[1])
		return fmt.Sprint("bytes: ", max(size<<map[string]int{"M": 20, "G": 30}[parts[2]]/scale, 1<<20)) // the least valid size
	})
	return text + "capsules: [{name: app, concurrency: 100, queues: [" + strings.Join(names, ", ") + "]}]\n"
}

// ordinaryApp publishes and runs jobs, and fails the test if a job runs after it has ended. No operator helps it.
type ordinaryApp struct {
	*testing.T
	appShape
	scale    int
	slots    int
	server   *harness.NATSServer
	settings harness.Settings
	agent    *harness.Agent
	worker   *harness.App
	peakMiB  int

	handlers  map[string]func(api.Delivery) api.Settlement // by kind; jobs of other kinds succeed
	published int
	ended     map[string]bool // by id
	open      map[string]int  // the unfinished jobs of each kind
	runs      map[string]int  // by kind
}

func startOrdinaryApp(t *testing.T, shape appShape, file string, scale int) *ordinaryApp {
	a := &ordinaryApp{
		T: t, appShape: shape, scale: scale, slots: 100, server: harness.StartNATSWith(t, "jetstream {max_file_store: 16GB}"),
		handlers: map[string]func(api.Delivery) api.Settlement{}, ended: map[string]bool{}, open: map[string]int{}, runs: map[string]int{},
	}
	a.settings = harness.Settings{ID: "a", NATS: a.server.URL, YAML: scaledQueues(t, file, shape.queues, scale)}
	a.start()
	return a
}

func (a *ordinaryApp) start() {
	a.agent = harness.StartAgent(a.T, a.settings)
	a.worker = a.agent.App("app")
	for _, queue := range a.queues {
		harness.Eventually(a.T, "the queue has a leader", 4*harness.Timeout, func() bool {
			return a.agent.AdminCall("GET", "/v1/queues/"+queue, "", new(api.QueueStatus)) == nil
		})
	}
}

// deploy replaces the agent.
func (a *ordinaryApp) deploy() {
	a.measureMemory()
	a.agent.Stop()
	a.start()
}

func (a *ordinaryApp) measureMemory() {
	if !harness.IsVirtual() {
		a.peakMiB = max(a.peakMiB, harness.HighWaterMiB(a.agent))
	}
}

// logPeakMemory reports the leader's peak memory, which only a real process has.
func (a *ordinaryApp) logPeakMemory() {
	if a.measureMemory(); a.peakMiB > 0 {
		a.Logf("the leader's peak memory was %d MiB", a.peakMiB)
	}
}

// scaled returns the number of jobs that stands for n at the app's scale.
func (a *ordinaryApp) scaled(n int) int { return (n + a.scale - 1) / a.scale }

var ordinaryPayload = strings.Repeat("x", 500)

// offer publishes n jobs with the given further JSON members, and returns how many the queues refused as full. The
// first of several queues gets most of the jobs.
func (a *ordinaryApp) offer(n int, kind, members string) (refused int) {
	a.Helper()
	for ; n > 0; n -= 1000 {
		lines := map[string][]byte{}
		for range min(n, 1000) {
			a.published++
			queue := a.queues[max(a.published%10+len(a.queues)-10, 0)]
			lines[queue] = fmt.Appendf(lines[queue], `{"id":"%d","key":%q,"kind":%q,"data":%q%s}`+"\n", a.published, a.key(a.published), kind, ordinaryPayload, members)
		}
		for queue, body := range lines {
			for _, result := range a.agent.BatchText(queue, body) {
				switch {
				case result.Error == nil:
					a.open[kind]++
				case result.Error.Code == api.CodeQueueFull:
					refused++
				default:
					a.Fatal(result.Error)
				}
			}
		}
	}
	return refused
}

func (a *ordinaryApp) publish(n int, kind, members string) {
	a.Helper()
	if refused := a.offer(n, kind, members); refused > 0 {
		a.Fatalf("%d of %d jobs of the kind %s were refused", refused, n, kind)
	}
}

// publishFrom publishes a job as the handler of d does. The job's id is its kind, followed by the id of d.
func (a *ordinaryApp) publishFrom(d api.Delivery, kind string, headers ...string) {
	a.Helper()
	a.agent.Publish(d.Queue, ordinaryPayload, append(headers, "Fairlead-Delivery", d.Token, api.HeaderKey, d.Key, api.HeaderKind, kind, api.HeaderID, kind+d.ID)...)
	a.open[kind]++
}

// workOnce fills the slots, and returns how many jobs it ran. A handler returns no result if the agent has paused its job.
func (a *ordinaryApp) workOnce(wait time.Duration) int {
	a.Helper()
	jobs := a.worker.Pull(a.slots, wait)
	for _, d := range jobs {
		if a.ended[d.ID] {
			a.Fatalf("job %s of the kind %s runs again after its end", d.ID, d.Kind)
		}
		a.runs[d.Kind]++
		s := api.Settlement{Result: api.Ack}
		if handle := a.handlers[d.Kind]; handle != nil {
			s = handle(d)
		}
		if s.Result == api.Ack || s.Result == api.Reject {
			a.ended[d.ID] = true
			a.open[d.Kind]--
		}
		if s.Token = d.Token; s.Result != "" {
			a.worker.Settle = append(a.worker.Settle, s)
		}
	}
	a.worker.Flush()
	return len(jobs)
}

// fullSpeedWait is how long a worker may wait for a job that nothing holds back. In virtual time, that is less than the
// second for which a share slows a start.
func fullSpeedWait() time.Duration {
	if harness.IsVirtual() {
		return 500 * time.Millisecond
	}
	return harness.Timeout
}

// workUntil runs jobs until done returns true. It fails if the workers are ever idle for longer than wait.
func (a *ordinaryApp) workUntil(wait time.Duration, done func() bool) {
	a.Helper()
	for !done() {
		if a.workOnce(wait) == 0 {
			a.Fatalf("no job started for %v. Unfinished: %v. Runs: %v. Warnings: %q", wait, a.open, a.runs, a.agent.Queue("q").Warnings)
		}
	}
}

// workWhileFast runs jobs until none is left, or until they start slowly.
func (a *ordinaryApp) workWhileFast() {
	for a.workOnce(500*time.Millisecond) > 0 || a.agent.Queue("q").Runnable > 0 && len(a.agent.Queue("q").HeldBack) == 0 {
	}
}

// finish runs all jobs of a kind at full speed.
func (a *ordinaryApp) finish(kind string) {
	a.Helper()
	a.workUntil(fullSpeedWait(), func() bool { return a.open[kind] == 0 })
}

// drain runs all jobs of a kind, which may have to wait.
func (a *ordinaryApp) drain(kind string) {
	a.Helper()
	a.workUntil(time.Minute, func() bool { return a.open[kind] == 0 })
}

// wantFullSpeed checks that good jobs of a level are not slowed, before and after a deploy.
func (a *ordinaryApp) wantFullSpeed(level string) {
	a.Helper()
	for i := range 2 {
		if i > 0 {
			a.deploy()
		}
		began := time.Now()
		a.publish(100, "good", `,"priority":"`+level+`"`)
		if a.finish("good"); time.Since(began) > fullSpeedWait() {
			a.Errorf("100 good jobs took %v", time.Since(began))
		}
	}
}
