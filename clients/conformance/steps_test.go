package conformance

// A conformance worker runs steps for a payload such as {"steps":[{"name":"a","value":1},{"name":"nap","sleep_ms":200}]}.
// It prints "start" as usual, goes through the list in order, sets the list of the results as the job's output, and then
// goes on as for any other payload, so that it prints "end".
//
// An entry with "sleep_ms" calls the client's sleep with "name" and that duration, or after a pause with "then_ms" if the
// entry has that. An entry with "until" calls sleep_until with that time, in the language's own type. Their results are
// null, and so are those of these entries:
//
//	{"all":[[…],[…]]}   run each list in a branch of its own, and wait for them in order, up to the first error
//	{"race":[[…],[…]]}  the same, but wait only for the branch that ends first, and leave the others alone
//	{"plain_ms":50}     work for so long outside any step
//	{"progress":"half"} set the progress
//	{"checkpoint":true} poll should_give_way until it is true, and then snooze for 0s
//
// With "winner":true, the result of a race is the index of the branch that has ended first.
//
// An entry with "timeout_ms" waits for the signal "name", and its result is the outcome. An entry with "to" sends "value"
// as that signal to the tenant's job with this id, and its result is whether that was a duplicate.
//
// Any other entry calls the client's step with "name". Its result is what step returns. The step's function first prints
// {"event":"step","seq":17,"id":NAME}. It then obeys these fields, in this order:
//
//	"ms":50        work for so long
//	"wait":true    in the job's first delivery (attempt + snoozes == 1), poll should_give_way every 10 ms until it is true
//	"fail":true    in the job's first attempt, fail with the error "as asked"
//	"nested":true  call step with the name "inner" and a function that returns null
//	"bytes":9      return a string of so many "x"
//	"time":true    return a time in the language's own type; the entry's result is then whether step returned a string
//	"value":…      otherwise, return this value, or null without it
//
// "cost" is the step's declared cost. With "used":true, the step's result is its real cost.
//
// With "swallow":true, any entry catches everything that the call raises, with the broadest catch of the
// language, and its result is then null.

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	withSteps    = ", steps: true, history: 1h"
	twoAttempts  = ", retry: {max_attempts: 2, backoff: [1ms]}"
	withGiveWay  = ", steps: {give_way: 1ms}, history: 1h, priority_levels: [high, low]" + oneAttempt
	smallBudget  = ", fair_share: true, plans: {default: {cost_rate: 100/h}}"
	beyondBudget = 1000 // a job of this cost overdraws that budget for hours
)

func TestSteps(t *testing.T) {
	longtest.WithTag(t)
	t.Parallel()
	all := []testCase{
		{name: "steps: resume after a failure", queue: withSteps + twoAttempts, run: resumeAfterFailure, pool: true},
		{name: "steps: resume after a kill", queue: withSteps + twoAttempts, run: resumeAfterKill, pool: true},
		{name: "steps: duplicate and nested names", queue: withSteps + oneAttempt, run: misusedSteps, pool: true},
		{name: "steps: sleep", queue: withSteps + oneAttempt + smallBudget, run: sleepingJobs, pool: true},
		{name: "steps: a stopping worker pauses", queue: withSteps + oneAttempt + smallBudget, run: pauseAtStop, pool: true},
		{name: "steps: too large", queue: withSteps + twoAttempts, run: oversizedSteps, pool: true},
		{name: "steps: a queue without them", queue: remembered, run: stepsAreOff, pool: true},
		{name: "steps: give way", queue: withGiveWay, run: giveWayBetweenSteps, pool: true},
		{name: "steps: should give way", queue: withGiveWay, run: giveWayWhenAsked, pool: true},
	}
	runCases(t, longtest.Size(all[:1], all))
}

// putSteps publishes m with a payload that has the given entries, and returns the job's sequence.
func (s *scene) putSteps(m client.Message, entries ...string) uint64 {
	s.Helper()
	m.Data = []byte(`{"steps":[` + strings.Join(entries, ",") + `]}`)
	published, err := s.app.Publish(s.Context(), s.queue, m)
	if err != nil {
		s.Fatal(err)
	}
	return published.Seq
}

