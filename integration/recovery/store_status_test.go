//go:build long

package recovery

import (
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// After a failed write, nats-server answers no publish to that stream until it is restarted, and describes the stream as before.
func TestStatusSaysWhenADiskHasFailed(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	needPrlimit(t)
	for stream, write := range map[string]func(a *harness.Agent){
		"FL_Q_q": func(a *harness.Agent) { _, _, _ = a.Call(a.HTTP, http.MethodPost, "/v1/queues/q/messages", nil) },
		"FL_DELAY_q": func(a *harness.Agent) {
			_, _, _ = a.Call(a.HTTP, http.MethodPost, "/v1/queues/q/messages", nil, api.HeaderDelay, "1h")
		},
		"FL_J_q": func(a *harness.Agent) { _, _ = a.App("q").TryPull(1, 0) },
	} {
		t.Run(stream, func(t *testing.T) {
			harness.Parallel(t)
			q := harness.StartTracked(t, "")
			a := q.Leader
			a.Submit("before")
			if out, err := exec.Command("prlimit", "--fsize=1", "--pid", strconv.Itoa(q.Server.Cmd.Process.Pid)).CombinedOutput(); err != nil {
				t.Fatalf("prlimit: %v: %s", err, out)
			}
			harness.LogFault(t, "failed disk", "nats-server")
			write(a)
			harness.Eventually(t, "status names the disk, the stream and the cause", harness.Timeout, func() bool { return a.HasWarning("disk", stream, "file too large") })
			harness.Eventually(t, "the log names the reason", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "reason=disk_failed") })

			q.Server.Kill()
			q.Server.Start()
			a.WantRun([]harness.BatchJob{{Data: "before"}})
			harness.Eventually(t, "the warning ends", harness.Timeout, func() bool { return !a.HasWarning("disk") })
		})
	}
}

// Emptying a stream takes a new file, and no read can foretell that the server will fail to open one.
func TestStatusSaysWhenAServerHasRunOutOfFiles(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	needPrlimit(t)
	q := harness.StartTracked(t, "fair_share: true")
	a := q.Leader
	a.Publish("q", "finished", api.HeaderKey, "acme")
	held := a.App("q").Hold(1)[0]
	allow := denyFiles(q.Server, t)
	harness.Equal(t, "the ack", a.SettleOne(held, api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Eventually(t, "status names the stream and the cure", harness.Timeout, func() bool { return a.HasWarning("FL_Q_q", "Raise the server's limit of open files", "restart") })
	allow()

	q.Server.Kill()
	q.Server.Start()
	harness.Eventually(t, "the warning ends", harness.Timeout, func() bool { return !a.HasWarning("open files") })
	publishPlain(q.Server, []harness.BatchJob{{Data: "later"}})
	harness.Equal(t, "jobs that ran again", len(a.WantRun([]harness.BatchJob{{Data: "later"}})), 0)
}

// With interest retention and no consumer, JetStream confirms each job and drops it.
func TestRetentionOtherThanLimits(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, setsUp := range map[string]bool{"is taken back": true, "shows in status": false} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATS(t)
			who := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}]\n")
			who.MustSetUp(t)
			run := who.Run
			if setsUp {
				run = who.RunWithSetup
			}
			a, js := run(t), server.JetStream()
			a.Submit("job")
			config := func() jetstream.StreamConfig {
				stream, err := js.Stream(t.Context(), "FL_Q_q")
				if err != nil {
					t.Fatal(err)
				}
				return stream.CachedInfo().Config
			}
			retain := func(policy jetstream.RetentionPolicy) {
				c := config()
				c.Retention = policy
				if _, err := js.UpdateStream(t.Context(), c); err != nil {
					t.Fatal(err)
				}
			}
			a.RunNext(api.Settlement{Result: api.Ack})
			retain(jetstream.InterestPolicy)
			if setsUp {
				harness.Eventually(t, "the log says so", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "retention: interest") })
				harness.Equal(t, "the retention", config().Retention, jetstream.LimitsPolicy)
				return
			}
			harness.Eventually(t, "status says so", harness.Timeout, func() bool { return a.HasWarning("FL_Q_q", "retention: interest", "--retention limits") })
			retain(jetstream.LimitsPolicy)
			harness.Eventually(t, "the warning ends", harness.Timeout, func() bool { return !a.HasWarning("retention") })
		})
	}
}
