package conformance

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func TestRaces(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "races: the earlier signal wins", queue: withSteps + twoAttempts, run: raceOfSignals},
		{name: "races: signals arrive during a run", queue: withSteps + twoAttempts, run: raceWithinARun},
		{name: "races: a sleep against a wait", queue: withSteps + twoAttempts, run: raceOfSleepAndWait},
		{name: "races: any order can be gathered", queue: withSteps + twoAttempts, run: gatherSignals},
		{name: "races: a sleep beats a step", queue: withSteps + twoAttempts, run: sleepBeatsStep},
		{name: "races: a step beats a sleep", queue: withSteps + twoAttempts, run: stepBeatsSleep},
		{name: "races: a wait against a step", queue: withSteps + twoAttempts, run: raceOfWaitAndStep},
	})
}

// failOnce makes a job run again, so that its output comes from a run in which all outcomes are stored.
const failOnce = `{"name":"flaky","fail":true}`

func waitEntry(name string) string { return fmt.Sprintf(`{"name":%q,"timeout_ms":604800000}`, name) }

func sendEntry(name, id string) string {
	return fmt.Sprintf(`{"name":%q,"to":%q,"value":%[1]q}`, name, id)
}

// raceEntry returns a race of two branches, whose result is the index of the winner.
func raceEntry(first, second string) string {
	return `{"winner":true,"race":[[` + first + `],[` + second + `]]}`
}

// sendInOrder has one job send signals. A worker with one slot cannot resume their recipient in between.
func (s *scene) sendInOrder(id string, names ...string) {
	s.Helper()
	var entries []string
	for _, name := range names {
		entries = append(entries, sendEntry(name, id))
	}
	s.putSteps(client.Message{}, entries...)
}

func raceOfSignals(s *scene) {
	s.worker(1)
	plain := raceEntry(waitEntry("approve"), waitEntry("reject"))
	for i, c := range []struct {
		entries, signals []string
		output           string
	}{
		{[]string{plain}, []string{"reject", "approve"}, `[1]`},
		{[]string{plain, failOnce}, []string{"approve", "reject"}, `[0,null]`},
		{[]string{raceEntry(waitEntry("approve"), `{"name":"note"},`+waitEntry("reject"))}, []string{"reject", "approve"}, `[1]`},
		{[]string{waitEntry("ready"), plain}, []string{"reject", "approve", "ready"}, `["ready",1]`},
	} {
		id := fmt.Sprint("d", i)
		seq := s.putSteps(client.Message{ID: id}, c.entries...)
		s.paused(seq, api.PauseSignal)
		s.sendInOrder(id, c.signals...)
		s.expectOutput(seq, c.output)
	}
}

// The run has read its steps before either signal is stored.
func raceWithinARun(s *scene) {
	s.worker(1)
	seq := s.putSteps(client.Message{ID: "d17"}, `{"name":"prepare"}`, sendEntry("reject", "d17"), sendEntry("approve", "d17"),
		raceEntry(waitEntry("approve"), waitEntry("reject")))
	s.expectOutput(seq, `[null,false,false,1]`)
}

func raceOfSleepAndWait(s *scene) {
	s.worker(1)
	const deadline = `{"name":"deadline","sleep_ms":50}`
	seq := s.putSteps(client.Message{ID: "late"}, raceEntry(waitEntry("answer"), deadline), `{"name":"decided"}`, waitEntry("go"))
	s.jobWhen(seq, "the sleep has won", func(job *api.Job) bool { return job.Paused != "" && len(job.Steps) == 2 })
	s.sendInOrder("late", "answer", "go")
	s.expectOutput(seq, `[1,null,"go"]`)

	// The last run finds the deadline over as well.
	seq = s.putSteps(client.Message{ID: "early"}, sendEntry("answer", "early"), raceEntry(deadline, waitEntry("answer")), `{"plain_ms":100}`, failOnce)
	s.expectOutput(seq, `[true,1,null,null]`)
}

// slowStep loses a race against anything that ends within a second.
const slowStep = `{"name":"pay","ms":2000}`

// The first step has read the list, so the stored loser could return before its rival has begun.
func sleepBeatsStep(s *scene) {
	s.worker(2)
	const deadline = `{"name":"deadline","sleep_ms":50}`
	first := s.putSteps(client.Message{}, `{"name":"prepare"}`, raceEntry(slowStep, deadline), failOnce)
	second := s.putSteps(client.Message{}, raceEntry(deadline, slowStep), failOnce)
	s.expectOutput(first, `[null,1,null]`)
	s.expectOutput(second, `[0,null]`)
}

// The last run finds the deadline over, and the winner's branch is slow to reach its step.
func stepBeatsSleep(s *scene) {
	s.worker(2)
	const deadline, nap = `{"name":"deadline","sleep_ms":2500}`, `{"name":"nap","sleep_ms":2500}`
	first := s.putSteps(client.Message{}, raceEntry(deadline, `{"name":"pay"}`), nap, failOnce)
	second := s.putSteps(client.Message{}, raceEntry(deadline, `{"name":"note"},{"plain_ms":200},{"name":"pay"}`), nap, failOnce)
	s.expectOutput(first, `[1,null,null]`)
	s.expectOutput(second, `[1,null,null]`)
}

func raceOfWaitAndStep(s *scene) {
	w := s.worker(4)
	race := raceEntry(slowStep, waitEntry("cancel"))
	once, twice := s.putSteps(client.Message{ID: "once"}, race), s.putSteps(client.Message{ID: "twice"}, race, failOnce)
	w.await(2, "step")
	s.putSteps(client.Message{}, sendEntry("cancel", "once"), sendEntry("cancel", "twice"))
	early := s.putSteps(client.Message{ID: "early"}, sendEntry("cancel", "early"), race, failOnce)
	timedOut := s.putSteps(client.Message{}, raceEntry(slowStep, `{"name":"cancel","timeout_ms":50}`), failOnce)
	s.expectOutput(once, `[1]`)
	s.expectOutput(twice, `[1,null]`)
	s.expectOutput(early, `[true,1,null]`)
	s.expectOutput(timedOut, `[1,null]`)
}

// A handler need not wait in the order of its signals, nor for all of them.
func gatherSignals(s *scene) {
	s.worker(1)
	all := fmt.Sprintf(`{"all":[[%s],[%s],[%s,%s]]}`, waitEntry("c"), waitEntry("d"), waitEntry("e"), waitEntry("f"))
	seq := s.putSteps(client.Message{ID: "d17"}, waitEntry("a"), waitEntry("b"), all)
	s.paused(seq, api.PauseSignal)
	s.sendInOrder("d17", "unwanted", "f", "e", "d", "c", "b", "a")
	s.expectOutput(seq, `["a","b",null]`)
}
