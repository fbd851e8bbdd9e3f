package conformance

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestListedWorkers(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "host, pid and slots", run: identified, pool: true},
		{name: "cancelled jobs outlast their lease", capsule: ", lease: 2s", run: listedWhileRunning},
	})
}

// listed returns the agent's entry with the worker's pid.
func (s *scene) listed(w *worker) api.Worker {
	s.Helper()
	list, err := s.admin.Workers(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	i := slices.IndexFunc(list.Workers, func(p api.Worker) bool { return p.PID == w.cmd.Process.Pid })
	if i < 0 {
		s.Fatalf("no worker has the pid %d: %+v", w.cmd.Process.Pid, list)
	}
	return list.Workers[i]
}

func identified(s *scene) {
	s.put(slow)
	w := s.worker(3)
	w.await(1, "start")
	host, _ := os.Hostname()
	if got := s.listed(w); got.Host != host || got.Slots != 3 || got.Running != 1 {
		s.Errorf("%+v, want 1 of 3 slots in use on %s", got, host)
	}
}

// The agent learns that a cancelled handler has ended only if the client settles its job, however late.
func listedWhileRunning(s *scene) {
	s.putFor("acme", `{"ms":600000,"cleanup_ms":3000}`, `{"hang":true}`)
	w := s.worker(2)
	w.await(2, "start")
	if _, err := s.admin.Cancel(s.Context(), s.queue, api.CancelRequest{Key: new("acme")}); err != nil {
		s.Fatal(err)
	}
	await(s.T, "only the stuck job is listed", func() bool {
		jobs := s.listed(w).Jobs
		return len(jobs) == 1 && jobs[0].Revoked == api.RevokedCancelled
	})
}

func TestAForkedPythonWorkerReportsItsOwnPID(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	a := newAgent(t, "", map[string][2]string{"forked": {remembered}})
	a.host(t, exec.Command(pythonWith(t, "os"), "-c", `
import os, signal
from fairlead_client import Worker, run
worker = Worker("forked", lambda message: setattr(message, "output", os.getpid()))
if child := os.fork():
    signal.signal(signal.SIGTERM, lambda *_: os.kill(child, signal.SIGKILL))
    os.wait()
else:
    run(worker)
`), syscall.SIGTERM)
	pid := string(a.result(t, "forked", "").Output)
	if list, err := a.admin.Workers(t.Context()); err != nil || len(list.Workers) != 1 || strconv.Itoa(list.Workers[0].PID) != pid {
		t.Errorf("%+v, %v; want the pid %s", list, err, pid)
	}
}
