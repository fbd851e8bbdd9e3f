package conformance

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	dayLongSleep = `{"name":"day","sleep_ms":86400000}`
	tenYearsMS   = "315619200000" // with three leap days
	tooLongMS    = "315792000000" // two days more
)

func TestPauses(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "pauses: waking times", queue: withSteps + oneAttempt, run: wakingTimes},
		{name: "pauses: ten years", queue: withSteps + twoAttempts, run: tenYears},
		{name: "pauses: invalid sleeps", queue: withSteps + oneAttempt, run: invalidSleeps},
		{name: "pauses: a sleep beside other branches", queue: withSteps + oneAttempt, run: sleepBesideBranches},
		{name: "pauses: a race against a sleep", queue: withSteps + oneAttempt, run: raceAgainstSleep},
		{name: "pauses: a sibling fails", queue: withSteps + twoAttempts, run: siblingFails},
		{name: "pauses: an error beside a sleep", queue: withSteps + oneAttempt, run: errorBesideSleep},
		{name: "pauses: a stop in several branches", queue: withSteps + oneAttempt, run: stopInBranches, pool: true},
		{name: "pauses: costs and progress", queue: withSteps + oneAttempt + smallBudget, run: costOfSleeps, pool: true},
	})
}

func tenYears(s *scene) {
	s.worker(4)
	s.expectLongDelays()
	wait := s.putSteps(client.Message{}, `{"name":"ok","timeout_ms":`+tenYearsMS+`}`)
	if job := s.paused(wait, api.PauseSignal); daysUntil(job.PausedUntil) != 3653 {
		s.Errorf("want a wait of ten years: %+v", job)
	}
	if answers := s.send(payload{Data: []byte(quick), DelayMS: 3653 * 86_400_000}); len(answers) != 1 || answers[0].Error != "" {
		s.Errorf("want a job that is delayed by ten years: %+v", answers)
	}
}

func daysUntil(at time.Time) int { return int(time.Until(at).Round(24*time.Hour).Hours() / 24) }

// expectLongDelays has three jobs sleep, snooze and retry for ten years, and expects them to be put off that long.
func (s *scene) expectLongDelays() {
	const days = 3653
	s.Helper()
	for _, c := range []struct {
		data    string
		snoozed bool
		paused  api.PauseReason
	}{
		{`{"steps":[{"name":"nap","sleep_ms":` + tenYearsMS + `}]}`, true, api.PauseSleep},
		{`{"fail":"snooze","after_ms":` + tenYearsMS + `}`, true, ""},
		{`{"fail":"later","after_ms":` + tenYearsMS + `}`, false, ""},
	} {
		published, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: []byte(c.data), Key: fmt.Sprint(c.snoozed, c.paused)})
		if err != nil {
			s.Fatal(err)
		}
		if job := s.asleep(published.Seq); daysUntil(job.NextAt) != days || (job.SnoozeReason != "") != c.snoozed || job.Paused != c.paused {
			s.Errorf("%s: want the job put off by %d days: %+v", c.data, days, job)
		}
	}
}

// jobWhen returns a job once it has ended or meets the condition.
func (s *scene) jobWhen(seq uint64, what string, condition func(*api.Job) bool) (job *api.Job) {
	s.Helper()
	await(s.T, what, func() bool {
		var err error
		job, err = s.app.Job(s.Context(), s.queue, client.JobRef{Seq: seq})
		return err == nil && (job.State.Ended() || condition(job))
	})
	return job
}

// asleep returns a job once it has begun a sleep of more than an hour.
func (s *scene) asleep(seq uint64) *api.Job {
	s.Helper()
	job := s.jobWhen(seq, "the job sleeps", func(job *api.Job) bool { return time.Until(job.NextAt) > time.Hour })
	if job.State != api.JobRetrying {
		s.Fatalf("want a sleeping job: %+v", job)
	}
	return job
}

func until(at time.Time) string {
	return `{"name":"due","until":"` + at.Format("2006-01-02T15:04:05-07:00") + `"}`
}

func wakingTimes(s *scene) {
	s.worker(4)
	var done []uint64
	for _, entry := range []string{
		`{"name":"due","sleep_ms":500,"then_ms":-5}`, `{"name":"due","sleep_ms":500,"then_ms":` + tooLongMS + `}`,
		`{"name":"due","sleep_ms":-` + tooLongMS + `}`, until(time.Now().AddDate(-2, 0, 0)),
	} {
		done = append(done, s.putSteps(client.Message{}, entry))
	}
	for _, seq := range done {
		s.expectOutput(seq, `[null]`)
	}
	at := time.Now().Add(48 * time.Hour).In(time.FixedZone("", 5*3600))
	if job := s.asleep(s.putSteps(client.Message{}, until(at))); job.NextAt.Sub(at).Abs() > patience {
		s.Errorf("a sleep until %v ends at %v", at, job.NextAt)
	}
}

