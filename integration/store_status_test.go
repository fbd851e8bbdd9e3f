package integration

import (
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// After a failed write, nats-server answers no publish to that stream until it is restarted, and describes the stream as before.
func TestStatusSaysWhenADiskHasFailed(t *testing.T) {
	slow(t)
	t.Parallel()
	needPrlimit(t)
	for stream, write := range map[string]func(a *agent){
		"FL_Q_q": func(a *agent) { _, _, _ = a.call(a.http, http.MethodPost, "/v1/queues/q/messages", nil) },
		"FL_DELAY_q": func(a *agent) {
			_, _, _ = a.call(a.http, http.MethodPost, "/v1/queues/q/messages", nil, api.HeaderDelay, "1h")
		},
		"FL_J_q": func(a *agent) { _, _ = a.app("q").tryPull(1, 0) },
	} {
		t.Run(stream, func(t *testing.T) {
			t.Parallel()
			q := startTracked(t, "")
			a := q.leader
			a.submit("before")
			if out, err := exec.Command("prlimit", "--fsize=1", "--pid", strconv.Itoa(q.server.cmd.Process.Pid)).CombinedOutput(); err != nil {
				t.Fatalf("prlimit: %v: %s", err, out)
			}
			injected(t, "failed disk", "nats-server")
			write(a)
			eventually(t, "status names the disk, the stream and the cause", patience, func() bool { return a.warns("disk", stream, "file too large") })
			eventually(t, "the log names the reason", patience, func() bool { return strings.Contains(a.errs.String(), "reason=disk_failed") })

			q.server.kill()
			q.server.start()
			a.wantRun([]note{{Data: "before"}})
			eventually(t, "the warning ends", patience, func() bool { return !a.warns("disk") })
		})
	}
}

// Emptying a stream takes a new file, and no read can foretell that the server will fail to open one.
func TestStatusSaysWhenAServerHasRunOutOfFiles(t *testing.T) {
	slow(t)
	t.Parallel()
	needPrlimit(t)
	q := startTracked(t, "fair_share: true")
	a := q.leader
	a.publish("q", "finished", api.HeaderKey, "acme")
	held := a.app("q").hold(1)[0]
	allow := q.server.denyFiles(t)
	equal(t, "the ack", a.say(held, api.Settlement{Result: api.Ack}), api.StatusOK)
	eventually(t, "status names the stream and the cure", patience, func() bool { return a.warns("FL_Q_q", "Raise the server's limit of open files", "restart") })
	allow()

	q.server.kill()
	q.server.start()
	eventually(t, "the warning ends", patience, func() bool { return !a.warns("open files") })
	q.server.publishPlain([]note{{Data: "later"}})
	equal(t, "jobs that ran again", len(a.wantRun([]note{{Data: "later"}})), 0)
}

// With interest retention and no consumer, JetStream confirms each job and drops it.
func TestRetentionOtherThanLimits(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, setsUp := range map[string]bool{"is taken back": true, "shows in status": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := startNATS(t)
			who := fileWith(t, "url: "+server.url, "queues: [{name: q}]\n")
			who.mustSetUp(t)
			run := who.run
			if setsUp {
				run = who.runWithSetup
			}
			a, js := run(t), server.accountClient()
			a.submit("job")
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
			a.runNext(api.Settlement{Result: api.Ack})
			retain(jetstream.InterestPolicy)
			if setsUp {
				eventually(t, "the log says so", patience, func() bool { return strings.Contains(a.errs.String(), "retention: interest") })
				equal(t, "the retention", config().Retention, jetstream.LimitsPolicy)
				return
			}
			eventually(t, "status says so", patience, func() bool { return a.warns("FL_Q_q", "retention: interest", "--retention limits") })
			retain(jetstream.LimitsPolicy)
			eventually(t, "the warning ends", patience, func() bool { return !a.warns("retention") })
		})
	}
}