// expectOutput waits for the end of a job, and checks that it is done with the given JSON as its output.
func (s *scene) expectOutput(seq uint64, output string) {
	s.Helper()
	job := s.ended(s.T, s.queue, seq)
	var got, want any
	if err := json.Unmarshal([]byte(output), &want); err != nil {
		s.Fatal(err)
	}
	if err := json.Unmarshal(job.Output, &got); err != nil || job.State != api.JobDone || !reflect.DeepEqual(got, want) {
		s.Fatalf("the job is %s with the output %s, want done with %s; attempts: %+v", job.State, job.Output, output, job.Attempts)
	}
}

// expectDeath waits for the end of a job, and checks that it died in its first attempt, with text in its error.
func (s *scene) expectDeath(seq uint64, rejected bool, text string) {
	s.Helper()
	job := s.ended(s.T, s.queue, seq)
	if job.State != api.JobDead || (job.Reason == "rejected") != rejected || len(job.Attempts) != 1 || !strings.Contains(job.Attempts[0].Error, text) {
		s.Errorf("job %d is %s (%s) after %+v; want it dead (rejected: %v) after one error with %q", seq, job.State, job.Reason, job.Attempts, rejected, text)
	}
}

// ranSteps checks the names of all steps whose functions the worker has called.
func (w *worker) ranSteps(want ...string) {
	w.t.Helper()
	var got []string
	for _, e := range w.all("step") {
		got = append(got, e.ID)
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("these steps ran: %q, want %q", got, want)
	}
}

func resumeAfterFailure(s *scene) {
	w := s.worker(1)
	const nested = `{"list":[1,"é\n\u2028",false]}`
	seq := s.putSteps(client.Message{}, `{"name":"a/b","value":`+nested+`}`, `{"name":".."}`, `{"name":"é %?#+","time":true}`,
		`{"name":"flaky","fail":true,"value":0}`, `{"name":"first run","time":true}`)
	s.expectOutput(seq, `[`+nested+`,null,true,0,true]`)
	w.stop()
	w.ranSteps("a/b", "..", "é %?#+", "flaky", "flaky", "first run")
}

func resumeAfterKill(s *scene) {
	first := s.worker(1)
	seq := s.putSteps(client.Message{}, `{"name":"a","value":1}`, `{"name":"b","wait":true,"value":2}`)
	first.await(2, "step")
	first.kill()
	second := s.worker(1)
	s.expectOutput(seq, `[1,2]`)
	second.stop()
	second.ranSteps("b")
}

// A handler that swallows one of these errors still fails.
func misusedSteps(s *scene) {
	w := s.worker(1)
	for _, swallow := range []string{``, `,"swallow":true`} {
		s.expectDeath(s.putSteps(client.Message{}, `{"name":"repeated"}`, `{"name":"repeated"`+swallow+`}`), false, "repeated")
		s.expectDeath(s.putSteps(client.Message{}, `{"name":"outer","nested":true`+swallow+`}`), false, "inner")
	}
	w.stop()
	w.ranSteps("repeated", "outer", "repeated", "outer")
}

// The queue allows one attempt, so a job only gets to its end if its pauses use none.
func sleepingJobs(s *scene) {
	w := s.worker(1)
	began := time.Now()
	swallowed := s.putSteps(client.Message{Key: "long"}, `{"name":"hibernate","sleep_ms":3600000,"swallow":true}`, `{"name":"too early","swallow":true}`)
	var job *api.Job
	await(s.T, "the job sleeps or ends", func() bool {
		var err error
		job, err = s.app.JobWithPayload(s.Context(), s.queue, client.JobRef{Seq: swallowed})
		return err == nil && (job.State == api.JobRetrying || job.State.Ended())
	})
	var wake time.Time
	if job.State != api.JobRetrying || len(job.Steps) != 1 || json.Unmarshal(job.Steps[0].Value, &wake) != nil || !strings.Contains(job.SnoozeReason, "hibernate") {
		s.Fatalf("after a swallowed sleep, want a snooze that names the step, and the waking time as the only step: %+v", job)
	}
	for _, at := range []time.Time{wake, job.NextAt} {
		if at.Before(began.Add(time.Hour-time.Second)) || at.After(time.Now().Add(time.Hour+time.Second)) {
			s.Errorf("a sleep of an hour from %v ends at %v", began, at)
		}
	}

	began = time.Now()
	seq := s.putSteps(client.Message{Key: "brief", Cost: beyondBudget}, `{"name":"before","value":1}`, `{"name":"nap","sleep_ms":300}`, `{"name":"after","value":2}`)
	s.expectOutput(seq, `[1,null,2]`)
	if took := time.Since(began); took < 299*time.Millisecond { // a client may cut the waking time to milliseconds
		s.Errorf("a job with a sleep of 300 ms took %v", took)
	}
	w.stop()
	w.ranSteps("before", "after")
}

