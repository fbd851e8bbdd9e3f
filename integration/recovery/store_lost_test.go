//go:build long

package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
	run("at the next start", true)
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

// startReady starts an agent, and waits until it serves.
func startReady(t *testing.T, s harness.Settings) *harness.Agent {
	t.Helper()
	a := harness.StartAgent(t, s)
	a.Publish("q", "x")
	harness.Eventually(t, "the agent is ready", harness.Timeout, func() bool { return strings.Contains(a.Stderr.String(), "this agent leads") })
	return a
}

func acceptLoss(t *testing.T, file string, agents ...*harness.Agent) {
	t.Helper()
	if _, stderr, code := harness.Command(t, nil, "store", "accept-loss", "--config", file); code != 0 {
		t.Fatalf("exit code %d\n%s", code, stderr)
	}
	for _, a := range agents {
		harness.Eventually(t, "the report ends", harness.Timeout, func() bool { return !a.HasWarning(lostStore) })
	}
}

func TestALossIsReportedThroughBootsUntilItIsAccepted(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, YAML: "queues: [{name: q}]", Env: []string{"STATE_DIRECTORY=" + harness.TempDir(t)}} // each socket is new
	file := harness.NewIdentity(t, "url: "+server.URL, s.YAML).File
	startReady(t, s).Stop()
	emptyStore(server)
	_, stderr, code := harness.Command(t, nil, "store", "accept-loss", "--config", file)
	harness.Equal(t, "the exit code without a bucket", code, 1)
	harness.WantMentions(t, "the error", stderr, "fairlead setup")

	for range 2 {
		a := startReady(t, s)
		harness.Equal(t, "a loss after a boot", a.HasWarning("fairlead store accept-loss"), true)
		a.Kill()
		_, _, code := harness.Command(t, nil, "setup", "--config", file)
		harness.Equal(t, "the exit code of setup", code, 0)
	}
	a := startReady(t, s)
	awaitLostStore(a)
	acceptLoss(t, file, a)
	a.Stop()
	a = startReady(t, s)
	harness.Equal(t, "an accepted loss", a.HasWarning(lostStore), false)
	emptyStore(server)
	awaitLostStore(a)
}

func TestANewAccountIsALostStore(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: "queues: [{name: q}]"}
	startReady(t, s).Stop()
	accounts := filepath.Join(harness.TempDir(t), "nats.conf")
	harness.Equal(t, "the error of the write", os.WriteFile(accounts, []byte("no_auth_user: app\naccounts {APP {jetstream: on, users: [{user: app, password: p}]}}"), 0o600), nil)
	server.Restart(func() { server.Flags = []string{"-c", accounts} })
	s.NATS = strings.Replace(server.URL, "//", "//app:p@", 1)
	harness.Equal(t, "a loss", startReady(t, s).HasWarning(lostStore), true)
}

func TestARefusedStartNeitherCausesNorEndsAReport(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t) // it does not sync
	s := harness.Settings{NATS: server.URL, Dir: harness.TempDir(t), YAML: "queues: [{name: q}]"}
	refused := s
	refused.Env = []string{"FAIRLEAD_ALLOW_UNSYNCED="}
	for _, lost := range []bool{false, true} {
		harness.Equal(t, "the exit code", harness.Launch(t, refused).Wait(harness.Timeout), 78)
		if !lost {
			emptyStore(server)
		}
		a := startReady(t, s)
		harness.Equal(t, "a loss", a.HasWarning(lostStore), lost)
		a.Stop()
		emptyStore(server)
	}
}

func TestAnEmptiedEmbeddedStoreIsReported(t *testing.T) {
	harness.Parallel(t)
	store := harness.TempDir(t)
	i := harness.NewIdentity(t, "embedded: {store_dir: "+store+"}", "queues: [{name: q}]")
	run := func(flags ...string) (stderr string) {
		_, stderr, code := harness.Command(t, nil, slices.Concat([]string{"run", "--config", i.File}, flags, []string{"--", "true"})...)
		harness.Equal(t, "the exit code", code, 0)
		return stderr
	}
	run()
	harness.Equal(t, "the error of the removal", os.RemoveAll(store), nil)
	harness.Equal(t, "a loss with --dev", strings.Contains(run("--dev"), lostStore), false)
	harness.WantMentions(t, "the log of an app that exits", run(), lostStore)
	a := i.RunWithSetup(t)
	awaitLostStore(a)
	acceptLoss(t, i.File, a)
}
