package manifests

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
)

var clusterServers = []string{"nats", "nats-2", "nats-3"}

func clusterProject(t *testing.T) *types.Project {
	t.Helper()
	dir := filepath.Join(root, "deploy/compose")
	// The route's password is one that NATS would misread as a number without its quotes.
	o, err := cli.NewProjectOptions([]string{dir + "/compose.yaml", dir + "/compose.cluster.yaml"},
		cli.WithEnv([]string{"AGENT_PASSWORD=a", "SETUP_PASSWORD=s", "ROUTE_PASSWORD=12e4"}), cli.WithResolvedPaths(true))
	if err != nil {
		t.Fatal(err)
	}
	p, err := o.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestEachServerOfTheClusterHasItsOwnVolume(t *testing.T) {
	p := clusterProject(t)
	for _, name := range clusterServers {
		var mounts []string
		for _, v := range p.Services[name].Volumes {
			mounts = append(mounts, filepath.Base(v.Source)+":"+v.Target)
		}
		slices.Sort(mounts)
		want := []string{"cluster.conf:/etc/nats/cluster.conf", name + ":/data", "nats.conf:/etc/nats/nats.conf"}
		if slices.Sort(want); !slices.Equal(mounts, want) {
			t.Errorf("%s mounts %q, want %q", name, mounts, want)
		}
		if on := p.Services["setup"].DependsOn[name].Condition; on != types.ServiceConditionHealthy {
			t.Errorf("the setup waits for %s to be %q", name, on)
		}
	}
}

func TestTheClusterRunsTheStockImage(t *testing.T) {
	p := clusterProject(t)
	for _, name := range clusterServers {
		s := p.Services[name]
		got := fmt.Sprint(s.Image, " ", s.Command, s.CapAdd, s.HealthCheck.Test, s.HealthCheck.Interval)
		if want := "nats:2.15-alpine [-c /etc/nats/cluster.conf] [DAC_OVERRIDE] [CMD wget -q -O /dev/null http://127.0.0.1:8222/healthz] 2s"; got != want {
			t.Errorf("%s has %s, want %s", name, got, want)
		}
	}
}

// The servers, the setup and the agent run on loopback, with the variables that Compose would give them.
func TestTheClusterKeepsAJobWithoutItsFirstServer(t *testing.T) {
	p, addresses := clusterProject(t), []string{}
	for _, name := range clusterServers {
		addresses = append(addresses, name+":4222", fmt.Sprintf("127.0.0.1:%d", freePort(t)), name+":6222", fmt.Sprintf("127.0.0.1:%d", freePort(t)))
	}
	local := strings.NewReplacer(addresses...)
	variables := func(service string) (env []string) {
		for name, value := range p.Services[service].Environment {
			env = append(env, name+"="+local.Replace(*value))
		}
		return env
	}
	var servers []*exec.Cmd
	for _, name := range clusterServers {
		conf := strings.Replace(read(t, "compose/cluster.conf"), "port: 6222", "listen: "+local.Replace(name+":6222"), 1)
		_, port, _ := strings.Cut(local.Replace(name+":4222"), ":")
		server, _ := goes(t, variables(name), natsServer, "-c", write(t, filepath.Dir(serverFiles(t)), "cluster.conf", conf), "-a", "127.0.0.1", "-p", port)
		servers = append(servers, server)
	}
	text, _, _ := strings.Cut(read(t, "compose/fairlead.yaml"), "listen:")
	_, queues, _ := strings.Cut(read(t, "compose/fairlead.yaml"), "\ndefaults:")
	file := write(t, t.TempDir(), "fairlead.yaml", strings.Replace(text, "/run/secrets/nats_password", "env:PASSWORD", 1)+"defaults:"+queues)
	setup, agent := append(variables("setup"), "PASSWORD=s"), append(variables("agent"), "PASSWORD=a")
	eventually(t, "the setup succeeds", func() bool { // NATS drops requests until it has a leader, for which Compose waits
		cmd := exec.CommandContext(t.Context(), fairlead, "setup", "--config", file, "--timeout", "5s")
		cmd.Env = append(os.Environ(), setup...)
		return cmd.Run() == nil
	})
	if said := must(t, setup, fairlead, "validate", "--connect", "--config", file); strings.Contains(said, "may not") {
		t.Errorf("the setup identity lacks rights:\n%s", said)
	}
	withAgent := []string{"run", "--config", file, "--no-setup", "--ready-timeout", "2m", "--", fairlead}
	must(t, agent, fairlead, append(withAgent, "publish", "orders", "--tenant", "acme", "an order")...)
	_ = servers[0].Process.Kill()
	if said := must(t, agent, fairlead, append(withAgent, "pull", "orders", "--wait", "1m", "--ack")...); !strings.Contains(said, "an order") {
		t.Errorf("the job is gone:\n%s", said)
	}
}
