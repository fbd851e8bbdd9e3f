//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Each queue has one running job with one attempt, and a second job that must wait for it, for a different reason. The
// conformance suite has the job that publishes, because its client decides about that.
const stopYAML = `
queues:
  - {name: locked, history: 1h, retry: {max_attempts: 1}, steps: true}
  - {name: limited, history: 1h, retry: {max_attempts: 1}}
  - {name: single, history: 1h, retry: {max_attempts: 1}, single_active_consumer: true}
capsules:
  - {name: locked, queues: [locked], lease: 5m}
  - {name: unused, queues: [limited]}
  - {name: one-slot, queues: [limited], lease: 5m, concurrency: 1}
  - {name: single, queues: [single], lease: 5m}
`

var stopCapsules = []struct{ capsule, queue string }{{"locked", "locked"}, {"one-slot", "limited"}, {"single", "single"}}

// The workers of a stop.
const (
	goesOn        = "goes on"
	finishes      = "finishes its jobs before it stops"
	endsWith      = "ends with the agent"
	endsAfter     = "ends after it"
	sessionless   = "has no session"
	sessionlessOn = "has no session and goes on"
)

const killed agent.StopCause = -1

// stopScene is an agent whose worker runs the first job of each queue.
type stopScene struct {
	t        *testing.T
	settings harness.Settings
	a        *harness.Agent
	session  *harness.Session // nil if the worker has none
	jobs     []api.Delivery
}

func startStopScene(t *testing.T, embedded, withSession bool) *stopScene {
	s := &stopScene{t: t, settings: harness.Settings{YAML: stopYAML, Dir: harness.TempDir(t)}}
	if !embedded {
		s.settings.NATS = harness.StartNATS(t).URL
	}
	s.a = harness.StartAgent(t, s.settings)
	if withSession {
		s.session = s.a.SessionOf("worker")
	}
	for _, c := range stopCapsules {
		headers := []string{api.HeaderKey, "acme"}
		if c.queue == "locked" {
			headers = append(headers, api.HeaderLock, "account")
		}
		s.a.Publish(c.queue, "first", headers...)
		s.a.Publish(c.queue, "second", headers...)
		app := s.a.App(c.capsule)
		if withSession {
			app.Query = "&session=" + s.session.ID
		}
		s.jobs = append(s.jobs, app.Hold(1)...)
	}
	s.a.Step(s.jobs[0], "charged", "1")
	return s
}

// restart stops the agent, and starts the next one. The function runs while the first is stopping.
func (s *stopScene) restart(cause agent.StopCause, meanwhile func()) {
	if cause == killed {
		s.a.Kill()
	} else {
		s.a.BeginStop(cause)
	}
	time.Sleep(time.Millisecond)
	meanwhile()
	s.a.Wait(time.Minute)
	s.a = harness.StartAgent(s.t, s.settings)
}

// reconnect does what the clients do: it opens a session, and extends the running jobs.
func (s *stopScene) reconnect() {
	if s.session != nil {
		s.session = s.a.SessionOf("worker")
	}
	for _, d := range s.jobs {
		harness.Equal(s.t, "the extension in "+d.Queue, s.a.SettleOne(d, api.Settlement{Result: api.Extend}), api.StatusOK)
	}
}

// wantNoStart checks that another worker gets no job, for longer than the consumer lease.
func (s *stopScene) wantNoStart(when string) {
	for _, c := range stopCapsules {
		if got := s.a.App(c.capsule).Pull(9, map[bool]time.Duration{true: 12 * time.Second}[c.queue == "single"]); len(got) > 0 {
			s.t.Fatalf("%s, %q of %s has started", when, harness.Payloads(got), c.queue)
		}
	}
}

