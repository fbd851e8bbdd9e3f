//go:build long

package upgrade

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// An agent with an embedded server leaves a running job with its worker. The job's token, the journal and a note in the store
// describe that job to the next agent.
func TestALeftJobSurvivesAChangeOfRelease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	releases := harness.JournalReleases[slices.Index(harness.JournalReleases, harness.WithAdoption):]
	for _, commit := range append([]string{harness.WithLeftJobs, harness.WithLeftHeaders}, releases...) {
		t.Run(commit, func(t *testing.T) {
			harness.Parallel(t)
			released := harness.ReleasedAgent(t, commit)
			t.Run("upgrade", func(t *testing.T) { handOverLeftJob(t, released, harness.Fairlead) })
			t.Run("rollback", func(t *testing.T) { handOverLeftJob(t, harness.Fairlead, released) })
		})
	}
}

func handOverLeftJob(t *testing.T, writer, reader string) {
	settings := harness.Settings{Binary: writer, Dir: harness.TempDir(t), YAML: `
agent: {id: host, drain_timeout: 100ms}
queues: [{name: q, history: 1h}]
capsules: [{name: q, queues: [q], lease: 5m}]
`}
	a := harness.StartAgent(t, settings)
	a.Submit("left", api.HeaderLock, "account")
	app, _ := a.SessionApp("q")
	left := app.Hold(1)[0]
	a.Submit("next", api.HeaderLock, "account")
	a.Stop()

	settings.Binary = reader
	a = harness.StartAgent(t, settings)
	a.Submit("free")
	app = a.App("q")
	harness.Equal(t, "the job that needs no lock", app.Take(1, 1)[0].ID, "free")
	app.WantEmpty()
	harness.Equal(t, "the ack of the left job", a.SettleOne(left, api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Equal(t, "the next job with the lock", app.Take(1, 1)[0].ID, "next")
	app.WantEmpty()
	job := a.JobBySeq(left.Seq)
	harness.Equal(t, "the state of the left job", job.State, api.JobDone)
	harness.Equal(t, "its attempt", job.Attempt, 1)
}
