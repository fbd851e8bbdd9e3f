//go:build long

package recovery

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// asAUser takes back what the harness allows, so that a process has the defaults of a user.
const asAUser = "FAIRLEAD_ALLOW_UNSYNCED="

const (
	oneQueue = "queues: [{name: q}]\n"
	refusal  = "confirms writes before they are on disk"
)

func userSettings(url, yaml string) harness.Settings {
	return harness.Settings{NATS: url, YAML: yaml, Env: []string{asAUser}}
}

// runAsUser runs a command to its end, and returns its stderr and its exit code.
func runAsUser(t *testing.T, args ...string) (string, int) {
	t.Helper()
	p := harness.Start(t, args[0], exec.Command(harness.Fairlead, args...), asAUser)
	code := p.Wait(harness.Timeout)
	return p.Stderr.String(), code
}

func wantUnsynced(t *testing.T, wantCode int, args ...string) {
	t.Helper()
	stderr, code := runAsUser(t, args...)
	harness.Equal(t, "the exit code of "+args[0], code, wantCode)
	harness.WantMentions(t, args[0], stderr, refusal, "sync_interval: always", "nats.allow_unsynced: true", "tmpfs")
}

func atRisk(a *harness.Agent) string {
	var s api.AgentStatus
	harness.Eventually(a.T, "the queue is set up", harness.Timeout, func() bool {
		a.Get("/v1/status", &s)
		return len(s.Durability) > 0
	})
	return s.Durability[0].AtRisk
}

func streamNames(s *harness.NATSServer) (names []string) {
	for name := range s.JetStream().StreamNames(s.T.Context()).Name() {
		names = append(names, name)
	}
	return names
}

// startSyncing starts a server whose syncs take time, even if its store is on tmpfs.
func startSyncing(t *testing.T) *harness.NATSServer {
	return harness.StartDiskWithSyncsOf(t, 200*time.Microsecond)
}

func TestAServerThatDoesNotSyncIsRefused(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATS(t)
	i := harness.NewIdentity(t, "url: "+server.URL, oneQueue)
	wantUnsynced(t, 78, "setup", "--config", i.File)
	wantUnsynced(t, 78, "run", "--config", i.File)
	wantUnsynced(t, 1, "validate", "--connect", "--config", i.File)
	harness.Equal(t, "the streams", fmt.Sprint(streamNames(server)), "[KV_fairlead]")

	i.MustSetUp(t) // with the variable
	wantUnsynced(t, 78, "run", "--config", i.File)
	wantUnsynced(t, 78, "run", "--config", i.File, "--no-setup")
	for what, args := range map[string][]string{
		"a backup":    {"backup", "create", filepath.Join(i.Dir, "backup"), "--config", i.File},
		"the setting": {"run", "--config", harness.NewIdentity(t, "allow_unsynced: true, url: "+server.URL, oneQueue).File, "--", "true"},
		"memory":      {"run", "--config", harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: m, storage: {type: memory}}]").File, "--", "true"},
	} {
		if stderr, code := runAsUser(t, args...); code != 0 {
			t.Errorf("%s: exit code %d\n%s", what, code, stderr)
		}
	}
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: oneQueue})
	harness.Equal(t, "the risk", atRisk(a), api.RiskRecentWrites)
	harness.Equal(t, "the warnings", fmt.Sprint(a.Warnings()), "[]")
}

func TestAnAgentMeasuresAgainAtEachReconnect(t *testing.T) {
	harness.Parallel(t)
	server := startSyncing(t)
	program, flags := server.Binary, server.Flags
	harness.NewIdentity(t, "url: "+server.URL, oneQueue).MustSetUp(t)
	server.End()
	s := userSettings(server.URL, oneQueue)
	s.Probes = fmt.Sprint("127.0.0.1:", harness.FreePort(t))
	a := harness.StartAgent(t, s)

	server.Binary, server.Flags = "", nil
	server.Start()
	harness.Eventually(t, "the probe and the status name the cause", harness.Timeout, func() bool {
		status, body, _ := harness.Probe(s.Probes, "/readyz")
		return status == 503 && strings.Contains(body, refusal) && a.HasWarning(refusal)
	})
	if _, err := a.TryPublish("q", "x"); err == nil || err.Code != api.CodeBroker || !strings.Contains(err.Message, refusal) {
		t.Errorf("a publish to the refused server gets %v", err)
	}

	server.Restart(func() { server.Binary, server.Flags = program, flags })
	if risk := atRisk(a); risk != api.RiskUnknown && os.Getenv("NATS_SERVER_BINARY") == "" { // only a patched server proves its syncs
		t.Errorf("the risk is %s", risk)
	}
	harness.Equal(t, "a warning", a.HasWarning(refusal), false)

	server.Restart(func() { server.Binary, server.Flags = "", nil })
	harness.Eventually(t, "an agent that serves warns", harness.Timeout, func() bool { return a.HasWarning(refusal) })
	harness.Equal(t, "the risk", atRisk(a), api.RiskRecentWrites)
	a.Publish("q", "it still serves")
}

