//go:build long

package recovery

import (
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Every unfinished job of a backup runs, whatever the journal has seen since.
func TestRestoredJobsRun(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for name, x := range map[string]struct {
		damage        []string
		live, journal bool
	}{
		"disk lost":                {damage: []string{"DELETE.FL_Q_q", "DELETE.FL_J_q"}},
		"disk lost, agent running": {damage: []string{"DELETE.FL_Q_q", "DELETE.FL_J_q"}, live: true},
		"disk lost, both restored": {damage: []string{"DELETE.FL_Q_q", "DELETE.FL_J_q"}, journal: true},
		"stream deleted":           {damage: []string{"DELETE.FL_Q_q"}},
		"purged, agent running":    {damage: []string{"PURGE.FL_Q_q"}, live: true},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			s := harness.NewRestoreFixture(t)
			s.RestartAfter(x.damage...)
			if x.live {
				s.AwaitCleaned()
			} else {
				s.Agent.Stop()
			}
			s.Restore(s.Queue)
			if x.journal {
				s.Restore(s.Journal)
			}
			if !x.live {
				s.Start()
			}
			s.Work(harness.RestoredJobs)
		})
	}
}

// An older backup of the same stream does not repeat the jobs that the journal has finished.
func TestRestoreKeepsFinishedJobsFinished(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	s := harness.NewRestoreFixture(t)
	s.Agent.Publish("q", "not in the backup")
	s.Work(200)
	s.Agent.Stop()
	s.Restore(s.Queue)
	s.Start()
	s.Agent.Publish("q", "reuses a sequence")
	s.Work(harness.RestoredJobs - 200 + 1)
	s.Agent.App("c").WantEmpty()
}
