package manifests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
)

// The development file loads without a variable or a secret, and its commands, run without containers, do a job.
func TestComposeForDevelopment(t *testing.T) {
	options, err := cli.NewProjectOptions([]string{filepath.Join(root, "deploy/compose/dev/compose.yaml")})
	if err != nil {
		t.Fatal(err)
	}
	p, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	agent, app := p.Services["agent"], p.Services["app"]
	for _, file := range []string{agent.Build.Dockerfile, "go.mod", "go.sum"} {
		if _, err := os.Stat(filepath.Join(agent.Build.Context, file)); err != nil {
			t.Error(err)
		}
	}
	dir, err := os.MkdirTemp("", "fl") // short enough for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	local := strings.NewReplacer("/run/fairlead", dir, "/etc/fairlead", dir, "/var/lib/fairlead", dir+"/data", `":9465"`, `""`).Replace
	write(t, dir, "fairlead.yaml", local(read(t, "compose/dev/fairlead.yaml")))
	env := []string{"FAIRLEAD_SOCKET=" + dir + "/agent.sock", "TMPDIR=" + dir}
	for name, value := range app.Environment {
		env = append(env, name+"="+local(*value))
	}
	goes(t, env, fairlead, strings.Fields(local(strings.Join(agent.Command, " ")))...)
	must(t, env, fairlead, "wait")
	must(t, env, fairlead, agent.HealthCheck.Test[2:]...)
	if out := must(t, env, fairlead, "status"); !strings.Contains(out, "every write is synced") {
		t.Errorf("a power cut can lose jobs:\n%s", out)
	}
	_, worked := goes(t, env, app.Entrypoint[0], p.Configs["worker"].File)
	must(t, env, fairlead, "publish", "orders", "--priority", "high", "--key", "acme", "an order")
	eventually(t, "the worker works on it", func() bool { return strings.Contains(worked.String(), "working on: an order") })
}
