package conformance

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// A stopping worker waits only briefly for a job that is no longer its own.
func TestStoppingBesideStuckHandlers(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "a lost job, then SIGTERM", run: stoppedAfterLoss, pool: true},
		{name: "SIGTERM, then a cancel", run: cancelledWhileStopping, pool: true},
		{name: "a cancel, then SIGTERM", run: stoppedAfterCancel, pool: true},
	})
}

// stuckLines match the line at which each program hangs. Node cannot tell where a promise waits, and Python's process
// pool does not say.
var stuckLines = map[string]*regexp.Regexp{
	"go":           regexp.MustCompile(`goworker_test\.go:\d+`),
	"python":       regexp.MustCompile(`time\.sleep\(60\)`),
	"python-async": regexp.MustCompile(`await asyncio\.sleep\(60\)`),
	"ruby":         regexp.MustCompile(`conformance/worker\.rb:\d+:in .(Kernel#)?sleep`),
}

// wantAbandoned checks that a worker which has exited names its first job, and the line at which that is stuck.
func (s *scene) wantAbandoned(w *worker) {
	s.Helper()
	if s.name == pool.name { // it kills a cancelled job's process instead
		return
	}
	log, seq := w.errs.String(), fmt.Sprint(w.all("start")[0].Seq)
	if !regexp.MustCompile(seq + `.*abandoned|abandoned.*` + seq).MatchString(log) {
		s.Errorf("the worker does not say that it has abandoned job %s", seq)
	}
	if line := stuckLines[s.name]; line != nil && !line.MatchString(log) {
		s.Errorf("the worker does not say where the handler is stuck, as in %s", line)
	}
}

// The only slot is stuck, but that is no error in a worker that was told to stop.
func stoppedAfterCancel(s *scene) {
	s.putFor("acme", hung)
	w := s.worker(1)
	w.await(1, "start")
	s.cancelAll("acme")
	w.stop()
	s.wantAbandoned(w)
	s.finished()
}

// The worker still waits for its own job, which outlasts the grace of the other.
func cancelledWhileStopping(s *scene) {
	s.putFor("acme", hung)
	w := s.worker(2)
	w.await(1, "start")
	s.put(`{"ms":6000}`)
	w.await(2, "start")
	w.signal(syscall.SIGTERM)
	s.cancelAll("acme")
	w.await(1, "stopped")
	w.printed("start start end stopped")
	s.wantAbandoned(w)
	s.finished()
}

// The next agent knows nothing of the job, because its queue is in memory.
func stoppedAfterLoss(s *scene) {
	s.put(hung)
	w := s.worker(2)
	w.await(1, "start")
	s.Kill()
	s.agent.start()
	w.stop()
	s.wantAbandoned(w)
	if strings.Contains(w.errs.String(), "time limit") {
		s.Error("the worker blames a time limit that the job does not have")
	}
}
