//go:build long

package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// restartWithout restarts a server so that it fails to load some streams. Their messages stay on its disk.
func restartWithout(s *harness.NATSServer, streams ...string) {
	s.T.Helper()
	s.Signal(harness.SIGTERM)
	s.Wait(harness.Timeout)
	for _, stream := range streams {
		if err := os.Truncate(filepath.Join(s.Dir, "jetstream", "$G", "streams", stream, "meta.sum"), 0); err != nil {
			s.T.Fatal(err)
		}
		harness.LogFault(s.T, "not loaded", "stream "+stream)
	}
	s.Start()
}

func TestAQueueWithUnfinishedJobsIsNotCreatedAgainUnasked(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	file := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}, {name: other}]\n")
	a := file.RunWithSetup(t)
	jobs := harness.BatchJobs(200, "acme", harness.BatchJob{})
	a.Batch("q", jobs...)
	a.RunNext(api.Settlement{Result: api.Ack})
	a.Stop()
	restartWithout(server, "FL_Q_q")

	const cure = "--recreate q"
	a = harness.StartAgent(t, harness.Settings{NATS: server.URL, Probes: file.Probes, YAML: "queues: [{name: q}, {name: other}]\n"})
	harness.Eventually(t, "status says why", harness.Timeout, func() bool { return a.HasWarning("FL_Q_q", "unfinished jobs", cure) })
	harness.Equal(t, "ready", file.IsReady(), false)
	a.Publish("other", "is served")
	for _, args := range [][]string{{"setup"}, {"validate", "--connect"}} {
		if stdout, stderr, code := harness.Command(t, nil, append(args, "--config", file.File)...); code == 0 || !strings.Contains(stdout+stderr, cure) {
			t.Errorf("%s: exit code %d: %s%s", args[0], code, stdout, stderr)
		}
	}
	if _, err := server.JetStream().Stream(t.Context(), "FL_Q_q"); !errors.Is(err, jetstream.ErrStreamNotFound) {
		t.Fatalf("looking for the stream: %v", err)
	}

	a.MustRun("setup", "--config", file.File, "--recreate", "q")
	harness.Equal(t, "finished jobs that ran again", len(a.WantRun(jobs[1:])), 0)
}

func TestCreatingAStreamKeepsWhatNATSHasOnDisk(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	file := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q, history: 1h, limits: {max_messages_per_key: 500}}]\n")
	a := file.RunWithSetup(t)
	a.Submit("dead")
	a.RunNext(api.Settlement{Result: api.Reject})
	a.Submit("delayed", api.HeaderDelay, "1h")
	a.MustRun("pause", "q")
	jobs := harness.BatchJobs(200, "acme", harness.BatchJob{})
	a.Batch("q", jobs...)
	harness.Eventually(t, "the history has the dead job", harness.Timeout, func() bool { return server.StoredIn("FL_HISTORY_q") > 0 })
	a.Stop()
	stored := map[string]uint64{}
	for _, stream := range []string{"FL_DELAY_q", "FL_DEAD_q", "FL_HISTORY_q"} {
		stored[stream] = server.StoredIn(stream)
	}
	restartWithout(server, "FL_Q_q", "FL_J_q", "FL_DELAY_q", "FL_DEAD_q", "FL_HISTORY_q", "KV_fairlead")

	if _, stderr, code := harness.Command(t, nil, "setup", "--config", file.File, "--recreate", "q"); code != 0 || strings.Count(stderr, "NATS had not loaded") != 6 {
		t.Fatalf("setup: exit code %d: %s", code, stderr)
	}
	restartWithout(server) // the streams are repaired for good
	for stream, want := range stored {
		harness.Equal(t, "messages in "+stream, server.StoredIn(stream), want)
	}
	a = file.RunWithSetup(t)
	harness.Equal(t, "jobs of the paused queue", len(a.App("q").Pull(1, 0)), 0)
	a.MustRun("resume", "q")
	harness.Equal(t, "other jobs that ran", len(a.WantRun(jobs)), 0)
}

func TestJobsThatNoLeaderSawSurviveAStreamThatIsNotLoaded(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	file := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}]\n")
	file.MustSetUp(t)
	jobs := harness.BatchJobs(200, "acme", harness.BatchJob{})
	publishPlain(server, jobs)
	restartWithout(server, "FL_Q_q")
	a := file.RunWithSetup(t)
	harness.Equal(t, "stored jobs", server.StoredIn("FL_Q_q"), 200)
	harness.Equal(t, "other jobs that ran", len(a.WantRun(jobs)), 0)
}

func TestAStreamThatHeldNothingToKeepIsCreatedAgain(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, c := range map[string]struct {
		storage    string
		unfinished int
	}{"empty": {"file", 0}, "in memory": {"memory", 1}} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := harness.StartNATS(t)
			file := harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q, storage: {type: "+c.storage+"}}]\n")
			a := file.RunWithSetup(t)
			a.Batch("q", harness.BatchJobs(c.unfinished+1, "acme", harness.BatchJob{})...)
			before := a.RunNext(api.Settlement{Result: api.Ack})
			a.Stop()
			if err := server.JetStream().DeleteStream(t.Context(), "FL_Q_q"); err != nil {
				t.Fatal(err)
			}
			a = file.RunWithSetup(t)
			harness.Equal(t, "the server warns of a request", strings.Contains(server.Stderr.String(), "Invalid JetStream request"), false)
			a.Submit("new")
			if after := a.RunNext(api.Settlement{Result: api.Ack}); after.Seq <= before.Seq+1 {
				t.Errorf("the new job has sequence %d, and an old one had %d", after.Seq, before.Seq)
			}
		})
	}
}

// The identity that runs setup may lack the rights to purge, and to read the journal.
func TestSetupCreatesStreamsWithoutTheRightsOfItsPrecautions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const queues = "queues: [{name: q}]\n"
	lines := slices.DeleteFunc(strings.Split(harness.PermissionsOf(t, queues, "--setup"), "\n"), func(line string) bool {
		return strings.Contains(line, "STREAM.PURGE") || strings.Contains(line, "STREAM.MSG.GET")
	})
	users := "authorization: {users: [{user: owner, password: owner}\n{user: setup, password: setup, " + strings.Join(lines, "\n") + "}]}"
	server := harness.StartNATSWith(t, users, nats.UserInfo("owner", "owner"))
	setUp := func() {
		t.Helper()
		if _, stderr, code := harness.Command(t, nil, "setup", "--config", harness.NewUserIdentity(t, "setup", server.URL, queues).File); code != 0 || strings.Contains(stderr, "violation") {
			t.Fatalf("setup: exit code %d: %s", code, stderr)
		}
	}
	setUp()
	a := harness.NewUserIdentity(t, "owner", server.URL, queues).Run(t)
	a.Submit("old")
	before := a.RunNext(api.Settlement{Result: api.Ack})
	a.Stop()
	if err := server.JetStream().DeleteStream(t.Context(), "FL_Q_q"); err != nil {
		t.Fatal(err)
	}
	setUp()
	if after := harness.NewUserIdentity(t, "owner", server.URL, queues).Run(t).Submit("new"); after.Seq <= before.Seq+1 {
		t.Errorf("the new job has sequence %d, and an old one had %d", after.Seq, before.Seq)
	}
}
