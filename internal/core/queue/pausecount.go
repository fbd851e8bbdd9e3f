package queue

import "github.com/fairlead/fairlead/internal/core/jobs"

// pauseCount counts, for status reports, the jobs that have paused between their steps and cannot resume yet.
type pauseCount struct {
	byLevel []int
	byKey   map[string]int32
}

func newPauseCount(levels int) pauseCount {
	return pauseCount{byLevel: make([]int, levels), byKey: map[string]int32{}}
}

// countPaused implements [jobs.Table.OnPause].
func (q *Queue) countPaused(j *jobs.Job, n int) {
	c, key := &q.pausedJobs, q.keyOf(shareOfJob(j), j.Subject)
	c.byLevel[j.Group.Level] += n
	if c.byKey[key] += int32(n); c.byKey[key] == 0 {
		delete(c.byKey, key)
	}
}