func pauseAtStop(s *scene) {
	first := s.worker(1)
	seq := s.putSteps(client.Message{Key: "acme", Cost: beyondBudget}, `{"name":"a","wait":true,"value":1}`, `{"name":"b","value":2}`)
	first.await(1, "step")
	first.stop()
	first.printed("start step stopped")
	second := s.worker(1)
	s.expectOutput(seq, `[1,2]`)
	second.stop()
	second.ranSteps("b")
	if attempt := second.all("start")[0].Attempt; attempt != 1 {
		s.Errorf("the job resumed in attempt %d, want 1", attempt)
	}
}

func oversizedSteps(s *scene) {
	s.worker(1)
	value := fmt.Sprintf(`"bytes":%d`, api.MaxStepValue) // the quotes make it too large
	s.expectDeath(s.putSteps(client.Message{}, `{"name":"bulky",`+value+`}`), true, "bulky")
	s.expectDeath(s.putSteps(client.Message{}, `{"name":"bulky","swallow":true,`+value+`}`), true, "bulky")
	s.expectDeath(s.putSteps(client.Message{}, `{"name":"enormous","bytes":8000000}`), true, "enormous")
	s.expectDeath(s.putSteps(client.Message{}, `{"name":"`+strings.Repeat("n", api.MaxStepName+1)+`"}`), true, "nnnnnnnn")
}

func stepsAreOff(s *scene) {
	w := s.worker(1)
	s.expectDeath(s.putSteps(client.Message{}, `{"name":"a"}`), false, "steps: true")
	w.stop()
	w.ranSteps()
}

// The long job would take most of a minute. The worker's only slot goes to the urgent job before then.
func giveWayBetweenSteps(s *scene) {
	entries := make([]string, api.MaxSteps)
	for i := range entries {
		entries[i] = fmt.Sprintf(`{"name":"%d","ms":50}`, i)
	}
	w := s.worker(1)
	long := s.putSteps(client.Message{Priority: "low"}, entries...)
	w.await(1, "step")
	urgent := s.putSteps(client.Message{Priority: "high"}, `{"name":"urgent"}`)
	starts := w.await(3, "start")
	if starts[1].Seq != urgent || starts[2].Seq != long || starts[2].Attempt != 1 {
		s.Fatal("want the urgent job, and then the long job again in its first attempt")
	}
	w.await(len(w.all("step"))+1, "step")
	w.stop()
	steps := slices.DeleteFunc(w.all("step"), func(e event) bool { return e.Seq == urgent })
	for i, e := range steps {
		if e.ID != fmt.Sprint(i) {
			s.Fatalf("step %s ran in place %d", e.ID, i)
		}
	}
}

// The leader's yes to should_give_way is remembered, and pauses the job before its next step.
func giveWayWhenAsked(s *scene) {
	w := s.worker(1)
	long := s.putSteps(client.Message{Priority: "low"}, `{"name":"a","wait":true,"value":1}`, `{"name":"b","value":2}`)
	w.await(1, "step")
	s.putSteps(client.Message{Priority: "high"}, `{"name":"urgent"}`)
	s.expectOutput(long, `[1,2]`)
	w.stop()
	w.ranSteps("a", "urgent", "b")
}
