package status

import (
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// This file converts the job counts of a queue's leader into the status that operators see.
//
// The leader counts the jobs that are in the queue. Delayed jobs stay in a separate stream until they are due, so they
// are counted separately and added to each priority level.
//
// It guarantees this:
//
//   - A status has the levels of the definition that the caller passes, even if the leader uses another definition.
//     Every job is counted once.
//   - Delayed includes the jobs that wait for a retry, and Retrying is the number of those jobs.
//
// Its limits:
//
//   - The two counts are not taken at the same moment. A job that becomes due between them can be missed, or counted
//     twice.

// statusOf builds a queue's status from the leader's job counts n and the counts of delayed jobs. delayed must have one
// entry for each priority level of def.
//
// While a new definition is being rolled out, the leader may have more or fewer levels than def. Jobs at its extra
// levels are counted at the lowest level.
func statusOf(def config.Queue, n *queue.Numbers, delayed []uint64) *api.QueueStatus {
	q := &api.QueueStatus{
		Name: def.Name, Levels: def.Levels, Bytes: n.Bytes, HeldBack: append([]api.HeldBack{}, n.Held...),
		LevelStats: make([]api.LevelStat, def.Levels), Keys: []api.KeyStat{}, KeysTotal: n.Total, Lost: n.Lost, Usage: n.Usage,
	}
	for i, counted := range n.Levels {
		addLevel(&q.LevelStats[min(i, def.Levels-1)], counted)
		q.Stored += uint64(counted.Waiting + counted.InFlight + counted.Later)
	}
	for i := range q.LevelStats {
		level := &q.LevelStats[i]
		level.Priority = i
		level.Delayed = level.Retrying + delayed[i]
		if i < len(def.LevelNames) {
			level.Name = def.LevelNames[i]
		}
		q.Waiting += level.Waiting
		q.InFlight += level.InFlight
		q.Delayed += level.Delayed
		q.Retrying += level.Retrying
		q.PausedJobs += level.PausedJobs
		q.Runnable += level.Runnable
		q.OldestAgeSeconds = max(q.OldestAgeSeconds, level.OldestAgeSeconds)
	}
	if !n.OldestRunnable.IsZero() {
		q.OldestRunnableSeconds = max(time.Since(n.OldestRunnable).Seconds(), 0)
	}
	if n.Suggestion != "" {
		q.Warnings = append(q.Warnings, n.Suggestion)
	}
	return q
}

// addLevel adds the leader's job counts for one priority level to level.
func addLevel(level *api.LevelStat, counted queue.LevelNumbers) {
	level.Waiting += uint64(counted.Waiting)
	level.InFlight += uint64(counted.InFlight)
	level.Retrying += uint64(counted.Later)
	level.PausedJobs += uint64(counted.Paused)
	level.Runnable += uint64(counted.Runnable)
	level.Usage = counted.Usage
	if !counted.Oldest.IsZero() {
		level.OldestAgeSeconds = max(level.OldestAgeSeconds, time.Since(counted.Oldest).Seconds())
	}
}
