package manifests

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// passwords are the variables that compose/nats.conf needs.
var passwords = []string{"AGENT_PASSWORD=a", "SETUP_PASSWORD=s", "BACKUP_PASSWORD=b"}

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
	must(t, passwords, natsServer, "-t", "-c", serverFiles(t))
}

// The server itself says whether it has understood the settings.
func TestSingleServersSyncEveryWriteAndHaveAFixedCapacity(t *testing.T) {
	for _, file := range []string{"compose/nats.conf", "systemd/nats.conf"} {
		t.Run(file, func(t *testing.T) {
			dir, monitor := t.TempDir(), fmt.Sprint(freePort(t))
			local := strings.NewReplacer("/data", dir, "/var/lib/nats", dir, "http_port: 8222", "")
			write(t, dir, "accounts.conf", "")
			goes(t, passwords, natsServer,
				"-c", write(t, dir, "nats.conf", local.Replace(read(t, file))), "-a", "127.0.0.1", "-p", "-1", "-m", monitor)
			var state struct{ Config map[string]any }
			eventually(t, "the server reports sync_always", func() bool {
				answer, err := http.Get("http://127.0.0.1:" + monitor + "/jsz")
				if err != nil {
					return false
				}
				defer answer.Body.Close()
				return json.NewDecoder(answer.Body).Decode(&state) == nil && state.Config["sync_always"] == true
			})
			if capacity := state.Config["max_storage"]; capacity != float64(20<<30) {
				t.Errorf("the capacity is %v bytes, want 20 GiB whatever the disk has free", capacity)
			}
		})
	}
}
