package overview

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// halfLife is that of the leader's recent figures; see [api.Usage].
	halfLife = 30 * time.Second
	// resumeMemory is how long after a resume the leader's figures can still show what came before it.
	resumeMemory = 20 * halfLife
)

// resumes holds the usage of the paused and the recently resumed kinds, by kind. The leader's figures for such a kind
// still include the failures for which it was paused.
type resumes map[string]sinceResume

// sinceResume is what a kind has done since it was last seen paused.
type sinceResume struct {
	recent           recentUsage
	last             api.KindStat // the previous reading
	readAt, pausedAt time.Time
}

// advance returns the usage after another reading of the queue's kinds.
func (before resumes) advance(kinds []api.KindStat, now time.Time) resumes {
	after := resumes{}
	for _, k := range kinds {
		r, known := before[k.Kind]
		switch {
		case k.Paused:
			after[k.Kind] = sinceResume{last: k, readAt: now, pausedAt: now}
		case known && now.Sub(r.pausedAt) < resumeMemory && k.Ended >= r.last.Ended && k.Failed >= r.last.Failed: // a new leader counts from zero
			left := math.Exp2(-now.Sub(r.readAt).Seconds() / halfLife.Seconds())
			r.recent = recentUsage{
				held:   left*r.recent.held + max(k.WorkerSeconds-r.last.WorkerSeconds, 0),
				ended:  left*r.recent.ended + float64(k.Ended-r.last.Ended),
				failed: left*r.recent.failed + float64(k.Failed-r.last.Failed),
			}
			r.last, r.readAt = k, now
			after[k.Kind] = r
		}
	}
	return after
}
