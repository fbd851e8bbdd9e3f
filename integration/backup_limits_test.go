package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// withAccount starts an empty server of the same version, whose account has some limits. server has more of its JetStream settings.
func (s *natsServer) withAccount(limits, server string) *natsServer {
	s.t.Helper()
	file := filepath.Join(folder(s.t), "nats.conf")
	text := fmt.Sprintf("jetstream: {%s}\naccounts: {A: {jetstream: {%s}, users: [{user: a}]}}\nno_auth_user: a\n", server, limits)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	next := &natsServer{t: s.t, port: freePort(s.t), dir: folder(s.t), binary: s.binary, flags: []string{"-c", file}}
	next.url = fmt.Sprintf("nats://127.0.0.1:%d", next.port)
	next.start()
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
func (s *natsServer) setUp(yaml string, jobs int) settings {
	s.t.Helper()
	set := settings{nats: s.url, yaml: yaml}
	if _, stderr, code := command(s.t, nil, "setup", "--config", configFor(s.t, set)); code != 0 {
		s.t.Fatalf("setup: %s", stderr)
	}
	s.flood(jobs, func(int) string { return "fl.q.q.d._" }, func(int) string { return strings.Repeat("x", 10_000) })
	return set
}

func (s *natsServer) backUp(yaml string) string {
	s.t.Helper()
	dir := folder(s.t)
	if _, stderr, code := command(s.t, nil, "backup", "create", dir, "--config", configFor(s.t, s.setUp(yaml, backedUpJobs))); code != 0 {
		s.t.Fatalf("backup: %s", stderr)
	}
	return dir
}

func TestARestoreTakesItsSettingsFromTheConfiguration(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		const required = "max_bytes_required: true, max_file: "
		unsized := server.backUp(unsizedQueue)
		large := server.withAccount(required+"4GB", "").backUp(unsizedQueue)
		sized := server.withAccount(required+"16MB", "").backUp(sizedQueue)
		for name, c := range map[string]struct{ dir, limits, server, yaml string }{
			"an account that requires sizes": {unsized, required + "1GB", "", unsizedQueue},
			"a smaller account":              {large, required + "32MB", "", unsizedQueue},
			"a smaller server":               {large, "max_bytes_required: true", "max_file_store: 32MB", unsizedQueue},
			"a tightly sized account":        {sized, required + "16MB", "", sizedQueue},
			"other sizes":                    {large, "max_file: 16MB", "", sizedQueue},
			"a shorter duplicate window":     {unsized, "max_file: 1GB", "limits: {duplicate_window: 10s}", "queues: [{name: q, dedup_window: 10s}]\n"},
		} {
			t.Log(name)
			target := server.withAccount(c.limits, c.server)
			s := target.setUp(c.yaml, 1)
			restoreWith(t, s, c.dir, "--replace")
			target.awaitStored("FL_Q_q", backedUpJobs)
			if c.yaml == sizedQueue {
				config := string(target.operator().request("$JS.API.STREAM.INFO.FL_Q_q", nil)["config"])
				equal(t, "the queue has its configured size", strings.Contains(config, fmt.Sprint(`"max_bytes":`, 12<<20)), true)
			}
			a := startAgent(t, s)
			a.publish("q", "one more")
			a.app("q").take(backedUpJobs+1, 100)
			a.kill()
			target.kill()
		}
	})
}

func TestARestoreThatCannotSucceedDeletesNothing(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		dir := server.backUp("queues: [{name: q, history: 1h}]\n")
		const shortWindow = "queues: [{name: q, dedup_window: 10s}]\n"
		for says, c := range map[string]struct{ limits, server, yaml string }{
			"3 replicas need one server each": {"max_file: 1GB", "", "queues: [{name: q, storage: {replicas: 3}}]\n"},
			"the NATS account has only":       {"max_file: 2MB", "", shortWindow},
			"the NATS server does not have":   {"max_streams: 100", "max_file_store: 2MB", shortWindow},
			"the account allows 5 streams":    {"max_streams: 5", "", shortWindow},
			"allows only":                     {"disk_max_stream_bytes: 2MB, max_bytes_required: true", "", shortWindow},
			"dedup_window of 2m":              {"max_file: 1GB", "limits: {duplicate_window: 10s}", unsizedQueue},
		} {
			target := server.withAccount(c.limits, c.server)
			target.setUp(shortWindow, 1)
			wantRefusal(t, says, "backup", "restore", dir, "--replace", "--config", configFor(t, settings{nats: target.url, yaml: c.yaml}))
			if subjects := target.subjects("FL_Q_q"); len(subjects) != 1 {
				t.Errorf("%s: the queue has the subjects %v", says, subjects)
			}
			target.kill()
		}
	})
}

func TestARestoreCountsWhatOtherStreamsUse(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		dir := server.backUp(unsizedQueue)
		target := server.withAccount("max_file: 8MB", "")
		s := target.setUp(unsizedQueue, 1)
		target.operator().request("$JS.API.STREAM.CREATE.OTHER", []byte(`{"name":"OTHER","subjects":["other"]}`))
		target.flood(2*backedUpJobs, func(int) string { return "other" }, func(int) string { return strings.Repeat("x", 10_000) })
		wantRefusal(t, "other streams use", "backup", "restore", dir, "--replace", "--config", configFor(t, s))
		target.awaitStored("FL_Q_q", 1)
	})
}

func TestARestoreDoesNotLoseJobsOnTheirWayIntoMemory(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		// After a restore, a new job is far behind the old ones.
		server.createYearOldQueue()
		s := settings{nats: server.url, yaml: unsizedQueue}
		restoreWith(t, s, server.backUp(unsizedQueue), "--replace")
		dir := server.backUp(unsizedQueue)
		s.yaml = "queues: [{name: q, storage: {type: memory}}]\n"
		wantRefusal(t, "storage.type: file", "backup", "restore", dir, "--replace", "--config", configFor(t, s))
		server.awaitStored("FL_Q_q", 2*backedUpJobs)
	})
}

func TestARestoreWarnsThatEventsHaveExpired(t *testing.T) {
	t.Parallel()
	server := startNATS(t)
	const queues = "queues: [{name: q, subscribe: [placed]}]\n"
	a := startAgent(t, settings{nats: server.url, yaml: queues})
	a.emit("placed", "an order")
	dir := backupOf(a)
	time.Sleep(time.Second) // the backup must be older than the shortest max_age; any longer wait gives the same result
	for maxAge, warns := range map[string]bool{"1s": true, "1h": false} {
		file := configFor(t, settings{nats: server.another().url, yaml: "events: {max_age: " + maxAge + "}\n" + queues})
		if _, stderr, code := command(t, nil, "backup", "restore", dir, "--config", file); code != 0 || strings.Contains(stderr, "events have expired") != warns {
			t.Errorf("with a max_age of %s: exit code %d: %s", maxAge, code, stderr)
		}
	}
}
