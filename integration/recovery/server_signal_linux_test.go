//go:build long

package recovery

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The script runs in a PID namespace of its own, so that --signal can find no other process of the machine.
const signalScript = `set -e
test $$ = 1
fairlead=$0
soon() { for i in $(seq 600); do "$@" && return; sleep 0.1; done; echo "never: $*"; exit 1; }
"$fairlead" run --config "$1" 2>agent.log &
agent=$!
soon grep -q ready agent.log
"$fairlead" nats-server --signal stop || echo "without a server: $?"
"$fairlead" nats-server --signal stop=$agent || echo "with the agent's pid: $?"

echo 'listen: 127.0.0.1:-1' >nats.conf
"$fairlead" nats-server -c nats.conf 2>server.log &
server=$!
soon grep -q 'Server is ready' server.log
"$fairlead" nats-server --signal reload
soon grep -q 'Reloaded server configuration' server.log
"$fairlead" nats-server -sl 'term=*'
wait $server
kill $agent
wait $agent
cat agent.log
`

func TestASignalFindsTheBuiltInServerAndNoAgent(t *testing.T) {
	harness.Parallel(t)
	namespace := []string{"--user", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if out, err := exec.Command("unshare", append(namespace, "true")...).CombinedOutput(); err != nil && os.Getenv("CI") == "" {
		t.Skipf("there are no PID namespaces here: %v %s", err, out)
	}
	i := harness.NewIdentity(t, "embedded: {store_dir: "+harness.TempDir(t)+"}", "queues: [{name: q}]")
	script := exec.CommandContext(t.Context(), "unshare", append(namespace, "sh", "-c", signalScript, harness.Fairlead, i.File)...)
	script.Dir = i.Dir
	out, err := script.CombinedOutput()
	if err != nil || strings.Contains(string(out), "reload") {
		t.Fatalf("%v\n%s", err, out)
	}
	harness.WantMentions(t, "the output", string(out), "without a server: 1", "with the agent's pid: 1")
}
