package dashboard

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAQueuesPageShowsItsLagBehindEvents(t *testing.T) {
	a := startAgentWith(t, "orders-7f9c", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()),
		`queues: [{name: audit, limits: {max_messages: 1}, subscribe: ["orders.>", login]}]`)
	program, _ := binary() // startAgentWith has checked it
	for range 3 {
		if out, err := exec.Command(program, "emit", "orders.created", "x", "--socket", filepath.Join(a.dir, "a.sock")).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	b := open(t, a, "light")
	b.show(a, "/queues/audit")
	b.reads("main", "orders.>, login")
	b.reads("main", "2 events, the oldest from")
	b.clean(a)
}