func TestAClusterThatDoesNotSyncGetsNoNewQueue(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t)
	const yaml = "queues: [{name: q, storage: {replicas: 3}}]\n"
	i := harness.NewIdentity(t, "url: ["+c.URL+"]", yaml)
	wantUnsynced(t, 78, "setup", "--config", i.File)
	var agents []*harness.Agent
	for range 3 { // they share the temporary stream
		agents = append(agents, harness.Launch(t, userSettings(c.URL, yaml)))
	}
	for _, a := range agents {
		harness.Equal(t, "an agent's exit code", a.Wait(harness.Timeout), 78)
	}
	if stderr, code := runAsUser(t, "validate", "--connect", "--config", i.File); code != 0 {
		t.Errorf("validate, which may create no stream: exit code %d\n%s", code, stderr)
	}
	harness.Equal(t, "the streams", fmt.Sprint(streamNames(c.NATSServer)), "[KV_fairlead]")
}

func TestEveryAgentWarnsOfAClusterThatDoesNotSyncAndServesIt(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t)
	const yaml = "queues: [{name: a, storage: {type: memory}}, {name: q, storage: {replicas: 3}}]\n"
	harness.NewIdentity(t, "url: ["+c.URL+"]", yaml).MustSetUp(t)
	start := func(id string, flags ...string) *harness.Agent {
		s := userSettings(c.URL, yaml)
		s.ID, s.Flags = id, flags
		return harness.StartAgent(t, s)
	}
	wantWarning := func(a *harness.Agent) {
		t.Helper()
		harness.Eventually(t, "the status and the log warn", harness.Timeout, func() bool {
			var s api.AgentStatus
			a.Get("/v1/status", &s)
			return a.HasWarning(refusal) && strings.Contains(a.Stderr.String(), "NATS does not sync its writes") &&
				slices.ContainsFunc(s.Durability, func(d api.Durability) bool { return d.AtRisk == api.RiskRecentWrites })
		})
		a.Publish("q", "it serves")
	}
	leader := start("leader")
	wantWarning(leader)
	other := start("other")
	wantWarning(other)
	other.Stop()
	leader.Stop()
	harness.Equal(t, "a temporary stream is left", strings.Contains(fmt.Sprint(streamNames(c.NATSServer)), "SYNC"), false)
	wantWarning(start("cannot-measure", "--no-setup"))
}

// A file system in user space makes each write as slow as a sync.
func TestSlowWritesProveNoSyncs(t *testing.T) {
	harness.Parallel(t)
	harness.NeedStrace(t)
	server := harness.StartNATS(t)
	server.Restart(func() {
		server.Binary, server.Flags = "strace", []string{"-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=pwrite64", "-e", "inject=pwrite64:delay_enter=200", harness.NATSBinary}
	})
	a := harness.StartAgent(t, userSettings(server.URL, oneQueue))
	harness.Equal(t, "the risk", atRisk(a), api.RiskUnknown)
	harness.Equal(t, "the warnings", fmt.Sprint(a.Warnings()), "[]")
}

func TestReleasedServerProvesItsSyncs(t *testing.T) {
	needReleasedBinary(t)
	harness.Equal(t, "the risk", atRisk(harness.StartAgent(t, userSettings(startSyncing(t).URL, oneQueue))), api.RiskNothing)
}

