//go:build long

package recovery

import (
	"crypto/rand"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Two restores are killed when NATS has begun to receive the second queue. The second starts after NATS has given the first up, and the
// third starts at once.
func TestAnInterruptedRestoreOntoAClusterCanBeRepeated(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const jobs, size = 80, 512 << 10
	server, dir := harness.StartNATS(t), harness.TempDir(t)
	s := harness.Settings{NATS: server.URL, YAML: "queues: [{name: a}, {name: q, storage: {compression: none}}]\n"}
	harness.StartAgent(t, s).Stop()
	publish, noise := server.Publisher(), make([]byte, size)
	publish("fl.q.a.d._", "restored before the interruption")
	for range jobs {
		_, _ = rand.Read(noise) // compression must not shrink it
		publish("fl.q.q.d._", string(noise))
	}
	if _, stderr, code := harness.Command(t, nil, "backup", "create", dir, "--config", harness.WriteConfig(t, s)); code != 0 {
		t.Fatalf("backup: exit code %d: %s", code, stderr)
	}
	server.Kill()

	for name, binary := range map[string]string{"oldest": harness.OldestNATS(t), "newest": harness.NATSBinary} {
		t.Run(name, func(t *testing.T) {
			c := harness.StartClusterOf(t, binary)
			s := harness.Settings{NATS: c.URL, YAML: "queues: [{name: a, storage: {replicas: 3}}, {name: q, storage: {compression: none, replicas: 3}}]\n"}
			begun, err := c.Connect().SubscribeSync("$JS.EVENT.ADVISORY.STREAM.RESTORE_CREATE.FL_Q_q")
			if err != nil {
				t.Fatal(err)
			}
			interrupt := func() {
				p := harness.Start(t, "restore", exec.Command(harness.Fairlead, "backup", "restore", dir, "--config", harness.WriteConfig(t, s)))
				harness.Eventually(t, "NATS begins to restore the second queue", 4*harness.Timeout, func() bool {
					_, err := begun.NextMsg(10 * time.Millisecond)
					if err != nil && !p.Running() {
						t.Fatal("the restore has ended early")
					}
					return err == nil
				})
				p.Kill()
			}
			interrupt()
			harness.Eventually(t, "NATS gives the restore up", harness.Timeout, func() bool {
				return slices.ContainsFunc(c.Nodes, func(n *harness.Node) bool { return strings.Contains(n.Stderr.String(), "Stream restore failed") })
			})
			interrupt()
			restoreWith(t, s, dir)
			c.Leader("FL_Q_q").Kill() // the other replicas must be complete
			c.AwaitStored("FL_Q_a", 1)
			c.AwaitStored("FL_Q_q", jobs)
		})
	}
}