// An invalid sleep fails the attempt, unless the handler catches the error. It stores nothing, and its name stays free.
func invalidSleeps(s *scene) {
	s.worker(1)
	for _, entry := range []string{`{"name":"due","sleep_ms":` + tooLongMS + `}`, until(time.Now().AddDate(11, 0, 0))} {
		s.expectDeath(s.putSteps(client.Message{}, entry), false, "due")
		s.expectOutput(s.putSteps(client.Message{}, `{"swallow":true,`+entry[1:], `{"name":"due","value":1}`), `[null,1]`)
	}
}

func sleepBesideBranches(s *scene) {
	w := s.worker(1)
	s.asleep(s.putSteps(client.Message{},
		`{"all":[[`+dayLongSleep+`,{"name":"too early"}],[{"name":"nap","sleep_ms":300},{"name":"a","ms":50},{"plain_ms":50},{"name":"b"}]]}`))
	w.stop()
	w.ranSteps("a", "b")
}

func raceAgainstSleep(s *scene) {
	s.worker(1)
	seq := s.putSteps(client.Message{}, `{"race":[[`+dayLongSleep+`],[{"name":"call","ms":100}]]}`, `{"plain_ms":50}`, `{"name":"next","value":1}`)
	s.jobWhen(seq, "the job ends or sleeps", func(job *api.Job) bool {
		if job.State == api.JobRetrying {
			s.Fatalf("the sleep has lost its race, but the job sleeps until %v", job.NextAt)
		}
		return false
	})
	s.expectOutput(seq, `[null,null,1]`)

	// The step lasts until the worker stops, so the sleep has to end while the job is running.
	seq = s.putSteps(client.Message{}, `{"race":[[{"name":"call","wait":true}],[{"name":"limit","sleep_ms":1000}]]}`, `{"name":"next"}`)
	if job := s.jobWhen(seq, "the sleep wins", func(job *api.Job) bool { return len(job.Steps) == 2 }); job.State != api.JobRunning {
		s.Errorf("want the job still running: %+v", job)
	}
}

func siblingFails(s *scene) {
	w := s.worker(1)
	s.expectOutput(s.putSteps(client.Message{}, `{"all":[[{"name":"flaky","ms":100,"fail":true}],[{"name":"slow","ms":700}]]}`), `[null]`)
	w.stop()
	if steps := w.all("step"); len(steps) != 3 {
		s.Errorf("want the flaky step twice and the slow one once: %+v", steps)
	}
}

// The handler waits for the sleeping branch first, so it never sees the error. A further step shows that it was handled.
func errorBesideSleep(s *scene) {
	w := s.worker(2)
	const branches = `{"all":[[` + dayLongSleep + `],[{"name":"card","ms":500,"wait":true,"fail":true,"swallow":true}`
	hidden := s.putSteps(client.Message{}, branches+`]]}`)
	handled := s.putSteps(client.Message{}, branches+`,{"name":"then","sleep_ms":0}]]}`)
	for _, seq := range []uint64{hidden, handled} {
		s.jobWhen(seq, "the sleep is stored", func(job *api.Job) bool { return len(job.Steps) > 0 })
	}
	w.await(2, "step")
	w.stop()
	s.expectDeath(hidden, false, "as asked")
	s.asleep(handled)
}

// The last branch pauses while the handler still waits for the first. The stop wins over the sleep.
func stopInBranches(s *scene) {
	w := s.worker(2)
	branches := s.putSteps(client.Message{}, `{"progress":"half"}`,
		`{"all":[[{"name":"slow","wait":true},{"plain_ms":200}],[`+dayLongSleep+`],[{"name":"a","wait":true},{"name":"b"}]]}`)
	ownCheckpoint := s.putSteps(client.Message{}, `{"progress":"half"}`, `{"checkpoint":true}`)
	w.await(2, "start")
	w.await(2, "step")
	w.stop()
	for _, seq := range []uint64{branches, ownCheckpoint} {
		job := s.jobWhen(seq, "the job pauses", func(job *api.Job) bool { return job.State != api.JobRunning })
		if job.Paused != api.PauseStopping || string(job.Progress) != `"half"` || time.Until(job.NextAt) > time.Hour {
			s.Errorf("want a job that has paused for a stop, with its progress: %+v", job)
		}
	}
}

func costOfSleeps(s *scene) {
	s.worker(1)
	s.asleep(s.putSteps(client.Message{Key: "refunded", Cost: beyondBudget}, dayLongSleep))
	s.expectOutput(s.putSteps(client.Message{Key: "refunded"}, `{"name":"a"}`), `[null]`)

	job := s.asleep(s.putSteps(client.Message{Key: "charged", Cost: beyondBudget}, `{"name":"a"}`, `{"progress":"half"}`, dayLongSleep))
	if job.Paused != api.PauseSleep || time.Until(job.PausedUntil) < 23*time.Hour || string(job.Progress) != `"half"` {
		s.Errorf("want a job that sleeps for a day, with its progress: %+v", job)
	}
	s.putFor("charged", quick)
	s.heldBack("charged", api.HeldByCostRate)
}
