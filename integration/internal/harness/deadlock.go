package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// DeadlockServer deadlocks a stream in the embedded server of a, which listens on the given address. It follows
// internal/broker/testdata/purge_deadlock.go, and leaves the disk in working order. It needs prlimit.
func DeadlockServer(t *testing.T, a *Agent, address string) {
	t.Helper()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	nc, err := nats.Connect(address)
	check(nil, err)
	defer nc.Close()
	js, err := nc.JetStream(nats.MaxWait(Timeout))
	check(nil, err)
	check(js.AddStream(&nats.StreamConfig{Name: "S"}))
	for range 400 { // the block must be the agent's largest file, and too small for the purge to rewrite it
		check(js.Publish("S", make([]byte, 4000)))
	}
	path := filepath.Join(a.Dir, "jetstream/jetstream/$G/streams/S/msgs/1.blk")
	block, err := os.Stat(path)
	check(nil, err)
	pid, limit := strconv.Itoa(a.Cmd.Process.Pid), block.Size()+100
	check(exec.Command("prlimit", fmt.Sprintf("--fsize=%d:", limit), "--pid", pid).Output())
	LogFault(t, "deadlock", "agent")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := nc.RequestWithContext(ctx, "$JS.API.STREAM.PURGE.S", []byte(`{"seq":201}`)); err == nil {
		t.Fatal("this version of NATS answers the purge, so the test needs another way to deadlock it")
	}
	Eventually(t, "the purge has written some tombstones", Timeout, func() bool {
		now, err := os.Stat(path)
		return err == nil && now.Size() > block.Size()
	})
	check(exec.Command("prlimit", "--fsize=unlimited:", "--pid", pid).Output())
}
