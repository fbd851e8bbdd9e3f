//go:build long

package recovery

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
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// backupOf runs "backup create" with an agent's configuration, and returns the folder.
func backupOf(a *harness.Agent) string {
	a.T.Helper()
	dir := filepath.Join(harness.TempDir(a.T), "backup")
	a.MustRun("backup", "create", dir, "--config", configPath(a))
	return dir
}

func configPath(a *harness.Agent) string { return filepath.Join(a.Dir, "fairlead.yaml") }

// restoreWith restores a backup onto the servers of some settings.
func restoreWith(t *testing.T, s harness.Settings, dir string, flags ...string) {
	t.Helper()
	_, stderr, code := harness.Command(t, nil, append([]string{"backup", "restore", dir, "--config", harness.WriteConfig(t, s)}, flags...)...)
	if code != 0 || strings.Contains(stderr, "may lack jobs") {
		t.Fatalf("restore: exit code %d: %s", code, stderr)
	}
}

// wantRefusal runs a command that must fail with some words.
func wantRefusal(t *testing.T, words string, args ...string) {
	t.Helper()
	if _, stderr, code := harness.Command(t, nil, args...); code != 1 || !strings.Contains(stderr, words) {
		t.Errorf("fairlead %q: exit code %d, want 1 and %q: %s", args, code, words, stderr)
	}
}

// startEmptyServer starts an empty server of the same version.
func startEmptyServer(s *harness.NATSServer) *harness.NATSServer {
	next := &harness.NATSServer{T: s.T, Port: harness.FreePort(s.T), Dir: harness.TempDir(s.T), Binary: s.Binary}
	next.URL = fmt.Sprintf("nats://127.0.0.1:%d", next.Port)
	next.Start()
	return next
}

// createYearOldQueue creates the stream of q with the sequences of a year ago, so that a restore skips trillions of them.
func createYearOldQueue(s *harness.NATSServer) {
	s.T.Helper()
	s.Operator().Request("$JS.API.STREAM.CREATE.FL_Q_q", fmt.Appendf(nil, `{"name":"FL_Q_q","subjects":["fl.q.q.>"],"first_seq":%d}`, time.Now().AddDate(-1, 0, 0).UnixMicro()))
}

const backedUpQueues = `coordination: {heartbeat_interval: 100ms, stale_after: 1s, lease_ttl: 1s}
queues:
  - {name: q, fair_share: true, history: 1h, app_cancel: true, plans: {default: {weight: 1}, gold: {weight: 5}}}
  - {name: single, single_active_consumer: true}
capsules: [{name: q, queues: [q], concurrency: 10000}, {name: single, queues: [single]}]
`

