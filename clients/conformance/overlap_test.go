package conformance

import (
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// The real agent swaps its responses too rarely for a test, so these cases run against a script.
func TestOverlappingPulls(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name        string
		concurrency int
		run         func(*script)
	}{
		{"swapped responses", 3, swappedResponses},
		{"a failed pull among others", 3, failedPull},
		{"a carried result fails", 3, failedCarriedResult},
		{"no invitation to overlap", 3, noInvitation},
		{"an invitation of a lost session", 3, invitationOfLostSession},
		{"few pulls, and no prefetch", 40, boundedPulls},
		{"a revocation before a later pull", 3, revocationBeforeLaterPull},
		{"a stop with several pulls", 3, stopWithSeveralPulls},
	}
	for _, c := range longtest.Size(cases[:1], cases) {
		for _, p := range programs {
			t.Run(c.name+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				p.check(t)
				results.note(t, c.name, p)
				c.run(newScript(t, p, c.concurrency))
			})
		}
	}
}

// fill gives the worker the jobs 1 to 3. It then ends job 1, and returns the pull for that handler.
func (s *script) fill(invites bool) *heldPull {
	s.Helper()
	s.nextPull(1, 3).answer <- pullAnswer{jobs: []int{1, 2, 3}, invites: invites}
	s.started(3)
	s.end(1)
	return s.nextPull(2, 1)
}

// overlap returns the open pulls for the handlers of jobs 1 and 2. Job 3 still runs.
func (s *script) overlap() (second, third *heldPull) {
	s.Helper()
	second = s.fill(true)
	s.end(2)
	return second, s.nextPull(3, 1)
}

func swappedResponses(s *script) {
	second, third := s.overlap()
	third.answer <- pullAnswer{jobs: []int{5}, invites: true}
	s.end(3) // that takes long enough for a wrong worker to start job 5
	s.nextPull(4, 1)
	expect.Equal(s.T, "the started jobs before the second response", s.started(3), "1 2 3")
	second.answer <- pullAnswer{jobs: []int{4}, invites: true}
	expect.Equal(s.T, "the started jobs after it", s.started(5), "1 2 3 4 5")
}

func failedPull(s *script) {
	second, third := s.overlap()
	third.answer <- pullAnswer{jobs: []int{4}, invites: true}
	second.answer <- pullAnswer{breaks: true}
	expect.Equal(s.T, "the started jobs", s.started(4), "1 2 3 4")
	s.awaitRepeatedAck(1)
}

func failedCarriedResult(s *script) {
	s.fill(true).answer <- pullAnswer{jobs: []int{4}, unavailable: []int{1}, invites: true}
	expect.Equal(s.T, "the started jobs", s.started(4), "1 2 3 4")
	s.awaitRepeatedAck(1)
}

// awaitRepeatedAck waits until the worker repeats an ack that a pull has carried. On a busy machine, Node may have sent it alone.
func (s *script) awaitRepeatedAck(job int) {
	s.Helper()
	s.awaitResults(job, 1)
	if len(s.settlements(func(r received) bool { return r.carried && r.Token == strconv.Itoa(job) })) > 0 {
		expect.Equal(s.T, "the repeated result", s.awaitResults(job, 2).Result, api.Ack)
	}
}

// endWithoutPulls ends jobs 2 and 3. Their results must go alone, and the worker must send no further pull.
func (s *script) endWithoutPulls() {
	s.Helper()
	for _, job := range []int{2, 3} {
		s.end(job)
		expect.Equal(s.T, "a pull has carried the result", s.awaitResults(job, 1).carried, false)
	}
	expect.Equal(s.T, "further pulls", len(s.pulls), 0)
}

func noInvitation(s *script) {
	s.fill(false)
	s.endWithoutPulls()
}

func invitationOfLostSession(s *script) {
	s.fill(true)
	close(receive(s, "a session", s.sessions))
	await(s.T, "the new session extends the running jobs", func() bool {
		return len(s.settlements(func(r received) bool { return r.Result == api.Extend })) > 0
	})
	s.endWithoutPulls()
}

func boundedPulls(s *script) {
	var jobs []int
	for job := range 40 {
		jobs = append(jobs, job+1)
	}
	s.nextPull(1, len(jobs)).answer <- pullAnswer{jobs: jobs, invites: true}
	s.started(len(jobs))
	var pulls, requested int
	for _, ended := range jobs {
		s.end(ended)
		s.awaitResults(ended, 1)
		for range len(s.pulls) {
			pulls, requested = pulls+1, requested+(<-s.pulls).max
		}
		if requested > ended {
			s.Fatalf("the open pulls ask for %d jobs, but only %d handlers are free", requested, ended)
		}
	}
	if pulls < 2 || pulls > 16 {
		s.Errorf("%d pulls are open, want several and at most 16", pulls)
	}
	if len(s.settlements(func(r received) bool { return r.carried })) == 0 {
		s.Error("no pull has carried a result")
	}
}

// The response to an earlier pull must not make the worker forget the revocation.
func revocationBeforeLaterPull(s *script) {
	second := s.fill(true)
	second.answer <- pullAnswer{jobs: []int{4}, payload: slow, invites: true}
	s.started(4)
	s.end(2)
	earlier := s.nextPull(3, 1)
	s.end(3)
	later := s.nextPull(4, 1)
	events := receive(s, "a session", s.sessions)
	events <- api.Event{Event: "revoked", Token: "6", Reason: api.RevokedCancelled}
	events <- api.Event{Event: "revoked", Token: "4", Reason: api.RevokedCancelled}
	s.worker.await(1, "revoked") // so the worker has read both
	earlier.answer <- pullAnswer{jobs: []int{5}, invites: true}
	s.started(5)
	later.answer <- pullAnswer{jobs: []int{6}, payload: `{"ms":600000}`, invites: true}
	s.awaitResults(6, 1)
}

func stopWithSeveralPulls(s *script) {
	second, third := s.overlap()
	second.answer <- pullAnswer{jobs: []int{4}, payload: quick, invites: true, atHangUp: true}
	third.answer <- pullAnswer{jobs: []int{5}, payload: quick, invites: true, atHangUp: true}
	s.end(3)
	s.nextPull(4, 1)
	expect.Equal(s.T, "handled jobs", s.worker.stop(), 5)
	for job := range 5 {
		expect.Equal(s.T, "the result", s.awaitResults(job+1, 1).Result, api.Ack)
	}
	expect.Equal(s.T, "pulls after the stop", len(s.pulls), 0)
}

func TestABlockedNodeLoopOpensNoFurtherPull(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	node := program{"node", []string{"node", "../node/conformance/worker.mjs"}, "work"}
	node.check(t)
	s := newScript(t, node, 3)
	second, third := s.overlap()
	began := time.Now()
	second.answer <- pullAnswer{jobs: []int{4}, payload: `{"busy_ms":1000}`, invites: true}
	s.started(4)
	third.answer <- pullAnswer{invites: true} // its handler is free, and no pull covers it any more
	receive(s, "a pull", s.pulls)
	if took := time.Since(began); took < time.Second {
		t.Errorf("a pull came after %v, while the loop was blocked for a second", took)
	}
}
