package conformance

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	oddSignal    = `"name":"ok/é ?"`
	weekLongWait = `{` + oddSignal + `,"timeout_ms":604800000}`
)

func TestPipelines(t *testing.T) {
	longtest.WithTag(t)
	t.Parallel()
	all := []testCase{
		{name: "signals: outcomes", queue: withSteps + oneAttempt + smallBudget, run: signalOutcomes, pool: true},
		{name: "signals: a wait beside a sleep", queue: withSteps + oneAttempt + smallBudget, run: waitBesideSleep},
		{name: "signals: timeouts", queue: withSteps + oneAttempt, run: waitsTimeOut},
		{name: "signals: outcomes come with the steps", queue: withSteps + oneAttempt, run: decidedWaits},
		{name: "costs: declared and used", queue: withSteps + oneAttempt, run: costsOfSteps, pool: true},
		{name: "costs: a budget pauses a job", queue: withSteps + oneAttempt + smallBudget, run: pauseForBudget},
	}
	runCases(t, longtest.Size(all[:1], all))
}

// paused returns a job once it has paused for the given reason.
func (s *scene) paused(seq uint64, reason api.PauseReason) *api.Job {
	s.Helper()
	job := s.jobWhen(seq, "the job pauses", func(job *api.Job) bool { return job.Paused != "" })
	if job.Paused != reason {
		s.Fatalf("want the pause %q: %+v", reason, job)
	}
	return job
}

// sendSignal has a job of the tenant send the signal of weekLongWait, and returns that job's sequence.
func (s *scene) sendSignal(key, id, value string) uint64 {
	s.Helper()
	return s.putSteps(client.Message{Key: key}, `{`+oddSignal+`,"to":"`+id+`","value":`+value+`}`)
}

func signalOutcomes(s *scene) {
	w := s.worker(1)
	seq := s.putSteps(client.Message{Key: "acme", ID: "d&17"}, `{"name":"late","timeout_ms":-1}`, `{`+oddSignal+`,"value":1}`, weekLongWait,
		`{"name":"early","timeout_ms":0}`, `{"name":"late","value":2}`)
	if waits := s.paused(seq, api.PauseSignal).WaitingFor; len(waits) != 1 || waits[0].Name != "ok/é ?" || time.Until(waits[0].Until) < 167*time.Hour {
		s.Errorf("want one wait of a week: %+v", waits)
	}
	acme := client.Message{Key: "acme"}
	s.expectOutput(s.putSteps(acme, `{"name":"early","to":"d&17","value":{"n":0}}`, `{"name":"early","to":"d&17","value":2}`), `[false,true]`)
	s.expectDeath(s.putSteps(acme, `{"name":"late","to":"d&17","value":1}`), false, "timed out")
	s.expectDeath(s.sendSignal("globex", "d&17", "true"), false, "unfinished job")
	s.expectDeath(s.sendSignal("acme", "d&17", "null"), false, "null")
	s.sendSignal("acme", "d&17", "false")
	s.expectOutput(seq, `[null,1,false,{"n":0},2]`)

	s.expectDeath(s.putSteps(acme, `{"name":"twice","timeout_ms":0}`, `{"name":"twice","timeout_ms":0,"swallow":true}`), false, "twice")
	s.expectDeath(s.putSteps(acme, `{"name":"endless","swallow":true,"timeout_ms":`+tooLongMS+`}`), false, "endless")
	w.stop()
	if runs := slices.DeleteFunc(w.all("start"), func(e event) bool { return e.Seq != seq }); len(runs) != 2 {
		s.Errorf("the job ran %d times, want once before the signal and once after it", len(runs))
	}
}

// A run asks the agent only about the waits that were open when it read its steps.
func decidedWaits(s *scene) {
	socket, requests := s.recordRequests()
	s.program.start(s.T, socket, s.queue, 1)
	seq := s.putSteps(client.Message{ID: "d17"}, `{"name":"a","timeout_ms":0}`, `{"name":"a","value":1}`, weekLongWait, `{`+oddSignal+`,"value":2}`)
	s.paused(seq, api.PauseSignal)
	s.sendSignal("", "d17", "false")
	s.expectOutput(seq, `[null,1,false,2]`)
	calls := map[string]int{}
	for _, r := range requests() {
		calls[path.Base(r.URL.Path)]++
	}
	if calls["wait"] != 2 || calls["steps"] != 2 {
		s.Errorf("want two waits in the first run, and one list of steps in each: %v", calls)
	}
}

// The sender can only start if the run that has merely waited is refunded.
func waitBesideSleep(s *scene) {
	w := s.worker(1)
	seq := s.putSteps(client.Message{Key: "acme", ID: "d17", Cost: beyondBudget},
		`{"all":[[`+dayLongSleep+`,{"name":"remind"}],[`+weekLongWait+`,{"name":"woken"}]]}`)
	want := []string{"woken"}
	if s.fake { // its sleeps end at once
		w.await(1, "step")
		want = []string{"remind", "woken"}
	}
	if job := s.paused(seq, api.PauseSignal); !s.fake && time.Until(job.PausedUntil).Round(time.Hour) != 24*time.Hour {
		s.Errorf("want a pause until the end of the sleep: %+v", job)
	}
	s.sendSignal("acme", "d17", "true")
	w.await(len(want), "step")
	w.ranSteps(want...)
}

func waitsTimeOut(s *scene) {
	w := s.worker(1)
	s.expectOutput(s.putSteps(client.Message{}, `{"name":"ok","timeout_ms":200}`, `{"name":"after","value":1}`), `[null,1]`)

	// The step lasts until the worker stops, so the wait has to end while the job is running.
	s.putSteps(client.Message{}, `{"all":[[{"name":"call","wait":true}],[{"name":"ok","timeout_ms":500},{"name":"next"}]]}`)
	w.await(3, "step")
}

func costsOfSteps(s *scene) {
	w := s.worker(1)
	expectCosts := func(job *api.Job, want string) {
		s.Helper()
		var costs []string
		for _, step := range job.Steps {
			if step.Cost != nil {
				costs = append(costs, fmt.Sprint(step.Name, "=", *step.Cost))
			}
		}
		if got := fmt.Sprint(costs, job.StepsCost); got != want {
			s.Errorf("the costs and their sum are %s, want %s", got, want)
		}
	}
	seq := s.putSteps(client.Message{}, `{"name":"a/","cost":5}`, `{"name":"b","cost":600,"used":true,"value":0}`,
		`{"name":"c","used":true,"value":7}`, `{"name":"free"}`, weekLongWait)
	expectCosts(s.paused(seq, api.PauseSignal), "[a/=5 b=0 c=7] 12")

	s.expectDeath(s.putSteps(client.Message{}, `{"name":"negative","cost":-1,"swallow":true}`), false, "negative")
	seq = s.putSteps(client.Message{}, `{"name":"miscounted","cost":3,"used":true,"value":-1,"swallow":true}`)
	s.expectDeath(seq, false, "miscounted")
	expectCosts(s.ended(s.T, s.queue, seq), "[miscounted=3] 3")
	w.stop()
	w.ranSteps("a/", "b", "c", "free", "miscounted")
}

func pauseForBudget(s *scene) {
	w := s.worker(1)
	seq := s.putSteps(client.Message{Key: "acme"}, `{"name":"refunded","cost":100,"used":true,"value":1}`,
		`{"name":"costly","cost":1,"used":true,"value":1000}`, `{"name":"refused","cost":1,"swallow":true}`, `{"name":"too early"}`)
	s.paused(seq, api.PauseBudget)
	w.stop()
	w.ranSteps("refunded", "costly")
}
