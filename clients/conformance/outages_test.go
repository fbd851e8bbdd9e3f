package conformance

// A payload with "call" has the handler call the agent, through a client object other than the worker's:
//
//	"before":50    first make the call so many times, and then print {"event":"ready","seq":17}; the event comes with 0 too
//	"gate":PATH    then wait until this file exists, and print {"event":"calling","seq":17}
//	"times":50     then make the call so many times; the default is 1
//	"socket":PATH  make the calls on this socket
//
// An error of a call fails the job. The calls are about the job's own queue. Each new job has the payload {"quiet":true}.
//
//	publish    publish a job of the kind "publish", delayed by an hour, without an id
//	named      the same with the kind and the id "named"
//	batch      publish a batch of two jobs of the kind "batch", delayed by an hour, without ids; the error of a line fails the job
//	emit       emit the event "followed"
//	signal     send the signal "go" to the running job, by its seq
//	job        look up the running job, by its seq
//	jobs       list the queue's jobs of the kind "ended"
//	wait       wait for the job with the id "ended"
//	cancel     cancel the job with the id "unwanted"
//	schedule   set the schedule "leap", with the cron expression "0 0 29 2 *"

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const withCalls = withSteps + oneAttempt + ", app_cancel: true, subscribe: [followed], limits: {max_schedules_per_key: 1}"

// Inside a handler, a call that found no agent waits for the next one.
func TestAHandlersCallsOutlastTheAgent(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "calls wait for the next agent", queue: onDisk + withCalls, run: callsAcrossRestart},
		{name: "a stopping worker gives up on the agent", queue: onDisk + withCalls, run: stopWithoutAgent, pool: true},
		{name: "only safe calls are repeated", queue: withCalls, run: repeatedCalls, pool: true},
	}, func(a *agent) { a.more = "agent: {drain_timeout: 100ms}\n" })
}

// putCall stores a job that makes a call, and returns its seq. more has further fields of its payload.
func (s *scene) putCall(call, more string) uint64 {
	s.Helper()
	published, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: fmt.Appendf(nil, `{"call":%q%s}`, call, more)})
	if err != nil {
		s.Fatal(err)
	}
	return published.Seq
}

// expectKinds checks how many jobs the queue has of each kind.
func (s *scene) expectKinds(want map[string]int) {
	s.Helper()
	for kind, n := range want {
		got := 0
		await(s.T, fmt.Sprint(n, " jobs of the kind ", kind), func() bool {
			got = len(s.jobs(api.JobQuery{Kind: kind, Max: 1000}))
			return got >= n
		})
		if got != n {
			s.Errorf("%d jobs of the kind %s, want %d", got, kind, n)
		}
	}
}

func callsAcrossRestart(s *scene) {
	calls := []string{"named", "batch", "emit", "signal", "job", "jobs", "wait", "cancel", "schedule"}
	w := s.worker(len(calls) + 1)
	for _, m := range []client.Message{{ID: "ended", Kind: "ended"}, {ID: "unwanted", Delay: time.Hour}} {
		m.Data = []byte(`{"quiet":true}`)
		if _, err := s.app.Publish(s.Context(), s.queue, m); err != nil {
			s.Fatal(err)
		}
	}
	gate := s.dir + "/gate"
	seqs := map[string]uint64{"publish": s.putCall("publish", fmt.Sprintf(`,"gate":%q,"before":50,"times":50`, gate))}
	for _, call := range calls {
		seqs[call] = s.putCall(call, fmt.Sprintf(`,"gate":%q`, gate))
	}
	w.await(len(seqs), "ready")
	if err := s.Signal(syscall.SIGTERM); err != nil {
		s.Fatal(err)
	}
	<-s.Done()
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		s.Fatal(err)
	}
	w.await(len(seqs), "calling")
	s.agent.start()
	for call, seq := range seqs {
		if job := s.ended(s.T, s.queue, seq); job.State != api.JobDone {
			s.Fatalf("the job that calls %s: %+v", call, job)
		}
	}
	if n := len(w.all("start")); n != len(seqs) {
		s.Errorf("%d jobs were started %d times", len(seqs), n)
	}
	s.expectKinds(map[string]int{"publish": 100, "named": 1, "batch": 2, "followed": 1})
	if job, err := s.app.Job(s.Context(), s.queue, client.JobRef{ID: "unwanted"}); err != nil || job.State != api.JobCancelled {
		s.Errorf("the job to cancel: %+v, %v", job, err)
	}
}

