//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestAJobThatIsDoneShowsItsStepsAndSignals(t *testing.T) {
	withSteps(t, "steps: true, history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d := startWithStep(a, "x")
		began := time.Now()
		a.SettleOne(d, api.Settlement{Result: api.Snooze, Delay: "5s", Pause: api.PauseSleep})
		time.Sleep(2 * time.Second)
		wantPost(a, "/v1/queues/q/signals/approval?id=x&key="+d.Key, `"secret value"`, http.StatusCreated)
		time.Sleep(3 * time.Second)
		d = a.App("q").Hold(1)[0]
		wantPost(a, "/v1/messages/"+d.Token+"/signals/approval/wait?timeout=1h", "", http.StatusOK, "secret value")
		wantPost(a, "/v1/messages/"+d.Token+"/signals/review/wait?timeout=0s", "", http.StatusOK, "timed_out")
		time.Sleep(time.Second)
		a.Step(d, "pay <b>", `"secret value"`)
		a.SettleOne(d, api.Settlement{Result: api.Ack})
		q.Crash()

		job := q.Member.JobBySeq(d.Seq)
		var got []string
		for _, s := range job.StepLog.Steps {
			got = append(got, fmt.Sprint(s.At.Sub(began).Round(time.Second), " ", s.Name, " ", s.Signal, " ", s.TimedOut))
		}
		harness.Equal(t, "the log", strings.Join(got, "; "), "0s a false false; 2s approval true false; 5s review true true; 6s pay <b> false false")
		harness.Equal(t, "the stored steps", len(job.Steps), 0)
		shown := q.Member.MustRun("job", "q", "--id", "x")
		harness.WantMentions(t, "fairlead job", shown, " a\nsignal ", " approval\nno signal ", " review\nstep ", " pay <b>\n")
		harness.Equal(t, "a value is shown", strings.Contains(shown, "secret"), false)
	})
}

func TestTheLogOfStepsIsBoundedAndAbsentWithoutSteps(t *testing.T) {
	withSteps(t, "steps: true, history: 1h", func(t *testing.T, q *harness.TrackedQueue) {
		a := q.Member
		d := startWithStep(a, "many")
		for i := range 30 {
			time.Sleep(time.Millisecond)
			a.Step(d, fmt.Sprint("step", i), "1")
		}
		a.SettleOne(d, api.Settlement{Result: api.Ack})
		log := a.JobBySeq(d.Seq).StepLog
		harness.Equal(t, "the log", fmt.Sprint(len(log.Steps), log.Earlier, " ", log.Steps[len(log.Steps)-1].Name), "20 11 step29")
		a.Submit("none")
		harness.Equal(t, "the log of a job without steps", a.JobBySeq(a.RunNext(api.Settlement{Result: api.Ack}).Seq).StepLog, nil)
	})
}

func TestEveryViewCallsAPausedJobPaused(t *testing.T) {
	for name, settings := range map[string]string{"with tenants": "fair_share: true, steps: true", "without": "steps: true"} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, settings)
			a := q.Member
			for id, how := range map[string]api.Settlement{
				"sleeps": {Result: api.Snooze, Delay: "1m", Pause: api.PauseSleep},
				"waits":  {Result: api.Snooze, Delay: "1m", Pause: api.PauseSignal},
				"failed": {Result: api.Nack, Delay: "1m"},
			} {
				a.SettleOne(startWithStep(a, id, api.HeaderKey, "acme"), how)
			}
			q.Crash()
			a = q.Member
			time.Sleep(3 * time.Second) // the counts are cached
			for query, want := range map[string]int{"state=paused": 2, "state=retrying": 3, "state=retrying&without_paused=true": 1} {
				harness.Equal(t, query, len(a.ListJobs(query)), want)
			}
			harness.Equal(t, "the API's state", a.ListJobs("state=paused")[0].State, api.JobRetrying)
			harness.Equal(t, "the rows of --state paused", strings.Count(a.MustRun("jobs", "q", "--state", "paused"), " paused "), 2)
			status := a.Queue("q")
			harness.Equal(t, "the counts", fmt.Sprint(status.Delayed, status.Retrying, status.PausedJobs), "3 3 2")
			harness.WantMentions(t, "fairlead queues", a.MustRun("queues", "q"), "0 delayed, 1 retrying, 2 paused")
			harness.WantMentions(t, "fairlead tenant", a.MustRun("tenant", "q", "acme"), "1 retrying, 0 delayed, 0 dead, 2 paused")
			time.Sleep(time.Minute)
			harness.Equal(t, "the paused jobs after their time", a.Queue("q").PausedJobs, 0)
		})
	}
}
