//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// limitedServer is a NATS server whose users have only what "fairlead permissions" prints for one configuration.
type limitedServer struct {
	*harness.NATSServer
	yaml string
}

// startLimitedServer starts such a server, and sets up its streams. The test fails if the server refuses anything.
func startLimitedServer(t *testing.T, yaml string) limitedServer {
	t.Helper()
	users := []string{"{user: owner, password: owner}"}
	for name, flags := range map[string][]string{"agent": nil, "setup": {"--setup"}, "backup": {"--backup"}, "restore": {"--restore"}} {
		users = append(users, fmt.Sprintf("{user: %s, password: %[1]s, %s}", name, harness.PermissionsOf(t, yaml, flags...)))
	}
	s := limitedServer{harness.StartNATSWith(t, "authorization: {users: ["+strings.Join(users, "\n")+"]}", nats.UserInfo("owner", "owner")), yaml}
	t.Cleanup(func() {
		if log := s.Stderr.String(); strings.Contains(log, "Violation") {
			t.Errorf("a permission is missing:\n%s", harness.Tail(log))
		}
	})
	s.as("setup").MustSetUp(t)
	return s
}

func (s limitedServer) as(user string) harness.Identity {
	return harness.NewUserIdentity(s.T, user, s.URL, s.yaml)
}

func (s limitedServer) startAgent() *harness.Agent {
	s.T.Helper()
	a := s.as("agent").Run(s.T)
	harness.Eventually(s.T, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
	return a
}

func TestAPausedKindIsRestoredWithLimitedPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := startLimitedServer(t, "queues: [{name: q}]\ncapsules: [{name: q, queues: [q]}]\n")
	a := s.startAgent()
	a.MustRun("pause", "q", "--kind", "mail", "--reason", "the provider is down")
	a.Publish("q", "held", api.HeaderKind, "mail")
	a.Publish("q", "free", api.HeaderKind, "report")
	dir := filepath.Join(harness.TempDir(t), "backup")
	a.MustRun("backup", "create", dir, "--config", s.as("backup").File)
	a.MustRun("resume", "q", "--kind", "mail")
	a.Stop()

	a.MustRun("backup", "restore", dir, "--replace", "--config", s.as("restore").File)
	a = s.startAgent()
	a.WantJobs("q", "free")
	a.App("q").WantEmpty()
	harness.WantText(t, a.MustRun("queues", "q"), "mail", "the provider is down")
	a.MustRun("resume", "q", "--kind", "mail")
	a.WantJobs("q", "held")
}

func TestWakeSignalsAndStepCostsWorkWithLimitedPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := startLimitedServer(t, "queues: [{name: q, fair_share: {by: cost}, steps: true, limits: {cost_rate: 1000/s}}]\ncapsules: [{name: q, queues: [q]}]\n").startAgent()
	a.Submit("x")
	a.RunNext(backOffForAnHour)
	harness.WantText(t, a.MustRun("wake", "q", "--id", "x"), "woke 1 job")

	d := a.App("q").Hold(1)[0]
	job := "/v1/messages/" + d.Token
	wantPost(a, job+"/steps/read/charge?cost=5", "", http.StatusOK, `{"charged":true}`)
	if answer, text, err := a.Call(a.HTTP, http.MethodPut, job+"/steps/read?cost=3", []byte("1")); err != nil || answer.StatusCode != http.StatusCreated {
		t.Fatalf("the step was not stored: %s %v", text, err)
	}
	harness.Equal(t, "the cost of the steps", a.JobBySeq(d.Seq).StepsCost, 3)

	wantPost(a, job+"/signals/approval/wait?timeout=1h", "", http.StatusOK, "until")
	a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "1h", Pause: api.PauseSignal})
	wantPost(a, "/v1/queues/q/signals/approval?key=acme&id=x", "7", http.StatusCreated)
	d = a.App("q").Hold(1)[0]
	wantPost(a, "/v1/messages/"+d.Token+"/signals/approval/wait?timeout=1h", "", http.StatusOK, `{"value":7}`)
	a.SettleOne(d, api.Settlement{Result: api.Ack})
	a.Stop()
}

func TestStorageIsSharedWithLimitedPermissions(t *testing.T) {
	harness.Slow(t)
	for _, trial := range storageTrials {
		if slices.Contains([]string{"jobs", "large results", "retries"}, trial.name) { // the other trials use the same streams
			continue
		}
		t.Run(trial.name, func(t *testing.T) {
			harness.Parallel(t)
			s := startLimitedServer(t, starterQueue(t, trial.edits...))
			q := &sharedQueue{T: t, agents: []*harness.Agent{s.startAgent()}, settings: []harness.Settings{{ID: "agent"}}}
			q.restart = func(*testing.T, harness.Settings) *harness.Agent { return s.startAgent() }
			trial.run(q)
		})
	}
}
