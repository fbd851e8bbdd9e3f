package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// startSlowDisk runs a server that syncs after every write, and whose syncs take 7 ms. It answers a burst of publishes only after
// all of their syncs.
func startSlowDisk(t *testing.T, settings ...string) *natsServer {
	t.Helper()
	if out, err := exec.Command("strace", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		unavailable(t, fmt.Sprintf("strace does not work here: %v %s", err, out))
	}
	file := filepath.Join(folder(t), "nats.conf")
	if err := os.WriteFile(file, []byte("jetstream {sync_interval: always\n"+strings.Join(settings, "\n")+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &natsServer{t: t, port: freePort(t), dir: folder(t), binary: "strace", flags: []string{
		"-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync", "-e", "inject=fsync:delay_enter=7000", natsBinary, "-c", file,
	}} // with -D the server is the child, so that it ends with the test
	s.url = fmt.Sprintf("nats://127.0.0.1:%d", s.port)
	s.start()
	return s
}

func TestEveryLineOfABatchIsConfirmedByASlowDisk(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, x := range map[string]struct{ duplicates, lines int }{
		"1500 lines": {0, 1500}, "10000 lines": {0, 10_000}, "behind duplicates, which need no sync": {3000, 1500},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := startTrackedOn(t, startSlowDisk(t), "")
			q.leader.publish("q", "x", api.HeaderID, "same")
			body := strings.Repeat(`{"data":"x","id":"same"}`+"\n", x.duplicates) + strings.Repeat(`{"data":"x"}`+"\n", x.lines)
			outcomes := map[string]int{}
			for _, r := range q.leader.batchText("q", []byte(body)) {
				if r.Error != nil {
					outcomes[string(r.Error.Code)]++
				} else {
					outcomes["confirmed"]++
				}
			}
			equal(t, "the outcomes", fmt.Sprint(outcomes), fmt.Sprint(map[string]int{"confirmed": x.duplicates + x.lines}))
			eventually(t, "each job is stored once", patience, func() bool { return q.leader.queue("q").Waiting == uint64(1+x.lines) })
		})
	}
}
