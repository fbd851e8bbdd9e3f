package manifests

import (
	"strings"
	"testing"
)

// The permissions in deploy/ are those that the agent prints for the files in deploy/.
func TestPermissionsAreThoseOfTheFiles(t *testing.T) {
	file := write(t, t.TempDir(), "fairlead.yaml", read(t, "compose/fairlead.yaml"))
	for name, flags := range map[string][]string{"agent.conf": nil, "setup.conf": {"--setup"}} {
		want := must(t, []string{"NATS_USER=x"}, fairlead, append([]string{"permissions", "--config", file}, flags...)...)
		if read(t, "nats/"+name) != want {
			t.Errorf("deploy/nats/%s is not what fairlead permissions prints", name)
		}
	}
}

// serverFiles puts what nats-server reads into one folder.
func serverFiles(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	conf := strings.ReplaceAll(read(t, "compose/nats.conf"), "/data", dir+"/data")
	conf = strings.ReplaceAll(conf, "http_port: 8222", "http: 127.0.0.1:-1")
	return write(t, dir, "nats.conf", conf)
}

// nats-server takes its files.
func TestNATSTakesTheConfiguration(t *testing.T) {
	must(t, []string{"AGENT_PASSWORD=a", "SETUP_PASSWORD=s"}, natsServer, "-t", "-c", serverFiles(t))
}
