//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const queueWithSteps = "queues: [{name: jobs, fair_share: true, steps: true}]\n"

// An operator sets up a queue with steps, backs it up and restores it. Each NATS user has only the permissions that
// "fairlead permissions" prints, or those that Compose ships.
func TestStepsAreSetUpAndRestoredWithLimitedPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	user := func(name string, flags ...string) string {
		return fmt.Sprintf("{user: %s, password: %[1]s, %s}\n", name, harness.PermissionsOf(t, queueWithSteps, flags...))
	}
	_, compose, _ := strings.Cut(harness.ReadText(t, "../../deploy/compose/nats.conf"), "authorization: {users: [")
	for name, users := range map[string]string{
		"printed": user("agent") + user("setup", "--setup") + user("backup", "--backup") + "]}",
		"compose": strings.NewReplacer("$AGENT_PASSWORD", "agent", "$SETUP_PASSWORD", "setup", "$BACKUP_PASSWORD", "backup").Replace(compose),
	} {
		users = "authorization: {users: [{user: owner, password: owner}\n" + user("restore", "--restore") + users
		t.Run(name, func(t *testing.T) {
			setUpAndRestoreSteps(t, harness.StartNATSWith(t, users, nats.UserInfo("owner", "owner")))
		})
	}
}

func setUpAndRestoreSteps(t *testing.T, server *harness.NATSServer) {
	as := func(user string) harness.Identity {
		return harness.NewUserIdentity(t, user, server.URL, queueWithSteps)
	}
	run := func(user string, args ...string) string {
		t.Helper()
		stdout, stderr, code := harness.Command(t, nil, append(args, "--config", as(user).File)...)
		if code != 0 {
			t.Fatalf("fairlead %q: exit code %d\n%s", args, code, stderr)
		}
		return stdout + stderr
	}
	putStep := func(a *harness.Agent, d api.Delivery, value string) string {
		t.Helper()
		answer, text, err := a.Call(a.HTTP, http.MethodPut, "/v1/messages/"+d.Token+"/steps/plan", []byte(value))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(answer.StatusCode, " ", strings.TrimSpace(string(text)))
	}
	stop := func(a *harness.Agent) {
		t.Helper()
		a.Stop()
		if log := a.Stderr.String(); strings.Contains(strings.ToLower(log), "permissions violation") {
			t.Errorf("a permission is missing:\n%s", harness.Tail(log))
		}
	}

	harness.NewUserIdentity(t, "setup", server.URL, strings.Replace(queueWithSteps, ", steps: true", "", 1)).MustSetUp(t)
	if stdout, stderr, _ := harness.Command(t, nil, "validate", "--connect", "--config", as("agent").File); !strings.Contains(stdout+stderr, "FL_STEPS_jobs") {
		t.Errorf("validate --connect does not name the missing stream:\n%s%s", stdout, stderr)
	}
	run("setup", "setup")
	if out := run("agent", "validate", "--connect"); strings.Contains(out, "FL_STEPS_jobs") {
		t.Errorf("validate --connect complains after setup:\n%s", out)
	}

	a := as("agent").Run(t)
	a.Publish("jobs", "x", api.HeaderKey, "acme")
	d := a.App("queues:jobs").Hold(1)[0]
	harness.Equal(t, "the first step", putStep(a, d, `"first"`), `201 "first"`)
	a.SettleOne(d, api.Settlement{Result: api.Reject})
	harness.AdminQueueCall[api.DeadRetried](a, 200, http.MethodPost, "/dead/retry", `{"all":true}`)
	dir := filepath.Join(harness.TempDir(t), "backup")
	run("backup", "backup", "create", dir)
	harness.Equal(t, "erased steps", harness.AdminQueueCall[api.Erased](a, 200, http.MethodPost, "/keys/acme/erase", "").Steps, 1)
	stop(a)

	run("restore", "backup", "restore", dir, "--replace")
	a = as("agent").Run(t)
	d = a.App("queues:jobs").Hold(1)[0]
	harness.Equal(t, "the step after the restore", putStep(a, d, `"second"`), `200 "first"`)
	a.SettleOne(d, api.Settlement{Result: api.Ack})
	harness.Eventually(t, "the steps are deleted", harness.Timeout, func() bool { return len(server.Subjects("FL_STEPS_jobs")) == 0 })
	stop(a)
}