// A call that waited for the job's whole lease would outlast this test's patience, and a supervisor's.
func stopWithoutAgent(s *scene) {
	w, gate := s.worker(1), s.dir+"/gate"
	s.putCall("publish", fmt.Sprintf(`,"gate":%q`, gate))
	w.await(1, "ready")
	if err := s.Signal(syscall.SIGTERM); err != nil {
		s.Fatal(err)
	}
	<-s.Done()
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		s.Fatal(err)
	}
	w.await(1, "calling")
	w.signal(syscall.SIGTERM)
	await(s.T, "the program ends after SIGTERM", func() bool { return !w.runs() })
}

// A mishap replaces the agent's answer to a handler's call. forward has the agent carry the call out.
type mishap func(w http.ResponseWriter, forward func())

func refuseCall(w http.ResponseWriter, _ func()) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusServiceUnavailable)
	_, _ = io.WriteString(w, `{"error":{"code":"overloaded","message":"the agent is stopping; try again"}}`)
}

func loseAnswer(_ http.ResponseWriter, forward func()) {
	forward()
	panic(http.ErrAbortHandler)
}

func repeatedCalls(s *scene) {
	var next atomic.Pointer[mishap]
	var refusals atomic.Int64
	socket := s.startProxyAround(func(w http.ResponseWriter, r *http.Request, proxy http.Handler) {
		if !strings.HasPrefix(r.URL.Path, "/v1/queues/") && path.Base(r.URL.Path) != "followed" {
			proxy.ServeHTTP(w, r) // the worker's own request
			return
		}
		if m := next.Swap(nil); m != nil {
			(*m)(w, func() { proxy.ServeHTTP(discardedAnswer{}, r) })
		} else {
			proxy.ServeHTTP(w, r)
		}
	})
	w := s.program.start(s.T, socket, s.queue, 1)
	expect := func(m mishap, what, call string, want api.JobState) {
		s.Helper()
		next.Store(&m)
		if job := s.ended(s.T, s.queue, s.putCall(call, "")); job.State != want || next.Load() != nil {
			s.Errorf("after %s, the job that calls %s is %+v; want it %s", what, call, job, want)
		}
	}
	for _, call := range []string{"publish", "batch", "emit", "job"} {
		expect(refuseCall, "a refusal", call, api.JobDone)
	}
	for call, want := range map[string]api.JobState{
		"publish": api.JobDead, "batch": api.JobDead, "emit": api.JobDead, "named": api.JobDone, "signal": api.JobDone, "job": api.JobDone,
	} {
		expect(loseAnswer, "a lost answer", call, want)
	}
	s.expectKinds(map[string]int{"publish": 2, "batch": 4, "followed": 2, "named": 1})

	// A wrong address is no restart: the worker's own agent answers.
	if job := s.ended(s.T, s.queue, s.putCall("publish", fmt.Sprintf(`,"socket":%q`, s.dir+"/absent.sock"))); job.State != api.JobDead {
		s.Errorf("the job that calls an absent agent is %+v", job)
	}

	// The wait ends with the job, which frees the worker's only slot.
	var always mishap
	always = func(w http.ResponseWriter, forward func()) {
		next.Store(&always)
		refusals.Add(1)
		refuseCall(w, forward)
	}
	next.Store(&always)
	seq := s.putCall("publish", "")
	await(s.T, "the call is repeated", func() bool { return refusals.Load() > 1 })
	if _, err := s.admin.Cancel(s.Context(), s.queue, api.CancelRequest{Seq: seq}); err != nil {
		s.Fatal(err)
	}
	if job := s.result(s.T, s.queue, quick); job.State != api.JobDone {
		s.Errorf("the job after a cancelled one is %+v", job)
	}
	w.stop()
}

// discardedAnswer is a response that nobody gets.
type discardedAnswer struct{}

func (discardedAnswer) Header() http.Header         { return http.Header{} }
func (discardedAnswer) Write(p []byte) (int, error) { return len(p), nil }
func (discardedAnswer) WriteHeader(int)             {}