// wantOneRun checks that the jobs are ordinary ones at the agent, and ends them.
func (s *stopScene) wantOneRun() {
	time.Sleep(90 * time.Second) // longer than the default lease
	s.wantNoStart("while the first jobs run")
	harness.Equal(s.t, "the steps", s.a.Steps(s.jobs[0]), "charged=1")
	var list api.WorkerList
	s.a.AdminCall(http.MethodGet, "/v1/workers", "", &list)
	if len(list.Workers) != 1 || list.Workers[0].NoSession != (s.session == nil) || len(list.Workers[0].Jobs) != len(s.jobs) {
		s.t.Fatalf("the workers are %+v, want one with all jobs", list.Workers)
	}
	for _, j := range list.Workers[0].Jobs {
		harness.Equal(s.t, "the tenant and the attempt in "+j.Queue, fmt.Sprint(j.Key, j.Attempt), "acme1")
	}
	for i, d := range s.jobs {
		want := api.StatusOK
		if i == 0 && s.session != nil {
			s.a.AdminCall(http.MethodPost, "/v1/queues/locked/cancel", fmt.Sprintf(`{"seq":%d}`, d.Seq), new(any))
			s.session.AwaitRevoked(s.t, d, api.RevokedCancelled)
			want = api.StatusCancelled
		}
		harness.Equal(s.t, "the ack in "+d.Queue, s.a.SettleOne(d, api.Settlement{Result: api.Ack}), want)
	}
	s.wantNext("second", 1)
}

func (s *stopScene) wantNext(payload string, attempt int) {
	for _, c := range stopCapsules {
		got := s.a.App(c.capsule).Pull(1, 15*time.Second)
		if len(got) != 1 || string(got[0].Payload()) != payload || got[0].Attempt != attempt || got[0].MaxAttempts != attempt {
			s.t.Fatalf("%s delivers %+v, want attempt %d of the %s job", c.queue, got, attempt, payload)
		}
		if payload == "first" && c.queue == "locked" {
			harness.Equal(s.t, "the steps", s.a.Steps(got[0]), "charged=1")
		}
	}
}

// A job whose worker goes on runs once, under the same lease and limits. A job that a clean stop cuts off comes back, and
// has used no attempt.
func TestEveryStop(t *testing.T) {
	stops := []struct {
		name     string
		cause    agent.StopCause
		embedded bool
		stays    bool // the jobs of a worker with a session stay with it
		allStay  bool // so do those of other workers
	}{
		{"SIGTERM", agent.StopOrRestart, true, true, false},
		{"SIGTERM", agent.StopOrRestart, false, false, false},
		{"an announced restart", agent.StopToRestart, true, true, true},
		{"an announced restart", agent.StopToRestart, false, true, true},
		{"run with a command", agent.StopWithCommand, true, true, false},
		{"run with a command", agent.StopWithCommand, false, true, false},
		{"a stuck server", agent.StopOnFailure, true, true, true},
		{"a kill", killed, false, true, true},
	}
	for i, stop := range stops {
		for _, worker := range []string{goesOn, finishes, endsWith, endsAfter, sessionless, sessionlessOn} {
			t.Run(fmt.Sprintf("%s/embedded=%t/the worker %s", stop.name, stop.embedded, worker), func(t *testing.T) {
				if i > 0 {
					harness.Slow(t)
				}
				harness.Virtually(t, func(t *testing.T) {
					s := startStopScene(t, stop.embedded, worker != sessionless && worker != sessionlessOn)
					if worker == finishes {
						if _, _, err := s.a.Call(s.a.HTTP, http.MethodPost, "/v1/session/"+s.session.ID+"/stop", nil); err != nil {
							t.Fatal(err)
						}
					}
					s.restart(stop.cause, func() {
						if worker == endsWith {
							s.session.Close()
						}
					})
					staysAtStart := stop.allStay || stop.stays && s.session != nil
					switch {
					case stop.stays && (worker == goesOn || worker == finishes || worker == sessionlessOn):
						if staysAtStart && stop.cause != killed {
							s.wantNoStart("before the worker is back")
						}
						s.reconnect()
						s.restart(stop.cause, func() {})
						s.reconnect()
						s.wantOneRun()
					case stop.cause == killed:
						time.Sleep(35 * time.Second)
						s.wantNext("second", 1)
						harness.Equal(t, "the dead letters", s.a.Queue("limited").Dead, 1)
					default:
						if staysAtStart && s.session == nil {
							time.Sleep(5*time.Minute + time.Second) // the lease
						} else if staysAtStart {
							time.Sleep(31 * time.Second) // ack_wait
						}
						harness.Equal(t, "the waiting jobs", s.a.Queue("limited").Waiting, 2)
						if stop.stays && !staysAtStart { // the locked job stays even without a session
							harness.Equal(t, "the running locked jobs", s.a.Queue("locked").InFlight, 1)
							time.Sleep(5*time.Minute + time.Second)
						}
						s.wantNext("first", 2)
					}
				})
			})
		}
	}
}

