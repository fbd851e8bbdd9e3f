package integration

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
)

// backupOf runs "backup create" with an agent's configuration, and returns the folder.
func backupOf(a *agent) string {
	a.t.Helper()
	dir := filepath.Join(folder(a.t), "backup")
	a.must("backup", "create", dir, "--config", a.file())
	return dir
}

func (a *agent) file() string { return filepath.Join(a.dir, "fairlead.yaml") }

// restoreWith restores a backup onto the servers of some settings.
func restoreWith(t *testing.T, s settings, dir string, flags ...string) {
	t.Helper()
	if _, stderr, code := command(t, nil, append([]string{"backup", "restore", dir, "--config", configFor(t, s)}, flags...)...); code != 0 {
		t.Fatalf("restore: exit code %d: %s", code, stderr)
	}
}

func configFor(t *testing.T, s settings) string {
	t.Helper()
	file := filepath.Join(folder(t), "fairlead.yaml")
	if err := os.WriteFile(file, []byte("nats: {url: ["+s.nats+"]}\n"+s.yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// wantRefusal runs a command that must fail with some words.
func wantRefusal(t *testing.T, words string, args ...string) {
	t.Helper()
	if _, stderr, code := command(t, nil, args...); code != 1 || !strings.Contains(stderr, words) {
		t.Errorf("fairlead %q: exit code %d, want 1 and %q: %s", args, code, words, stderr)
	}
}

// another starts an empty server of the same version.
func (s *natsServer) another() *natsServer {
	next := &natsServer{t: s.t, port: freePort(s.t), dir: folder(s.t), binary: s.binary}
	next.url = fmt.Sprintf("nats://127.0.0.1:%d", next.port)
	next.start()
	return next
}

// createYearOldQueue creates the stream of q with the sequences of a year ago, so that a restore skips trillions of them.
func (s *natsServer) createYearOldQueue() {
	s.t.Helper()
	s.operator().request("$JS.API.STREAM.CREATE.FL_Q_q", fmt.Appendf(nil, `{"name":"FL_Q_q","subjects":["fl.q.q.>"],"first_seq":%d}`, time.Now().AddDate(-1, 0, 0).UnixMicro()))
}

const backedUpQueues = `coordination: {heartbeat_interval: 100ms, stale_after: 1s, lease_ttl: 1s}
queues:
  - {name: q, fair_share: true, history: 1h, app_cancel: true, plans: {default: {weight: 1}, gold: {weight: 5}}}
  - {name: single, single_active_consumer: true}
capsules: [{name: q, queues: [q], concurrency: 10000}, {name: single, queues: [single]}]
`

func TestARestoreBringsEverythingBack(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		server.createYearOldQueue()
		s := settings{nats: server.url, yaml: backedUpQueues}
		a := startAgent(t, s)
		done := a.submit("done")
		a.runNext(api.Settlement{Result: api.Ack, Output: `"its result"`})
		a.submit("dead")
		a.runNext(api.Settlement{Result: api.Reject, Reason: "its error"})
		a.submit("retrying")
		a.runNext(api.Settlement{Result: api.Nack, Delay: "1h"})
		a.submit("delayed", api.HeaderDelay, "1h")
		a.must("plan", "q", "acme", "gold")
		a.must("pause", "q", "--key", "acme")
		waiting := a.submit("waiting", api.HeaderPrefix+"Trace", "its header")
		a.submit("soon", api.HeaderDelay, "1s")
		a.publish("single", "first")
		dir := backupOf(a)
		fence := a.app("single").hold(1)[0].Fence
		newest := a.submit("not in the backup").Seq

		for range 2 { // the second restore must also pass the sequences that followed the first
			a.kill()
			server.kill()
			server = server.another()
			s.nats = server.url
			restoreWith(t, s, dir)
			a = startAgent(t, s)
			eventually(t, "the job that was due has entered", patience, func() bool { return a.states("id=soon&key=acme") == "soon:waiting" })
			for id, state := range map[string]string{"done": "done", "dead": "dead", "retrying": "retrying", "delayed": "delayed", "waiting": "waiting"} {
				equal(t, id, a.states("key=acme&id="+id), id+":"+state)
			}
			equal(t, "the result", string(a.jobBySeq(done.Seq).Output), `"its result"`)
			equal(t, "the dead letter", a.awaitDead("q", 1)[0].LastError, "its error")
			var tenant api.Tenant
			a.operate("GET", "/v1/queues/q/keys/acme", "", &tenant)
			equal(t, "the plan and the pause", fmt.Sprint(tenant.Plan, " ", tenant.Paused), "gold true")
			equal(t, "a repeated id", a.submit("waiting").Duplicate, true)

			fresh := a.submit("fresh").Seq
			if fresh <= newest {
				t.Errorf("a new job has the sequence %d, and a receipt has named %d", fresh, newest)
			}
			newest = fresh
			held := a.app("single").hold(1)[0]
			if a.say(held, api.Settlement{Result: api.Ack}); held.Fence <= fence {
				t.Errorf("the fence is %d after %d", held.Fence, fence)
			}
			fence = held.Fence
			a.stop() // the next leader's snapshot spans the skipped sequences, and so does the server's store
			server.kill()
			server.start()
			a = startAgent(t, s)
			a.must("resume", "q", "--key", "acme")
			first := a.app("q").hold(1)[0]
			equal(t, "the oldest job", fmt.Sprint(first.Seq, first.Headers), fmt.Sprint(waiting.Seq, map[string]string{"trace": "its header"}))
			equal(t, "repeats", len(a.wantRun([]note{{Data: "waiting"}, {Data: "soon"}, {Data: "fresh"}}, first)), 0)
			a.app("q").empty()
			a.wantNoLoss()
		}
	})
}

// passSkippedSequences has the finished jobs of q removed, of which a few are newer than the restore. A leader would take up to a minute
// to pass the gap before those, so another agent takes over, and is returned.
func (s *natsServer) passSkippedSequences(a *agent, next settings) *agent {
	s.t.Helper()
	nc := s.connect()
	eventually(s.t, "the restored jobs are removed", patience, func() bool {
		var info struct{ State *nats.StreamState }
		m, err := nc.Request("$JS.API.STREAM.INFO.FL_Q_q", nil, time.Second)
		return err == nil && json.Unmarshal(m.Data, &info) == nil && info.State != nil && info.State.LastSeq < info.State.FirstSeq+100
	})
	a.wantNoLoss()
	a.stop()
	a = startAgent(s.t, next)
	s.awaitStored("FL_Q_q", 0)
	return a
}

// wantNoLoss checks that the queue q reports no missing jobs and no error.
func (a *agent) wantNoLoss() {
	a.t.Helper()
	if status := a.queue("q"); status.Lost > 0 || strings.Contains(fmt.Sprint(status.Warnings), "jobs (") || strings.Contains(a.errs.String(), "[ERROR]") {
		a.t.Errorf("%d lost jobs, warnings %q, and this log:\n%s", status.Lost, status.Warnings, a.errs)
	}
}

func TestARestoreRefusesBeforeItChangesAnything(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	s := settings{nats: server.url, yaml: backedUpQueues}
	a := startAgent(t, s)
	a.submit("old")
	dir := backupOf(a)
	a.submit("new")
	refuse := func(words, dir string, flags ...string) {
		t.Helper()
		wantRefusal(t, words, append([]string{"backup", "restore", dir, "--config", a.file()}, flags...)...)
	}
	refuse("is running: stop all agents", dir, "--replace")
	a.kill() // its heartbeat stays
	refuse("FL_Q_q): use --replace", dir)
	wantRefusal(t, "nats.prefix fl", "backup", "restore", dir, "--replace", "--config", configFor(t, settings{nats: s.nats, yaml: "coordination: {bucket: other}\nqueues: [{name: q}]"}))
	wantRefusal(t, "already holds a backup", "backup", "create", dir, "--config", a.file())
	wantRefusal(t, "is not empty", "backup", "create", a.dir, "--config", a.file())
	wantRefusal(t, "no streams with the prefix", "backup", "create", folder(t), "--config", configFor(t, settings{nats: server.another().url, yaml: s.yaml}))

	for _, name := range []string{"SHA256SUMS", "manifest.json", "FL_Q_q.arc.s2", "KV_fairlead.arc.s2"} {
		intact := []byte(readText(t, filepath.Join(dir, name)))
		flipped := slices.Clone(intact)
		flipped[len(flipped)/2] ^= 1
		for _, content := range [][]byte{nil, flipped, intact[:len(intact)-1]} {
			broken, want := filepath.Join(folder(t), "broken"), "is damaged"
			err := os.CopyFS(broken, os.DirFS(dir))
			if err == nil && content == nil {
				err, want = os.Remove(filepath.Join(broken, name)), name+" is missing"
			} else if err == nil {
				err = os.WriteFile(filepath.Join(broken, name), content, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			refuse(want, broken, "--replace")
		}
	}
	server.awaitStored("FL_Q_q", 2)

	restoreWith(t, s, dir, "--replace")
	refuse("use --replace", dir) // that restore was complete
	equal(t, "the jobs", startAgent(t, s).states("key=acme"), "old:waiting")
}

// A backup takes every stream under the prefix, also one that it does not know, and none of another installation.
func TestABackupFindsTheStreamsOfItsInstallation(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		server.events("FL_INBOX", "fl.inbox.>")
		server.events("FL_X_Q_q", "fl_x.q.q.>")
		server.events("AUDIT", "fl.audit")
		s := settings{nats: server.url, yaml: `queues: [{name: q, dedup_window: 1s, sources: [{stream: FL_INBOX, subject: "fl.inbox.*"}]}]
capsules: [{name: q, queues: [q], concurrency: 100}]
`}
		a := startAgent(t, s)
		server.publisher()("fl.inbox.a", "finished")
		a.wantRun([]note{{Data: "finished"}})
		server.awaitStored("FL_Q_q", 0)
		a.stop()
		server.publisher()("fl.inbox.a", "waiting")
		dir := backupOf(a)
		files, _ := filepath.Glob(filepath.Join(dir, "*.arc.s2"))
		equal(t, "the files", strings.NewReplacer(dir+"/", "", ".arc.s2", "").Replace(strings.Join(files, " ")), "FL_DEAD_q FL_DELAY_q FL_INBOX FL_J_q FL_Q_q KV_fairlead")

		server = server.another()
		s.nats = server.url
		restoreWith(t, s, dir)
		server.publisher()("fl.inbox.a", "new")
		a = startAgent(t, s)
		equal(t, "repeats", fmt.Sprint(a.wantRun([]note{{Data: "waiting"}, {Data: "new"}})), "map[]")
		server.passSkippedSequences(a, s).wantNoLoss()
	})
}

func TestBackupAndRestoreWorkWithTheirPermissions(t *testing.T) {
	slow(t)
	t.Parallel()
	const queues = "queues: [{name: q}]\n"
	file, users := configFor(t, settings{nats: "nats://127.0.0.1:1", yaml: queues}), ""
	for _, user := range []string{"backup", "restore"} {
		printed, _, _ := command(t, nil, "permissions", "--config", file, "--"+user)
		users += fmt.Sprintf("{user: %s, password: %[1]s, %s}\n", user, printed)
		if user == "restore" {
			users += fmt.Sprintf("{user: partial, password: partial, %s}\n", strings.Replace(printed, "$JS.SNAPSHOT.RESTORE.FL_Q_q", "unused", 1))
		}
	}
	server := startNATSWith(t, "authorization: {users: [{user: owner, password: owner}\n"+users+"]}", nats.UserInfo("owner", "owner"))
	as := func(user string) string { return signedIn(t, user, server.url, queues).file }
	must := func(args ...string) {
		t.Helper()
		if _, stderr, code := command(t, nil, args...); code != 0 {
			t.Fatalf("fairlead %q: exit code %d: %s", args, code, stderr)
		}
	}
	must("setup", "--config", as("owner"))
	server.flood(500, func(int) string { return "fl.q.q.d._" }, func(int) string { return "job" })
	dir := folder(t)
	wantRefusal(t, "fairlead permissions --backup", "backup", "create", dir, "--config", as("restore"))
	must("backup", "create", dir, "--config", as("backup"))
	server.publisher()("fl.q.q.d._", "later")
	for _, user := range []string{"backup", "partial"} {
		wantRefusal(t, "fairlead permissions --restore", "backup", "restore", dir, "--replace", "--config", as(user))
	}
	server.awaitStored("FL_Q_q", 501)
	must("backup", "restore", dir, "--replace", "--config", as("restore"))
	server.awaitStored("FL_Q_q", 500)
}

func TestAnEmbeddedServerIsBackedUpAndRestored(t *testing.T) {
	slow(t)
	t.Parallel()
	s := settings{dir: folder(t), yaml: "queues: [{name: q}, {name: fast, storage: {type: memory}}]\n"}
	a := startAgent(t, s)
	a.submit("kept")
	wantRefusal(t, "nats.embedded.listen", "backup", "create", folder(t), "--config", a.file())
	a.stop()
	text := strings.Replace(readText(t, a.file()), "embedded: {", fmt.Sprintf("embedded: {listen: \"127.0.0.1:%d\", ", freePort(t)), 1)
	if err := os.WriteFile(a.file(), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	a.process = start(t, "agent", exec.Command(fairlead, "run", "--config", a.file()))
	a.ready()
	dir := backupOf(a)
	a.submit("dropped")
	wantRefusal(t, "an agent is using the store", "backup", "restore", dir, "--replace", "--config", a.file())
	a.stop()
	a.must("backup", "restore", dir, "--replace", "--config", a.file())
	equal(t, "the jobs", startAgent(t, s).states("key=acme"), "kept:waiting")
}

func TestAQueueInMemoryIsRestoredIntoALimitedAccount(t *testing.T) {
	slow(t)
	t.Parallel()
	s := settings{nats: startNATS(t).url, yaml: "queues: [{name: q, storage: {type: memory}}]\n"}
	a := startAgent(t, s)
	a.submit("kept")
	dir := backupOf(a)
	lost := a.submit("lost").Seq
	// The bucket's own limit of consumers is above that of this account.
	s.nats = startNATSWith(t, "accounts: {A: {jetstream: {max_consumers: 50}, users: [{user: a, password: a}]}}\nno_auth_user: a").url
	restoreWith(t, s, dir)
	a = startAgent(t, s)
	equal(t, "a new job passes the old receipts", a.submit("new").Seq > lost, true)
	equal(t, "repeats", len(a.wantRun([]note{{Data: "kept"}, {Data: "new"}})), 0)
}

// The store is larger than the commands' memory, and both are killed half way.
func TestAnInterruptedBackupOrRestoreCanBeRepeated(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		const jobs, size, mostMemory = 320, 512 << 10, 120 << 20
		s := settings{nats: server.url, yaml: "queues: [{name: a}, {name: q, storage: {compression: none}}]\n"}
		file, dir := configFor(t, s), filepath.Join(folder(t), "backup")
		startAgent(t, s).stop()
		publish, noise := server.publisher(), make([]byte, size)
		publish("fl.q.a.d._", "restored before the interruption")
		for range jobs {
			_, _ = rand.Read(noise) // compression must not shrink it
			publish("fl.q.q.d._", string(noise))
		}
		run := func(underWay func() bool, args ...string) {
			t.Helper()
			first := start(t, args[1], exec.Command(fairlead, args...))
			eventually(t, "the command is under way", 4*patience, underWay)
			first.kill()
			p, used := start(t, args[1], exec.Command(fairlead, args...)), 0
			for p.running() {
				used = max(used, peakMemoryOf(p))
				time.Sleep(10 * time.Millisecond)
			}
			if code := p.wait(patience); code != 0 {
				t.Fatalf("%s again: exit code %d: %s", args[1], code, p.errs)
			}
			t.Logf("%s took %d MiB", args[1], used>>20)
			if used > mostMemory {
				t.Errorf("%s may take %d MiB", args[1], mostMemory>>20)
			}
		}
		run(func() bool {
			info, err := os.Stat(filepath.Join(dir, "FL_Q_q.part"))
			return err == nil && info.Size() > size
		}, "backup", "create", dir, "--config", file)

		server.kill()
		server = server.another()
		s.nats = server.url
		begun, err := server.connect().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.RESTORE_CREATE.FL_Q_q")
		if err != nil {
			t.Fatal(err)
		}
		run(func() bool {
			_, err := begun.NextMsg(time.Millisecond)
			return err == nil
		}, "backup", "restore", dir, "--config", configFor(t, s))
		server.awaitStored("FL_Q_a", 1)
		server.awaitStored("FL_Q_q", jobs)
	})
}

// peakMemoryOf returns the most bytes that a process has had resident, or 0 once it has ended.
func peakMemoryOf(p *process) (bytes int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	fmt.Sscan(rest, &bytes)
	return bytes << 10
}
