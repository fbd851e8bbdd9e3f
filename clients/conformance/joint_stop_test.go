package conformance

import (
	"os"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// A supervisor often signals a worker and its embedded agent together. The lease outlasts the test's patience.
func TestAWorkerAndItsAgentStopTogether(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const queue, capsule = onDisk + withCalls + ", ack_wait: 3s", ", lease: 10m"
	runCases(t, []testCase{
		{name: "a joint stop revokes the job", queue: queue, capsule: capsule, run: cutOffByJointStop, pool: true},
		{name: "a stopping worker outlasts a restart", queue: queue, capsule: capsule, run: stoppingAcrossRestart},
	}, func(a *agent) { a.more = "agent: {drain_timeout: 100ms}\n" })
}

func (s *scene) stopAgent() {
	s.Helper()
	if err := s.Signal(syscall.SIGTERM); err != nil {
		s.Fatal(err)
	}
	<-s.Done()
}

// The next agent starts right after the revocation, so a result would reach it, and use up the job's only attempt. The
// worker that is not stopping has been without an agent for just as long.
func cutOffByJointStop(s *scene) {
	const endless = `{"ms":600000}`
	staying := s.worker(1)
	s.put(endless)
	staying.await(1, "start")
	stopping := s.worker(1)
	s.put(endless)
	seq := stopping.await(1, "start")[0].Seq
	stopping.signal(syscall.SIGTERM)
	s.stopAgent()
	stopping.await(1, "revoked")
	s.agent.start()
	stopping.await(1, "stopped")
	if again := s.worker(1).await(1, "start")[0].Seq; again != seq {
		s.Errorf("job %d has started again, want %d", again, seq)
	}
	staying.printed("start")
}

func stoppingAcrossRestart(s *scene) {
	w, gate := s.worker(1), s.dir+"/gate"
	seq := s.putCall("job", `,"gate":"`+gate+`"`)
	w.await(1, "ready")
	w.signal(syscall.SIGTERM)
	s.stopAgent()
	s.agent.start()
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		s.Fatal(err)
	}
	w.await(1, "stopped")
	if job := s.ended(s.T, s.queue, seq); job.State != api.JobDone || job.Attempt != 1 {
		s.Errorf("the job is %+v, want it done in one run", job)
	}
}