func TestALeftJobUsesNoAttemptIfNoAgentFollows(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := startStopScene(t, false, true)
		s.settings.Dir = "" // an agent on another socket
		s.restart(agent.StopToRestart, func() {})
		s.a.App("locked").WantEmpty()
		time.Sleep(35 * time.Second) // an election, and ack_wait
		s.wantNext("first", 2)
	})
}

// No agent may follow on the socket. The other agent would then start the job while its first handler is still running.
func TestTheStopOfACommandReturnsJobsThatAnotherAgentCanTake(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := startStopScene(t, false, true)
		other := harness.StartAgent(t, harness.Settings{YAML: stopYAML, NATS: s.settings.NATS})
		app, _ := other.SessionApp("locked")
		app.Pull(1, 3*time.Second)
		s.a.BeginStop(agent.StopWithCommand)
		s.session.AwaitAllRevoked(t, s.jobs, api.RevokedExpired)
		harness.Equal(t, "the other agent's job", fmt.Sprint(harness.Payloads(app.Pull(1, 5*time.Second))), "[first]")
	})
}

func TestALeftJobHoldsItsSlotOnlyWhileItsWorkerIsThere(t *testing.T) {
	for _, returns := range []bool{false, true} {
		harness.RunVirtually(t, fmt.Sprint("the worker returns late: ", returns), func(t *testing.T) {
			s := startStopScene(t, true, true)
			s.restart(agent.StopOrRestart, func() {})
			want := "[second]"
			if returns {
				time.Sleep(10 * time.Second)
				s.reconnect()
				time.Sleep(time.Millisecond)
				want = "[]"
			}
			harness.Equal(t, "the jobs of a new worker", fmt.Sprint(harness.Payloads(s.a.App("one-slot").Pull(1, 5*time.Second))), want)
		})
	}
}

// The clients revoke their jobs by themselves after a lease without an agent, and nack them afterwards.
func TestOnlyTheNackAfterALongStopIsExcused(t *testing.T) {
	for away, attempts := range map[time.Duration]int{time.Minute: 1, 6 * time.Minute: 2} {
		harness.RunVirtually(t, away.String(), func(t *testing.T) {
			s := startStopScene(t, true, true)
			s.a.Stop()
			time.Sleep(away)
			s.a = harness.StartAgent(t, s.settings)
			for _, d := range s.jobs {
				harness.Equal(t, "the nack", s.a.SettleOne(d, api.Settlement{Result: api.Nack, Delay: "0s"}), api.StatusOK)
			}
			s.wantNext(map[int]string{1: "second", 2: "first"}[attempts], attempts)
		})
	}
}

func TestAWrittenDrainTimeoutApplies(t *testing.T) {
	for written, want := range map[string]time.Duration{"": 5 * time.Second, "agent: {drain_timeout: 30s}\n": 30 * time.Second} {
		harness.Virtually(t, func(t *testing.T) {
			a := harness.StartAgent(t, harness.Settings{YAML: written + "queues: [{name: q}]\n"})
			a.Publish("q", "")
			app, _ := a.SessionApp("q")
			app.Hold(1)
			began := time.Now()
			a.Signal(harness.SIGTERM)
			a.Wait(time.Minute)
			harness.Equal(t, "the wait with "+written, time.Since(began).Truncate(5*time.Second), want)
		})
	}
}