func TestTheShippedPermissionsAllowTheMeasurement(t *testing.T) {
	harness.Parallel(t)
	const queues, deletion = "queues: [{name: orders}]", "$JS.API.STREAM.DELETE.FL-SYNC-CHECK"
	setup := harness.ReadText(t, "../../deploy/nats/setup.conf")
	server := harness.StartNATSWith(t, fmt.Sprintf(`authorization: {users: [
  {user: owner, password: owner}
  {user: agent, password: agent, %s}
  {user: setup, password: setup, %s}
  {user: older, password: older, %s}
  {user: partial, password: partial, %s}
]}`, harness.ReadText(t, "../../deploy/nats/agent.conf"), setup, regexp.MustCompile(`.*syncs.*\n`).ReplaceAllString(setup, ""),
		strings.Replace(setup, deletion, "unused", 1)), nats.UserInfo("owner", "owner"))
	file := func(user string) string { return harness.NewUserIdentity(t, user, server.URL, queues).File }
	wantUnsynced(t, 78, "setup", "--config", file("setup"))
	for user, missing := range map[string][]string{"older": {"$JS.API.STREAM.CREATE.FL-SYNC-CHECK", "fl.sync.>", deletion}, "partial": {deletion}} {
		stderr, code := runAsUser(t, "setup", "--config", file(user))
		harness.Equal(t, "the exit code of setup as "+user, code, 0)
		harness.WantMentions(t, "setup as "+user, stderr, missing...)
	}
	harness.Equal(t, "a temporary stream is left", strings.Contains(fmt.Sprint(streamNames(server)), "SYNC"), false)
	wantUnsynced(t, 78, "run", "--no-setup", "--config", file("agent"))
}

// traceWrites returns the arguments with which strace records the writes and syncs of a program in a file.
func traceWrites(file string, program ...string) []string {
	return append([]string{"-D", "-f", "-y", "-s", "0", "--seccomp-bpf", "-o", file, "-e", "trace=pwrite64,fsync"}, program...)
}

var tracedCall = regexp.MustCompile(`(pwrite64|fsync)\(\d+<([^>]*\.blk)>(?:, ""\.*, (\d+), (\d+))?`)

// dropUnsynced imitates a power cut: it cuts each file of messages to the size that it had at its last sync.
func dropUnsynced(t *testing.T, trace string) {
	t.Helper()
	harness.Eventually(t, "the trace is complete", harness.Timeout, func() bool { return strings.Contains(harness.ReadText(t, trace), "killed by SIGKILL") })
	written, synced := map[string]int64{}, map[string]int64{}
	for _, call := range tracedCall.FindAllStringSubmatch(harness.ReadText(t, trace), -1) {
		size, _ := strconv.ParseInt(call[3], 10, 64)
		offset, _ := strconv.ParseInt(call[4], 10, 64)
		if written[call[2]] = max(written[call[2]], offset+size); call[1] == "fsync" {
			synced[call[2]] = written[call[2]]
		}
	}
	for file := range written {
		if info, err := os.Stat(file); err == nil && info.Size() > synced[file] {
			harness.Equal(t, "the error of the cut", os.Truncate(file, synced[file]), nil)
		}
	}
}

func TestAPowerCutLosesNoJobWithABareFile(t *testing.T) {
	harness.Parallel(t)
	harness.NeedStrace(t)
	const jobs = 200
	publish := func(a *harness.Agent) {
		a.MustRun("wait")
		for _, payload := range harness.Numbered(jobs, "job") {
			a.Publish("q", payload)
		}
	}
	embedded := func(t *testing.T, setting string) (left int) {
		dir, trace := harness.TempDir(t), filepath.Join(harness.TempDir(t), "trace")
		i := harness.NewIdentity(t, "embedded: {store_dir: "+dir+setting+"}", oneQueue)
		a := harness.NewAgent(t, i.Dir, filepath.Join(i.Dir, "agent.sock"))
		a.Process = harness.Start(t, "agent", exec.Command("strace", traceWrites(trace, harness.Fairlead, "run", "--config", i.File)...))
		a.AwaitSocket()
		publish(a)
		a.Kill()
		dropUnsynced(t, trace)
		a = i.RunWithSetup(t)
		a.Publish("q", "this waits for a leader")
		return int(a.Queue("q").Waiting) - 1
	}
	t.Run("embedded", func(t *testing.T) { harness.Equal(t, "the jobs", embedded(t, ""), jobs) })
	t.Run("the cut takes what was not synced", func(t *testing.T) { harness.Equal(t, "the jobs", embedded(t, ", sync_interval: 1h"), 0) })
	t.Run("external", func(t *testing.T) {
		server := harness.StartNATSWith(t, "jetstream {sync_interval: always}")
		trace, flags := filepath.Join(harness.TempDir(t), "trace"), server.Flags
		server.Restart(func() {
			server.Binary, server.Flags = "strace", append(traceWrites(trace, harness.NATSBinary), flags...)
		})
		publish(harness.StartAgent(t, userSettings(server.URL, oneQueue)))
		server.Kill()
		dropUnsynced(t, trace)
		server.Binary, server.Flags = "", flags
		server.Start()
		harness.Equal(t, "the jobs", server.StoredIn("FL_Q_q"), jobs)
	})
}
