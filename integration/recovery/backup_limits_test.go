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

// withAccount starts an empty server of the same version, whose account has some limits. server has more of its JetStream settings.
func withAccount(s *harness.NATSServer, limits, server string) *harness.NATSServer {
	s.T.Helper()
	file := filepath.Join(harness.TempDir(s.T), "nats.conf")
	text := fmt.Sprintf("jetstream: {%s}\naccounts: {A: {jetstream: {%s}, users: [{user: a}]}}\nno_auth_user: a\n", server, limits)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.T.Fatal(err)
	}
	next := &harness.NATSServer{T: s.T, Port: harness.FreePort(s.T), Dir: harness.TempDir(s.T), Binary: s.Binary, Flags: []string{"-c", file}}
	next.URL = fmt.Sprintf("nats://127.0.0.1:%d", next.Port)
	next.Start()
	return next
}

const (
	unsizedQueue = "queues: [{name: q}]\n"
	// sizedQueue takes 16 MiB in all.
	sizedQueue = "coordination: {max_bytes: 1MiB}\n" +
		"queues: [{name: q, limits: {max_bytes: 12MiB}, storage: {journal_bytes: 1MiB, delayed_bytes: 1MiB, dead_letter_bytes: 1MiB}}]\n"
	backedUpJobs = 300 // of 10 KB
)

// setUp creates the streams of a configuration, with some jobs.
func setUp(s *harness.NATSServer, yaml string, jobs int) harness.Settings {
	s.T.Helper()
	set := harness.Settings{NATS: s.URL, YAML: yaml}
	if _, stderr, code := harness.Command(s.T, nil, "setup", "--config", harness.WriteConfig(s.T, set)); code != 0 {
		s.T.Fatalf("setup: %s", stderr)
	}
	s.Flood(jobs, func(int) string { return "fl.q.q.d._" }, func(int) string { return strings.Repeat("x", 10_000) })
	return set
}

func backUp(s *harness.NATSServer, yaml string) string {
	s.T.Helper()
	dir := harness.TempDir(s.T)
	if _, stderr, code := harness.Command(s.T, nil, "backup", "create", dir, "--config", harness.WriteConfig(s.T, setUp(s, yaml, backedUpJobs))); code != 0 {
		s.T.Fatalf("backup: %s", stderr)
	}
	return dir
}

func TestARestoreTakesItsSettingsFromTheConfiguration(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		const required = "max_bytes_required: true, max_file: "
		unsized := backUp(server, unsizedQueue)
		large := backUp(withAccount(server, required+"4GB", ""), unsizedQueue)
		sized := backUp(withAccount(server, required+"16MB", ""), sizedQueue)
		for name, c := range map[string]struct{ dir, limits, server, yaml string }{
			"an account that requires sizes": {unsized, required + "1GB", "", unsizedQueue},
			"a smaller account":              {large, required + "32MB", "", unsizedQueue},
			"a smaller server":               {large, "max_bytes_required: true", "max_file_store: 32MB", unsizedQueue},
			"a tightly sized account":        {sized, required + "16MB", "", sizedQueue},
			"other sizes":                    {large, "max_file: 16MB", "", sizedQueue},
			"a shorter duplicate window":     {unsized, "max_file: 1GB", "limits: {duplicate_window: 10s}", "queues: [{name: q, dedup_window: 10s}]\n"},
		} {
			t.Log(name)
			target := withAccount(server, c.limits, c.server)
			s := setUp(target, c.yaml, 1)
			restoreWith(t, s, c.dir, "--replace")
			target.AwaitStored("FL_Q_q", backedUpJobs)
			if c.yaml == sizedQueue {
				config := string(target.Operator().Request("$JS.API.STREAM.INFO.FL_Q_q", nil)["config"])
				harness.Equal(t, "the queue has its configured size", strings.Contains(config, fmt.Sprint(`"max_bytes":`, 12<<20)), true)
			}
			a := harness.StartAgent(t, s)
			a.Publish("q", "one more")
			a.App("q").Take(backedUpJobs+1, 100)
			a.Kill()
			target.Kill()
		}
	})
}

func TestARestoreThatCannotSucceedDeletesNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		dir := backUp(server, "queues: [{name: q, history: 1h}]\n")
		const shortWindow = "queues: [{name: q, dedup_window: 10s}]\n"
		for says, c := range map[string]struct{ limits, server, yaml string }{
			"3 replicas need one server each": {"max_file: 1GB", "", "queues: [{name: q, storage: {replicas: 3}}]\n"},
			"the NATS account has only":       {"max_file: 2MB", "", shortWindow},
			"the NATS server does not have":   {"max_streams: 100", "max_file_store: 2MB", shortWindow},
			"the account allows 5 streams":    {"max_streams: 5", "", shortWindow},
			"allows only":                     {"disk_max_stream_bytes: 2MB, max_bytes_required: true", "", shortWindow},
			"dedup_window of 2m":              {"max_file: 1GB", "limits: {duplicate_window: 10s}", unsizedQueue},
		} {
			target := withAccount(server, c.limits, c.server)
			setUp(target, shortWindow, 1)
			wantRefusal(t, says, "backup", "restore", dir, "--replace", "--config", harness.WriteConfig(t, harness.Settings{NATS: target.URL, YAML: c.yaml}))
			if subjects := target.Subjects("FL_Q_q"); len(subjects) != 1 {
				t.Errorf("%s: the queue has the subjects %v", says, subjects)
			}
			target.Kill()
		}
	})
}

func TestARestoreCountsWhatOtherStreamsUse(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		dir := backUp(server, unsizedQueue)
		target := withAccount(server, "max_file: 8MB", "")
		s := setUp(target, unsizedQueue, 1)
		target.Operator().Request("$JS.API.STREAM.CREATE.OTHER", []byte(`{"name":"OTHER","subjects":["other"]}`))
		target.Flood(2*backedUpJobs, func(int) string { return "other" }, func(int) string { return strings.Repeat("x", 10_000) })
		wantRefusal(t, "other streams use", "backup", "restore", dir, "--replace", "--config", harness.WriteConfig(t, s))
		target.AwaitStored("FL_Q_q", 1)
	})
}

func TestARestoreDoesNotLoseJobsOnTheirWayIntoMemory(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		// After a restore, a new job is far behind the old ones.
		createYearOldQueue(server)
		s := harness.Settings{NATS: server.URL, YAML: unsizedQueue}
		restoreWith(t, s, backUp(server, unsizedQueue), "--replace")
		dir := backUp(server, unsizedQueue)
		s.YAML = "queues: [{name: q, storage: {type: memory}}]\n"
		wantRefusal(t, "storage.type: file", "backup", "restore", dir, "--replace", "--config", harness.WriteConfig(t, s))
		server.AwaitStored("FL_Q_q", 2*backedUpJobs)
	})
}

func TestARestoreWarnsThatEventsHaveExpired(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	const queues = "queues: [{name: q, subscribe: [placed]}]\n"
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: queues})
	a.Emit("placed", "an order")
	dir := backupOf(a)
	time.Sleep(time.Second) // the backup must be older than the shortest max_age; any longer wait gives the same result
	for maxAge, warns := range map[string]bool{"1s": true, "1h": false} {
		file := harness.WriteConfig(t, harness.Settings{NATS: startEmptyServer(server).URL, YAML: "events: {max_age: " + maxAge + "}\n" + queues})
		if _, stderr, code := harness.Command(t, nil, "backup", "restore", dir, "--config", file); code != 0 || strings.Contains(stderr, "events have expired") != warns {
			t.Errorf("with a max_age of %s: exit code %d: %s", maxAge, code, stderr)
		}
	}
}
