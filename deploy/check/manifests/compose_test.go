package manifests

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
)

// project loads the Compose file as docker compose does.
func project(t *testing.T) *types.Project {
	t.Helper()
	o, err := cli.NewProjectOptions([]string{filepath.Join(root, "deploy/compose/compose.yaml")},
		cli.WithEnv([]string{"AGENT_PASSWORD=a", "SETUP_PASSWORD=s"}), cli.WithResolvedPaths(true))
	if err != nil {
		t.Fatal(err)
	}
	p, err := o.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestComposeTakesTheFile(t *testing.T) {
	p := project(t)
	agent, app, setup := p.Services["agent"], p.Services["app"], p.Services["setup"]
	if len(p.Services) != 4 || agent.Name == "" || app.Name == "" || setup.Name == "" {
		t.Fatalf("the services are %v", p.ServiceNames())
	}
	for _, s := range []types.ServiceConfig{agent, app} {
		if !slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source == "socket" && v.Target == "/run/fairlead" }) {
			t.Errorf("%s does not have the socket", s.Name)
		}
	}
	for _, s := range []types.ServiceConfig{agent, setup} {
		if !s.ReadOnly || !slices.Equal(s.CapDrop, []string{"ALL"}) || s.User == "" {
			t.Errorf("%s may do more than it needs", s.Name)
		}
		if len(s.Secrets) != 1 || s.Secrets[0].Source != s.Name+"_password" {
			t.Errorf("%s: secrets are %+v", s.Name, s.Secrets)
		}
		valid(t, read(t, "compose/fairlead.yaml"), "NATS_USER="+*s.Environment["NATS_USER"])
	}
	if on := app.DependsOn["agent"].Condition; on != types.ServiceConditionHealthy {
		t.Errorf("the app waits for the agent to be %q", on)
	}
	if on := agent.DependsOn["setup"].Condition; on != types.ServiceConditionCompletedSuccessfully {
		t.Errorf("the agent waits for the setup to be %q", on)
	}
}

// The image has no shell, and no program besides fairlead.
func TestTheSingleServerIsFairleadsAndChecksItself(t *testing.T) {
	s, monitor := project(t).Services["nats"], fmt.Sprint(freePort(t))
	if s.Image != "fairlead" || s.User != "" || !slices.Equal(s.HealthCheck.Test[:2], []string{"CMD", "/usr/local/bin/fairlead"}) {
		t.Fatalf("the image is %s with the user %q, and its check is %v", s.Image, s.User, s.HealthCheck.Test)
	}
	local := strings.NewReplacer("/etc/nats/nats.conf", serverFiles(t), "8222", monitor)
	args := func(list []string) []string { return strings.Split(local.Replace(strings.Join(list, "\n")), "\n") }
	healthy := func() bool {
		return exec.CommandContext(t.Context(), fairlead, args(s.HealthCheck.Test[2:])...).Run() == nil
	}
	server, _ := goes(t, passwords, fairlead, append(args(s.Command), "-a", "127.0.0.1", "-p", "-1", "-m", monitor)...)
	eventually(t, "the server is healthy", healthy)
	_ = server.Process.Kill()
	eventually(t, "the check fails without the server", func() bool { return !healthy() })
}

func TestTheAgentRemembersTheStoreInAVolumeThatLasts(t *testing.T) {
	p := project(t)
	agent := p.Services["agent"]
	i := slices.IndexFunc(agent.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Target == *agent.Environment["STATE_DIRECTORY"] })
	if i < 0 || len(p.Volumes[agent.Volumes[i].Source].DriverOpts) > 0 {
		t.Errorf("the agent's volumes are %v", agent.Volumes)
	}
}

// Without passwords Compose says so, instead of starting a server that anybody may use.
func TestComposeWantsPasswords(t *testing.T) {
	o, err := cli.NewProjectOptions([]string{filepath.Join(root, "deploy/compose/compose.yaml")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.LoadProject(t.Context()); err == nil {
		t.Error("it is loaded without passwords")
	}
}