func TestARestoreBringsEverythingBack(t *testing.T) {
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		createYearOldQueue(server)
		s := harness.Settings{NATS: server.URL, YAML: backedUpQueues}
		a := harness.StartAgent(t, s)
		done := a.Submit("done")
		a.RunNext(api.Settlement{Result: api.Ack, Output: `"its result"`})
		a.Submit("dead")
		a.RunNext(api.Settlement{Result: api.Reject, Reason: "its error"})
		a.Submit("retrying")
		a.RunNext(api.Settlement{Result: api.Nack, Delay: "1h"})
		a.Submit("delayed", api.HeaderDelay, "1h")
		a.MustRun("plan", "q", "acme", "gold")
		a.MustRun("pause", "q", "--key", "acme")
		waiting := a.Submit("waiting", api.HeaderPrefix+"Trace", "its header")
		a.Submit("soon", api.HeaderDelay, "1s")
		a.Publish("single", "first")
		dir := backupOf(a)
		fence := a.App("single").Hold(1)[0].Fence
		newest := a.Submit("not in the backup").Seq

		for range 2 { // the second restore must also pass the sequences that followed the first
			a.Kill()
			server.Kill()
			server = startEmptyServer(server)
			s.NATS = server.URL
			restoreWith(t, s, dir)
			a = harness.StartAgent(t, s)
			harness.Eventually(t, "the job that was due has entered", harness.Timeout, func() bool { return a.States("id=soon&key=acme") == "soon:waiting" })
			for id, state := range map[string]string{"done": "done", "dead": "dead", "retrying": "retrying", "delayed": "delayed", "waiting": "waiting"} {
				harness.Equal(t, id, a.States("key=acme&id="+id), id+":"+state)
			}
			harness.Equal(t, "the result", string(a.JobBySeq(done.Seq).Output), `"its result"`)
			harness.Equal(t, "the dead letter", a.AwaitDead("q", 1)[0].LastError, "its error")
			var tenant api.Tenant
			a.AdminCall("GET", "/v1/queues/q/keys/acme", "", &tenant)
			harness.Equal(t, "the plan and the pause", fmt.Sprint(tenant.Plan, " ", tenant.Paused), "gold true")
			harness.Equal(t, "a repeated id", a.Submit("waiting").Duplicate, true)

			fresh := a.Submit("fresh").Seq
			if fresh <= newest {
				t.Errorf("a new job has the sequence %d, and a receipt has named %d", fresh, newest)
			}
			newest = fresh
			held := a.App("single").Hold(1)[0]
			if a.SettleOne(held, api.Settlement{Result: api.Ack}); held.Fence <= fence {
				t.Errorf("the fence is %d after %d", held.Fence, fence)
			}
			fence = held.Fence
			a.Stop() // the next leader's snapshot spans the skipped sequences, and so does the server's store
			server.Kill()
			server.Start()
			a = harness.StartAgent(t, s)
			a.MustRun("resume", "q", "--key", "acme")
			first := a.App("q").Hold(1)[0]
			harness.Equal(t, "the oldest job", fmt.Sprint(first.Seq, first.Headers), fmt.Sprint(waiting.Seq, map[string]string{"trace": "its header"}))
			harness.Equal(t, "repeats", len(a.WantRun([]harness.BatchJob{{Data: "waiting"}, {Data: "soon"}, {Data: "fresh"}}, first)), 0)
			a.App("q").WantEmpty()
			wantNoLoss(a)
		}
	})
}

// passSkippedSequences has the finished jobs of q removed, of which a few are newer than the restore. A leader would take up to a minute
// to pass the gap before those, so another agent takes over, and is returned.
func passSkippedSequences(s *harness.NATSServer, a *harness.Agent, next harness.Settings) *harness.Agent {
	s.T.Helper()
	nc := s.Connect()
	harness.Eventually(s.T, "the restored jobs are removed", harness.Timeout, func() bool {
		var info struct{ State *nats.StreamState }
		m, err := nc.Request("$JS.API.STREAM.INFO.FL_Q_q", nil, time.Second)
		return err == nil && json.Unmarshal(m.Data, &info) == nil && info.State != nil && info.State.LastSeq < info.State.FirstSeq+100
	})
	wantNoLoss(a)
	a.Stop()
	a = harness.StartAgent(s.T, next)
	s.AwaitStored("FL_Q_q", 0)
	return a
}

// wantNoLoss checks that the queue q reports no missing jobs and no error.
func wantNoLoss(a *harness.Agent) {
	a.T.Helper()
	if status := a.Queue("q"); status.Lost > 0 || strings.Contains(fmt.Sprint(status.Warnings), "jobs (") || strings.Contains(a.Stderr.String(), "[ERROR]") {
		a.T.Errorf("%d lost jobs, warnings %q, and this log:\n%s", status.Lost, status.Warnings, a.Stderr)
	}
}

