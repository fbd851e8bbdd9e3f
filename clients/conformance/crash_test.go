package conformance

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const threeAttempts = ", retry: {max_attempts: 3, backoff: [100ms]}"

func TestCrashes(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "a worker that is killed twice", queue: threeAttempts, run: killedTwice},
		{name: "a job that blocks past its timeout", queue: threeAttempts + ", timeout: 4s", run: blocker(4600)},
		{name: "a job that blocks for ever", queue: threeAttempts + ", timeout: 4s", capsule: ", lease: 8s", run: blocker(600_000)},
	})
}

// byItself runs a case for each client at an agent of its own, which has the queues a and b.
func byItself(t *testing.T, name string, run func(*scene)) {
	t.Parallel()
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.check(t)
			results.note(t, name, p)
			queue := [2]string{", storage: {type: memory}" + threeAttempts}
			run(&scene{t, p, newAgent(t, "", map[string][2]string{"a": queue, "b": queue}), "a"})
		})
	}
}

// supervise restarts a worker whenever it ends, until done holds. It returns what all of them printed.
func (s *scene) supervise(capsule string, concurrency int, done func() bool) (events []event) {
	s.Helper()
	for range 30 {
		w, over := s.program.start(s.T, s.socket, capsule, concurrency), false
		await(s.T, "the work is done, or the worker ends", func() bool {
			over = done()
			return over || !w.runs()
		})
		w.kill()
		if events = append(events, w.seen()...); over {
			return events
		}
	}
	s.Fatal("the worker keeps ending")
	return nil
}

// emptied reports whether all jobs of the queues have ended.
func (s *scene) emptied(queues ...string) bool {
	return !slices.ContainsFunc(queues, func(name string) bool {
		open := func(state api.JobState) bool {
			list, err := s.app.Jobs(s.Context(), name, api.JobQuery{State: state, Max: 1})
			return err != nil || len(list.Jobs) > 0
		}
		q, err := s.app.Queue(s.Context(), name, 0)
		return err != nil || q.Waiting+q.InFlight > 0 || open(api.JobRetrying) || open(api.JobWaiting) || open(api.JobRunning)
	})
}

func TestDeploysAreNoCrashes(t *testing.T) {
	longtest.Only(t)
	byItself(t, "deploys that cut jobs off", func(s *scene) {
		s.put(slices.Repeat([]string{slow}, 8)...)
		for deploy := 1; deploy <= 4; deploy++ {
			w := s.worker(8)
			for _, e := range w.await(8, "start") {
				if e.Attempt != deploy {
					s.Errorf("after %d deploys: %+v", deploy-1, e)
				}
			}
			w.signal(syscall.SIGTERM)
			await(s.T, "the stop is announced", func() bool { return strings.Count(s.Stderr.String(), "a worker is stopping") == deploy })
			w.kill()
			s.holds(s.T, s.queue, 8)
		}
	})
}

// Suspects fill a quarter of the slots, so 16 of them take four rounds.
func killedTwice(s *scene) {
	s.put(slices.Repeat([]string{slow}, 16)...)
	for range 2 {
		w := s.worker(16)
		w.await(16, "start")
		w.kill()
		s.holds(s.T, s.queue, 16)
	}
	w := s.worker(16)
	w.await(4, "start")
	s.put(quick)
	w.await(1, "end")
	if n := len(w.all("start")); n != 5 {
		s.Errorf("%d suspects run side by side, want 4", n-1)
	}
}

func blocker(ms int) func(*scene) {
	return func(s *scene) {
		neighbours := slices.Repeat([]string{`{"ms":200}`}, 9)
		blocks := fmt.Sprintf(`{"busy_ms":%d}`, ms)
		s.put(slices.Insert(neighbours, 5, blocks)...)
		s.supervise(s.queue, 10, func() bool { return s.emptied(s.queue) })
		if letter := s.dead(1)[0]; letter.Size != int64(len(blocks)) || !strings.Contains(letter.LastError, "timeout") {
			s.Errorf("the dead letter is %+v", letter)
		}
	}
}

func TestASessionStandsForAProcess(t *testing.T) {
	longtest.Only(t)
	byItself(t, "a crasher in another worker of the process", func(s *scene) {
		s.put(`{"ms":300,"crash":true}`)
		s.publish(s.T, "b", `{"ms":1500}`)
		events := s.supervise("a+b", 2, func() bool { return s.emptied("a", "b") })
		s.dead(1)
		s.queue = "b"
		if s.dead(0); !slices.ContainsFunc(events, func(e event) bool { return e.Event == "end" }) {
			s.Errorf("the healthy job never ended: %+v", events)
		}
	})
}

// Three tenants have jobs of 4 s for two workers of eight slots, and a fourth sends a crasher every 3 s.
func TestCrashersUseTheirOwnShare(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	const job, warmUp, measured = 4 * time.Second, 20 * time.Second, 40 * time.Second
	queue := [2]string{", storage: {type: memory}, fair_share: {by: time}"}
	s := &scene{t, programs[0], newAgent(t, "", map[string][2]string{"a": queue}), "a"}
	for range 100 {
		for _, key := range []string{"x", "y", "z"} {
			s.putFor(key, fmt.Sprintf(`{"ms":%d}`, job.Milliseconds()))
		}
	}
	all := []*worker{s.worker(8), s.worker(8)}
	current := slices.Clone(all)
	ended := func() (n int) {
		for _, w := range all {
			n += len(w.all("end"))
		}
		return n
	}
	crashers := time.NewTicker(3 * time.Second)
	defer crashers.Stop()
	before := 0
	for warm, over := time.After(warmUp), time.After(warmUp+measured); over != nil; {
		for i, w := range current {
			if !w.runs() {
				current[i] = s.worker(8)
				all = append(all, current[i])
			}
		}
		select {
		case <-crashers.C:
			s.putFor("guilty", `{"crash":true}`)
		case <-current[0].exited:
		case <-current[1].exited:
		case <-warm:
			before = ended()
		case <-over:
			over = nil
		}
	}
	part := 100 * time.Duration(ended()-before) * job / (16 * measured)
	t.Logf("the three tenants had %d %% of the slots' time, beside %d crashes", part, len(all)-2)
	if part < 60 {
		t.Error("want 60 % or more")
	}
}
