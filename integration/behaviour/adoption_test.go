//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent"
	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// adoptionScene is an agent whose worker runs jobs that each have a tenant, an id and a kind of their own.
type adoptionScene struct {
	*stopScene
	server *harness.NATSServer
}

func startAdoptionScene(t *testing.T, queue string, jobs, size int) adoptionScene {
	server := harness.StartNATS(t)
	s := &stopScene{t: t, settings: harness.Settings{NATS: server.URL, Dir: harness.TempDir(t),
		YAML: "queues: [{name: q, steps: true, " + queue + "}]\ncapsules: [{name: q, queues: [q], concurrency: 1000, lease: 1m}]\n"}}
	s.a = harness.StartAgent(t, s.settings)
	for i := range jobs {
		name := fmt.Sprint("n", i)
		s.a.Publish("q", strings.Repeat("x", size), api.HeaderKey, name, api.HeaderID, name, api.HeaderKind, name)
	}
	s.session = s.a.SessionOf("worker")
	app := s.a.App("q")
	app.Query = "&session=" + s.session.ID
	s.jobs = app.Hold(jobs)
	return adoptionScene{s, server}
}

// count counts the messages on a subject from now on.
func (s adoptionScene) count(subject string) *atomic.Int64 {
	n, nc := new(atomic.Int64), s.server.Connect()
	if _, err := nc.Subscribe(subject, func(*nats.Msg) { n.Add(1) }); err != nil {
		s.t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		s.t.Fatal(err)
	}
	return n
}

// described returns for how many of the worker's jobs the agent knows the tenant, and also the id and the kind.
func (s adoptionScene) described() (tenants, fully int) {
	var list api.WorkerList
	s.a.AdminCall(http.MethodGet, "/v1/workers", "", &list)
	for _, j := range list.Workers[0].Jobs {
		name := fmt.Sprint("n", j.Seq-s.jobs[0].Seq)
		if j.Key == name {
			tenants++
		}
		if j.Key == name && j.ID == name && j.Kind == name {
			fully++
		}
	}
	return tenants, fully
}

func TestAdoptedJobsKeepTheirTenantIDAndKind(t *testing.T) {
	for name, cause := range map[string]agent.StopCause{"a restart": agent.StopToRestart, "a kill": killed} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			s := startAdoptionScene(t, "", 50, 100)
			for range 2 {
				s.restart(cause, func() {})
				s.reconnect()
				_, fully := s.described()
				harness.Equal(t, "the jobs that the worker's list describes", fully, 50)
			}
		})
	}
}

// Only a stop leaves a note, so after a kill the ids and kinds must be read together with the payloads.
func TestLargeJobsKeepTheirIDAndKindThroughAKill(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := startAdoptionScene(t, "", 60, 1_000_000)
		s.restart(killed, func() {})
		s.reconnect()
		_, fully := s.described()
		harness.Equal(t, "the jobs that the worker's list describes", fully, 60)
	})
}

func TestAdoptionDoesNotReadEveryPayload(t *testing.T) {
	const jobs = 100
	for name, c := range map[string]struct {
		cause            agent.StopCause
		mostReads, fully int
	}{"a restart": {agent.StopToRestart, 4, jobs}, "a kill": {killed, 80, 60}} { // a new leader reads a few jobs to check the stream
		harness.RunVirtually(t, name, func(t *testing.T) {
			s := startAdoptionScene(t, "", jobs, 1_000_000)
			s.a.Step(s.jobs[0], "first", "1")
			reads := s.count("$JS.API.STREAM.MSG.GET.FL_Q_q")
			s.restart(c.cause, func() {})
			s.reconnect()
			if c.cause != killed { // after a kill, a job's first step needs its headers
				harness.Equal(t, "the steps", s.a.Steps(s.jobs[0]), "first=1")
			}
			tenants, fully := s.described()
			harness.Equal(t, "the jobs whose tenant is known", tenants, jobs)
			if n := int(reads.Load()); n > c.mostReads || fully < c.fully {
				t.Errorf("%d reads describe %d jobs, want at most %d for at least %d", n, fully, c.mostReads, c.fully)
			}
		})
	}
}

// The limit passes either before the next agent has started, or while that agent waits for the worker.
func TestAJobThatAStopCutsOffUsesNoAttemptIfItsTimeoutPasses(t *testing.T) {
	for _, away := range []time.Duration{0, 20 * time.Second} {
		harness.RunVirtually(t, fmt.Sprint("the agent is away for ", away), func(t *testing.T) {
			s := startAdoptionScene(t, "timeout: 10s, retry: {max_attempts: 1}", 1, 1)
			s.a.BeginStop(agent.StopToRestart)
			s.a.Wait(time.Minute)
			time.Sleep(away)
			s.a = harness.StartAgent(t, s.settings)
			time.Sleep(35 * time.Second) // ack_wait
			harness.Equal(t, "the dead letters", s.a.Queue("q").Dead, 0)
			d := s.a.App("q").Hold(1)[0]
			harness.Equal(t, "the attempt, and the last one", fmt.Sprint(d.Attempt, d.MaxAttempts), "2 2")
		})
	}
}

func TestAJobThatOutlastsItsTimeoutAfterARestartUsesItsAttempt(t *testing.T) {
	for _, away := range []time.Duration{0, 20 * time.Second} {
		harness.RunVirtually(t, fmt.Sprint("the agent is away for ", away), func(t *testing.T) {
			s := startAdoptionScene(t, "timeout: 10s, retry: {max_attempts: 1}", 1, 1)
			s.a.BeginStop(agent.StopToRestart)
			s.a.Wait(time.Minute)
			time.Sleep(away)
			s.a = harness.StartAgent(t, s.settings)
			time.Sleep(12 * time.Second)
			s.a.SessionOf("worker")
			harness.Equal(t, "the extension", s.a.SettleOne(s.jobs[0], api.Settlement{Result: api.Extend}), api.StatusExpired)
			harness.Equal(t, "the nack", s.a.SettleOne(s.jobs[0], api.Settlement{Result: api.Nack}), api.StatusExpired)
			harness.WantMentions(t, "the dead letter", s.a.AwaitDead("q", 1)[0].LastError, "timeout")
		})
	}
}

func TestALockedJobStaysWithAWorkerWithoutASession(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := startStopScene(t, true, false)
		for range 2 {
			s.restart(agent.StopOrRestart, func() {})
			harness.Equal(t, "the locked jobs of another worker", len(s.a.App("locked").Pull(9, 5*time.Second)), 0)
		}
		harness.Equal(t, "the requeued job without a lock", string(s.a.App("one-slot").Hold(1)[0].Payload()), "first")
		harness.Equal(t, "the ack", s.a.SettleOne(s.jobs[0], api.Settlement{Result: api.Ack}), api.StatusOK)
		harness.Equal(t, "the next locked job", string(s.a.App("locked").Hold(1)[0].Payload()), "second")
	})
}