func TestARestoreRefusesBeforeItChangesAnything(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	s := harness.Settings{NATS: server.URL, YAML: backedUpQueues}
	a := harness.StartAgent(t, s)
	a.Submit("old")
	dir := backupOf(a)
	a.Submit("new")
	refuse := func(words, dir string, flags ...string) {
		t.Helper()
		wantRefusal(t, words, append([]string{"backup", "restore", dir, "--config", configPath(a)}, flags...)...)
	}
	refuse("is running: stop all agents", dir, "--replace")
	a.Kill() // its heartbeat stays
	refuse("FL_Q_q): use --replace", dir)
	wantRefusal(t, "nats.prefix fl", "backup", "restore", dir, "--replace", "--config", harness.WriteConfig(t, harness.Settings{NATS: s.NATS, YAML: "coordination: {bucket: other}\nqueues: [{name: q}]"}))
	wantRefusal(t, "already holds a backup", "backup", "create", dir, "--config", configPath(a))
	wantRefusal(t, "is not empty", "backup", "create", a.Dir, "--config", configPath(a))
	wantRefusal(t, "no streams with the prefix", "backup", "create", harness.TempDir(t), "--config", harness.WriteConfig(t, harness.Settings{NATS: startEmptyServer(server).URL, YAML: s.YAML}))

	for _, name := range []string{"SHA256SUMS", "manifest.json", "FL_Q_q.arc.s2", "KV_fairlead.arc.s2"} {
		intact := []byte(harness.ReadText(t, filepath.Join(dir, name)))
		flipped := slices.Clone(intact)
		flipped[len(flipped)/2] ^= 1
		for _, content := range [][]byte{nil, flipped, intact[:len(intact)-1]} {
			broken, want := filepath.Join(harness.TempDir(t), "broken"), "is damaged"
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
	server.AwaitStored("FL_Q_q", 2)

	restoreWith(t, s, dir, "--replace")
	refuse("use --replace", dir) // that restore was complete
	harness.Equal(t, "the jobs", harness.StartAgent(t, s).States("key=acme"), "old:waiting")
}

// A backup takes every stream under the prefix, also one that it does not know, and none of another installation.
func TestABackupFindsTheStreamsOfItsInstallation(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		server.CreateStream("FL_INBOX", "fl.inbox.>")
		server.CreateStream("FL_X_Q_q", "fl_x.q.q.>")
		server.CreateStream("AUDIT", "fl.audit")
		s := harness.Settings{NATS: server.URL, YAML: `queues: [{name: q, dedup_window: 1s, sources: [{stream: FL_INBOX, subject: "fl.inbox.*"}]}]
capsules: [{name: q, queues: [q], concurrency: 100}]
`}
		a := harness.StartAgent(t, s)
		server.Publisher()("fl.inbox.a", "finished")
		a.WantRun([]harness.BatchJob{{Data: "finished"}})
		server.AwaitStored("FL_Q_q", 0)
		a.Stop()
		server.Publisher()("fl.inbox.a", "waiting")
		dir := backupOf(a)
		files, _ := filepath.Glob(filepath.Join(dir, "*.arc.s2"))
		harness.Equal(t, "the files", strings.NewReplacer(dir+"/", "", ".arc.s2", "").Replace(strings.Join(files, " ")), "FL_DEAD_q FL_DELAY_q FL_INBOX FL_J_q FL_Q_q KV_fairlead")

		server = startEmptyServer(server)
		s.NATS = server.URL
		restoreWith(t, s, dir)
		server.Publisher()("fl.inbox.a", "new")
		a = harness.StartAgent(t, s)
		harness.Equal(t, "repeats", fmt.Sprint(a.WantRun([]harness.BatchJob{{Data: "waiting"}, {Data: "new"}})), "map[]")
		wantNoLoss(passSkippedSequences(server, a, s))
	})
}

func TestBackupAndRestoreWorkWithTheirPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const queues = "queues: [{name: q}]\n"
	file, users := harness.WriteConfig(t, harness.Settings{NATS: "nats://127.0.0.1:1", YAML: queues}), ""
	for _, user := range []string{"backup", "restore"} {
		printed, _, _ := harness.Command(t, nil, "permissions", "--config", file, "--"+user)
		users += fmt.Sprintf("{user: %s, password: %[1]s, %s}\n", user, printed)
		if user == "restore" {
			users += fmt.Sprintf("{user: partial, password: partial, %s}\n", strings.Replace(printed, "$JS.SNAPSHOT.RESTORE.FL_Q_q", "unused", 1))
		}
	}
	server := harness.StartNATSWith(t, "authorization: {users: [{user: owner, password: owner}\n"+users+"]}", nats.UserInfo("owner", "owner"))
	as := func(user string) string { return harness.NewUserIdentity(t, user, server.URL, queues).File }
	must := func(args ...string) {
		t.Helper()
		if _, stderr, code := harness.Command(t, nil, args...); code != 0 {
			t.Fatalf("fairlead %q: exit code %d: %s", args, code, stderr)
		}
	}
	must("setup", "--config", as("owner"))
	server.Flood(500, func(int) string { return "fl.q.q.d._" }, func(int) string { return "job" })
	dir := harness.TempDir(t)
	wantRefusal(t, "fairlead permissions --backup", "backup", "create", dir, "--config", as("restore"))
	must("backup", "create", dir, "--config", as("backup"))
	server.Publisher()("fl.q.q.d._", "later")
	for _, user := range []string{"backup", "partial"} {
		wantRefusal(t, "fairlead permissions --restore", "backup", "restore", dir, "--replace", "--config", as(user))
	}
	server.AwaitStored("FL_Q_q", 501)
	must("backup", "restore", dir, "--replace", "--config", as("restore"))
	server.AwaitStored("FL_Q_q", 500)
}

func TestAQueueInMemoryIsRestoredIntoALimitedAccount(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: q, storage: {type: memory}}]\n"}
	a := harness.StartAgent(t, s)
	a.Submit("kept")
	dir := backupOf(a)
	lost := a.Submit("lost").Seq
	// The bucket's own limit of consumers is above that of this account.
	s.NATS = harness.StartNATSWith(t, "accounts: {A: {jetstream: {max_consumers: 50}, users: [{user: a, password: a}]}}\nno_auth_user: a").URL
	restoreWith(t, s, dir)
	a = harness.StartAgent(t, s)
	harness.Equal(t, "a new job passes the old receipts", a.Submit("new").Seq > lost, true)
	harness.Equal(t, "repeats", len(a.WantRun([]harness.BatchJob{{Data: "kept"}, {Data: "new"}})), 0)
}

// The store is larger than the commands' memory, and both are killed half way.
func TestAnInterruptedBackupOrRestoreCanBeRepeated(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		const jobs, size, mostMemory = 320, 512 << 10, 120 << 20
		s := harness.Settings{NATS: server.URL, YAML: "queues: [{name: a}, {name: q, storage: {compression: none}}]\n"}
		file, dir := harness.WriteConfig(t, s), filepath.Join(harness.TempDir(t), "backup")
		harness.StartAgent(t, s).Stop()
		publish, noise := server.Publisher(), make([]byte, size)
		publish("fl.q.a.d._", "restored before the interruption")
		for range jobs {
			_, _ = rand.Read(noise) // compression must not shrink it
			publish("fl.q.q.d._", string(noise))
		}
		run := func(underWay func() bool, args ...string) {
			t.Helper()
			first := harness.Start(t, args[1], exec.Command(harness.Fairlead, args...))
			harness.Eventually(t, "the command is under way", 4*harness.Timeout, underWay)
			first.Kill()
			p, used := harness.Start(t, args[1], exec.Command(harness.Fairlead, args...)), 0
			for p.Running() {
				used = max(used, peakMemoryOf(p))
				time.Sleep(10 * time.Millisecond)
			}
			if code := p.Wait(harness.Timeout); code != 0 {
				t.Fatalf("%s again: exit code %d: %s", args[1], code, p.Stderr)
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

		server.Kill()
		server = startEmptyServer(server)
		s.NATS = server.URL
		begun, err := server.Connect().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.RESTORE_CREATE.FL_Q_q")
		if err != nil {
			t.Fatal(err)
		}
		run(func() bool {
			_, err := begun.NextMsg(time.Millisecond)
			return err == nil
		}, "backup", "restore", dir, "--config", harness.WriteConfig(t, s))
		server.AwaitStored("FL_Q_a", 1)
		server.AwaitStored("FL_Q_q", jobs)
	})
}

// peakMemoryOf returns the most bytes that a process has had resident, or 0 once it has ended.
func peakMemoryOf(p *harness.Process) (bytes int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	fmt.Sscan(rest, &bytes)
	return bytes << 10
}
