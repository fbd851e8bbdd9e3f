package conformance

import (
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	// prefetchVariable gives a conformance program's workers the option prefetch.
	prefetchVariable = "FAIRLEAD_TEST_PREFETCH"
	// In these cases, a worker has four handlers, and may hold three jobs for each.
	prefetchHandlers, prefetchEach = 4, 3
	firstQuickJob                  = 1000
)

// Whether a job waits depends on the agent's timing, so these cases run against a script.
func TestPrefetch(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name string
		run  func(*script)
	}{
		{"prefetched jobs start by level and tenant", prefetchedJobsStartInOrder},
		{"the last handler is kept", lastHandlerIsKept},
		{"a quiet tenant gets the last handler", quietTenantGetsLastHandler},
		{"no invitation to prefetch", noInvitationToPrefetch},
		{"a stop gives prefetched jobs back", stopGivesJobsBack},
		{"a lost session's prefetched jobs are forgotten", lostSessionsJobsAreForgotten},
		{"no prefetched job starts after a freeze", noJobStartsAfterAFreeze},
	}
	for _, c := range longtest.Size(cases[:1], cases) {
		for _, p := range append(slices.Clone(programs), pool) {
			t.Run(c.name+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				p.check(t)
				results.note(t, c.name, p)
				p.command = append([]string{"env", prefetchVariable + "=" + strconv.Itoa(prefetchEach)}, p.command...)
				c.run(newScript(t, p, prefetchHandlers))
			})
		}
	}
}

// quickPull waits for a pull, and checks what it declares.
func (s *script) quickPull() *heldPull {
	s.Helper()
	p := receive(s, "a pull", s.pulls)
	if p.handlers != prefetchHandlers || p.slots > prefetchHandlers*(1+prefetchEach) || p.max > p.slots {
		s.Fatalf("a pull for %d jobs declares %d slots and %d handlers", p.max, p.slots, p.handlers)
	}
	return p
}

// answerQuickly answers a pull with jobs that end at once, from the job next on. It returns the job after them.
func answerQuickly(p *heldPull, next int, invitation api.Prefetch) int {
	a := pullAnswer{payload: `{"quiet":true}`, prefetch: invitation}
	for range p.max {
		a.jobs, next = append(a.jobs, next), next+1
	}
	p.answer <- a
	return next
}

// warmUp runs quick jobs until the worker asks for six jobs at once. It returns that pull, when no other job is left.
func (s *script) warmUp(invitation api.Prefetch) *heldPull {
	s.Helper()
	for next := firstQuickJob; next < 100*firstQuickJob; {
		p := s.quickPull()
		if p.max < 6 {
			next = answerQuickly(p, next, invitation)
			continue
		}
		for job := firstQuickJob; job < next; job++ {
			s.awaitResults(job, 1)
		}
		return p
	}
	s.Fatal("the worker prefetches nothing")
	return nil
}

// wantUnstarted waits until the worker has given these jobs back.
func (s *script) wantUnstarted(jobs ...int) {
	s.Helper()
	for _, job := range jobs {
		expect.Equal(s.T, "the result", s.awaitResults(job, 1).Settlement, api.Settlement{Token: strconv.Itoa(job), Result: api.Unstarted})
	}
}

var sixJobs = []int{1, 2, 3, 4, 5, 6}

func prefetchedJobsStartInOrder(s *script) {
	s.warmUp(api.PrefetchAll).answer <- pullAnswer{jobs: sixJobs, keys: "aaaaba", levels: "111110", prefetch: api.PrefetchAll}
	s.wantUnstarted(3, 4)
	expect.Equal(s.T, "the started jobs", s.started(4), "1 2 5 6")
}

func lastHandlerIsKept(s *script) {
	s.warmUp(api.PrefetchKeepOne).answer <- pullAnswer{jobs: sixJobs, keys: "aaaaaa", prefetch: api.PrefetchKeepOne}
	s.wantUnstarted(4, 5, 6)
	expect.Equal(s.T, "the started jobs", s.started(3), "1 2 3")
}

func quietTenantGetsLastHandler(s *script) {
	s.warmUp(api.PrefetchKeepOne).answer <- pullAnswer{jobs: sixJobs, keys: "aaaaab", levels: "000001", prefetch: api.PrefetchKeepOne}
	s.wantUnstarted(4, 5)
	expect.Equal(s.T, "the started jobs", s.started(4), "1 2 3 6")
}

func noInvitationToPrefetch(s *script) {
	for next := firstQuickJob; next < firstQuickJob+200; {
		p := s.quickPull()
		expect.Equal(s.T, "the declared slots", p.slots, prefetchHandlers)
		next = answerQuickly(p, next, "")
	}
}

func stopGivesJobsBack(s *script) {
	s.warmUp(api.PrefetchAll).answer <- pullAnswer{jobs: sixJobs, prefetch: api.PrefetchAll, atHangUp: true}
	_ = s.worker.cmd.Process.Signal(syscall.SIGTERM)
	s.wantUnstarted(sixJobs...)
	s.worker.await(1, "stopped")
	expect.Equal(s.T, "the started jobs", s.started(0), "")
}

func noJobStartsAfterAFreeze(s *script) {
	s.warmUp(api.PrefetchAll).answer <- pullAnswer{jobs: sixJobs, keys: "aaaaaa", prefetch: api.PrefetchAll}
	s.started(4)
	_ = s.worker.cmd.Process.Signal(syscall.SIGSTOP)
	time.Sleep(300 * time.Millisecond) // longer than a job may wait
	for _, job := range sixJobs {
		s.end(job)
	}
	_ = s.worker.cmd.Process.Signal(syscall.SIGCONT)
	s.wantUnstarted(5, 6)
}

func lostSessionsJobsAreForgotten(s *script) {
	late := s.warmUp(api.PrefetchAll)
	close(receive(s, "a session", s.sessions))
	receive(s, "another session", s.sessions)
	late.answer <- pullAnswer{jobs: sixJobs, prefetch: api.PrefetchAll}
	next := s.quickPull()
	expect.Equal(s.T, "the slots in the new session", next.slots, prefetchHandlers)
	next.answer <- pullAnswer{jobs: []int{7}}
	s.end(7)
	s.awaitResults(7, 1)
	expect.Equal(s.T, "the started jobs", s.started(1), "7")
	expect.Equal(s.T, "the results for the lost session", len(s.settlements(func(r received) bool { return len(r.Token) == 1 && r.Token != "7" })), 0)
}
