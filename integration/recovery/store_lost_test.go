//go:build long

package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

const lostStore = "all earlier jobs are lost"

func emptyStore(s *harness.NATSServer) {
	s.Restart(func() {
		harness.Equal(s.T, "the error of the removal", os.RemoveAll(filepath.Join(s.Dir, "jetstream")), nil)
	})
}

func awaitLostStore(a *harness.Agent) {
	a.T.Helper()
	harness.Eventually(a.T, "the status and the log report the loss", harness.Timeout, func() bool {
		return a.HasWarning(lostStore) && strings.Contains(a.Stderr.String(), "NATS has lost its store")
	})
}

func TestARunningAgentReportsAnEmptiedNATS(t *testing.T) {
	for name, replace := range map[string]func(*harness.NATSServer){
		"with a restart": emptyStore,
		"on the same connection": func(s *harness.NATSServer) {
			for _, stream := range []string{"FL_Q_q", "FL_J_q", "FL_DELAY_q", "FL_DEAD_q", "KV_fairlead"} {
				harness.Equal(s.T, "the error of a deletion", s.JetStream().DeleteStream(s.T.Context(), stream), nil)
			}
		},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			server := harness.StartNATS(t)
			s := harness.Settings{ID: "a", NATS: server.URL, YAML: "queues: [{name: q}]"}
			a := harness.StartAgent(t, s)
			a.Publish("q", "x")
			server.Restart(func() {})
			time.Sleep(time.Minute)
			harness.Equal(t, "a loss after a plain restart", a.HasWarning(lostStore), false)

			replace(server)
			s.ID = "b"
			b := harness.StartAgent(t, s) // it creates new streams
			awaitLostStore(a)
			time.Sleep(time.Minute)
			a.Publish("q", "it goes on")
			harness.Equal(t, "the loss is still reported", a.HasWarning(lostStore), true)
			harness.Equal(t, "a loss at an agent that cannot know", b.HasWarning(lostStore), false)
		})
	}
}

func TestARestartedAgentReportsAnEmptiedNATS(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), Probes: fmt.Sprint("127.0.0.1:", harness.FreePort(t)), YAML: "queues: [{name: q}]"}
	run := func(when string, lost bool) {
		t.Helper()
		a := harness.StartAgent(t, s)
		a.AwaitMetrics(s.Probes, harness.Metrics{"fairlead_ready": 1, "fairlead_store_lost": map[bool]float64{true: 1}[lost]})
		harness.Equal(t, "a loss "+when, a.HasWarning(lostStore), lost)
		a.Stop()
	}
	backup := func(args ...string) {
		t.Helper()
		args = append([]string{"backup"}, append(args, filepath.Join(s.Dir, "backup"), "--config", filepath.Join(s.Dir, "fairlead.yaml"))...)
		if _, stderr, code := harness.Command(t, nil, args...); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", args, code, stderr)
		}
	}
	run("at the first start", false)
	backup("create")
	emptyStore(server)
	run("on an empty store", true)
	run("at the next start", false)
	emptyStore(server)
	backup("restore")
	run("after a restore", false)

	emptyStore(server)
	s.Flags = []string{"--no-setup"}
	a := harness.StartAgent(t, s)
	awaitLostStore(a)
	a.Stop()
	s.Flags, s.YAML = nil, "queues: [{name: q, storage: {type: memory}}]"
	run("of queues in memory", false)
}
