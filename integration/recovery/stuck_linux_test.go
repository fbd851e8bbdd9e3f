//go:build long

package recovery

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// deadlockServer deadlocks a stream in the embedded server of a, which listens on the given address. It follows
// agent/broker/testdata/purge_deadlock.go, and leaves the disk in working order.
func deadlockServer(t *testing.T, a *harness.Agent, address string) {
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
	js, err := nc.JetStream(nats.MaxWait(harness.Timeout))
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
	harness.LogFault(t, "deadlock", "agent")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := nc.RequestWithContext(ctx, "$JS.API.STREAM.PURGE.S", []byte(`{"seq":201}`)); err == nil {
		t.Fatal("this version of NATS answers the purge, so the test needs another way to deadlock it")
	}
	harness.Eventually(t, "the purge has written some tombstones", harness.Timeout, func() bool {
		now, err := os.Stat(path)
		return err == nil && now.Size() > block.Size()
	})
	check(exec.Command("prlimit", "--fsize=unlimited:", "--pid", pid).Output())
}

func TestAnAgentWhoseServerIsStuckExits(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	needPrlimit(t)
	const unavailable = 69
	for name, row := range map[string]struct {
		signal syscall.Signal
		code   int
	}{"by itself": {0, unavailable}, "after SIGTERM": {syscall.SIGTERM, 0}} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			address := fmt.Sprint("127.0.0.1:", harness.FreePort(t))
			settings := harness.Settings{ID: "a", Dir: harness.TempDir(t), Embedded: "listen: " + address, YAML: "queues: [{name: q}, {name: once, retry: {max_attempts: 1}, ack_wait: 5s}]"}
			a, jobs := harness.StartAgent(t, settings), harness.BatchJobs(100, "job", harness.BatchJob{})
			a.Batch("q", jobs...)
			a.Batch("once", jobs[:2]...)
			worker, _ := a.SessionApp("once")
			running := worker.Hold(2)
			deadlockServer(t, a, address)
			if row.signal != 0 {
				a.Signal(row.signal)
			}
			harness.Equal(t, "the exit code", a.Wait(2*time.Minute), row.code)
			harness.WantText(t, a.Stderr.String(), "the embedded NATS server is stuck", "compactLocked")
			a = harness.StartAgent(t, settings)
			harness.Equal(t, "the ack of a job that goes on", a.SettleOne(running[0], api.Settlement{Result: api.Ack}), api.StatusOK)
			wantRecovery(a, jobs)
			harness.Equal(t, "the job that was cut off", a.App("once").Hold(1)[0].Seq, running[1].Seq)
		})
	}
}
