package capsule

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

// trialTime is how long a job must run to end a trial. A healthy capsule that bad jobs have made failing needs less to
// regain its consumer priority: maxProbePause, healthyRunTime and a heartbeat.
const trialTime = 4 * time.Second

// trial limits a capsule that stands in for a failing one with a higher consumer priority. The jobs may be to blame for
// those failures. So the capsule runs one job at a time, until one succeeds, pauses or has run for trialTime. Otherwise it
// would take all of the next good jobs before the other capsule had tried one.
type trial struct {
	active   bool
	passesAt time.Time // when the running job will have lasted for trialTime; zero if there is none
}

// SetStandsIn tells the capsule whether a failing capsule with a higher consumer priority asks for the queue's jobs.
func (c *Capsule) SetStandsIn(queue string, on bool) {
	c.updateSource(queue, func(s *source, _ time.Time) { s.trial = trial{active: on} })
}

func (t *trial) hasJob() bool { return !t.passesAt.IsZero() }

func (t *trial) noteStart(now time.Time) {
	if t.active {
		t.passesAt = now.Add(trialTime)
	}
}

func (t *trial) noteEnd(how queue.Result) {
	*t = trial{active: t.active && how != queue.Ack && how != queue.Snooze}
}

func (t *trial) advance(now time.Time) {
	if t.hasJob() && !now.Before(t.passesAt) {
		*t = trial{}
	}
}
