package manual

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

const clusterConf = "../../deploy/nats/cluster.conf"

// givenThreeHosts returns what a page's hosts nats1, nats2 and nats3 become. The page edits a copy of the shipped
// cluster.conf. Each host gets that copy, with loopback ports and a folder of its own. The page's command for one host
// starts all three, with the page's variables.
func givenThreeHosts(t *testing.T) (replaced []string) {
	t.Helper()
	harness.ReadText(t, clusterConf) // makes the file an input of Go's test cache
	shipped, err := filepath.Abs(clusterConf)
	if err != nil {
		t.Fatal(err)
	}
	var start []string
	for _, host := range []string{"nats1", "nats2", "nats3"} {
		address := func() string { return fmt.Sprint("127.0.0.1:", harness.FreePort(t)) }
		dir, clients, routes, monitor := harness.TempDir(t), address(), address(), address()
		local := fmt.Sprintf("s|port: 4222|listen: %s|; s|port: 6222|listen: %s|; s|127.0.0.1:8222|%s|; s|/var/lib/nats|%s|", clients, routes, monitor, dir)
		file := filepath.Join(dir, "cluster.conf")
		start = append(start, fmt.Sprintf("sed '%s' cluster.conf >%s", local, file))
		start = append(start, fmt.Sprintf("serve env SERVER_NAME=%s %s -c %s", host, harness.NATSBinary, file))
		replaced = append(replaced, host+":4222", clients, host+":6222", routes, "127.0.0.1:8222", monitor)
	}
	return append(replaced, "deploy/nats/cluster.conf", shipped, "nats-server -c cluster.conf", strings.Join(start, "; "))
}

// The tests of the Compose files keep their users' permissions right.
func TestTheClusterHasTheUsersOfCompose(t *testing.T) {
	_, users, _ := strings.Cut(harness.ReadText(t, "../../deploy/compose/nats.conf"), "authorization: {users: [\n")
	users = strings.TrimSuffix(users, "]}\n")
	if !strings.Contains(users, "user: agent") || !strings.Contains(harness.ReadText(t, clusterConf), users) {
		t.Errorf("%s lacks these users:\n%s", clusterConf, users)
	}
}

// The Compose files have a cluster.conf too. A cluster that got this one in its place would start without its jobs.
func TestTheClusterDoesNotStartWithTheVariablesOfCompose(t *testing.T) {
	check := exec.CommandContext(t.Context(), harness.NATSBinary, "-t", "-c", clusterConf)
	check.Env = []string{"SERVER_NAME=n", "ROUTES=[nats://127.0.0.1:1]", "ROUTE_PASSWORD=r", "AGENT_PASSWORD=a", "SETUP_PASSWORD=s", "BACKUP_PASSWORD=b"}
	if out, err := check.CombinedOutput(); err == nil || !strings.Contains(string(out), "RESTORE_PASSWORD") {
		t.Errorf("the server says %s (%v)", out, err)
	}
}
