//go:build long

package upgrade

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const leftJobFile = "queues: [{name: q, history: 1h}]\ncapsules: [{name: q, queues: [q], lease: 5m}]\n"

// An agent with an embedded server leaves a running job with its worker. The job's token, the journal and a note in the store
// describe that job to the next agent.
var leftJob = storeCase{
	name: "left", writers: releasesSince(harness.WithAdoption, harness.WithLeftJobs, harness.WithLeftHeaders), embedded: true,
	leave: leaveRunningJob, find: findRunningJob,
}

func TestALeftJobSurvivesAChangeOfRelease(t *testing.T) { leftJob.changeRelease(t) }

func leaveRunningJob(s *stage) {
	a := s.startWith("drain_timeout: 100ms", leftJobFile)
	a.Submit("left", api.HeaderLock, "account")
	app, _ := a.SessionApp("q")
	left := app.Hold(1)[0]
	s.Token, s.Numbers["left"] = left.Token, left.Seq
	a.Submit("next", api.HeaderLock, "account")
	a.Stop()
}

func findRunningJob(s *stage) {
	t, a := s.t, s.startWith("drain_timeout: 100ms", leftJobFile)
	left := api.Delivery{Token: s.Token, Seq: s.Numbers["left"]}
	a.Submit("free")
	app := a.App("q")
	harness.Equal(t, "the job that needs no lock", app.Take(1, 1)[0].ID, "free")
	app.WantEmpty()
	harness.Equal(t, "the ack of the left job", a.SettleOne(left, api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "the next job with the lock", app.Take(1, 1)[0].ID, "next")
	app.WantEmpty()
	job := a.JobBySeq(left.Seq)
	harness.Equal(t, "the state of the left job", job.State, api.JobDone)
	harness.Equal(t, "its attempt", job.Attempt, 1)
}
