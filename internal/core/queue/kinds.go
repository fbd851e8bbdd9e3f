package queue

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/locks"
)

// The lock gate finds the jobs of a paused kind, sets them aside, and bounds the scan.
const (
	// noLock names the wait list for such jobs if they need no lock. No header holds a line break.
	noLock = "\n"
	// rereadScanUnits is how many jobs of a scan one retry counts as. Retries are read one by one.
	rereadScanUnits = 16
)

// pauseKinds replaces the set of paused kinds. If jobs of a resumed kind were set aside, it resets the backlog as
// [Queue.Define] does. That puts them back in their order, and they are read in bulk instead of one by one.
func (q *Queue) pauseKinds(kinds []api.PausedKind) {
	before := q.locks.pausedKinds
	q.locks.pausedKinds = map[string]locks.Stop{}
	for _, paused := range kinds {
		stop, known := before[paused.Kind]
		if !known {
			q.locks.lastStop++
			stop = q.locks.lastStop
		}
		q.locks.pausedKinds[paused.Kind] = stop
	}
	for kind, stop := range before { // order does not matter: any kind decides
		if !q.locks.isPaused(kind) && q.locks.table.Stopped(stop) > 0 {
			q.Define(q.def)
			return
		}
	}
}

// HasPausedKinds reports whether an operator has paused any kind of job.
func (q *Queue) HasPausedKinds() bool { return len(q.locks.pausedKinds) > 0 }

// stopIfPaused sets aside the job whose turn has come if its kind is paused, and reports whether it did. The job keeps a
// lock that it holds. If it still needs one, it keeps its place in that lock's order, but other tenants can take the lock.
func (q *Queue) stopIfPaused(s *share, m *Message) bool {
	g := &q.locks
	if !g.isPaused(m.Kind) {
		return false
	}
	if s.parkedLast = g.jobs.IsReady(m.Seq) || g.table.IsBlocked(m.Seq); s.parkedLast {
		g.scanned += rereadScanUnits + m.Size/scanUnit
	}
	g.setAside(s, m)
	g.table.Forget(m.Seq)
	job := g.jobOf(s, m)
	job.Lock, job.Limit, job.Stop = cmp.Or(g.neededLock(m), noLock), 0, g.pausedKinds[m.Kind]
	g.table.Block(job)
	q.refresh(s)
	return true
}

// mayBeOfPausedKind reports whether the kind of a running job is paused, or could be. The queue does not know the kinds
// of the jobs that an earlier leader has started.
func (q *Queue) mayBeOfPausedKind(j *jobs.Job) bool {
	return q.HasPausedKinds() && (q.locks.isPaused(q.usage.kindOf[j.Seq]) || j.Since.Time().Before(q.usage.queue.Since))
}

func (g *LockGate) isPaused(kind string) bool { return g.pausedKinds[kind] != 0 }

// countStopped returns how many jobs of a paused kind the queue has found so far.
func (g *LockGate) countStopped(kind string) int { return g.table.Stopped(g.pausedKinds[kind]) }

// heldKinds returns status entries for the n paused kinds with the most waiting jobs.
func (g *LockGate) heldKinds(n int) (list []Held) {
	for _, kind := range slices.Sorted(maps.Keys(g.pausedKinds)) {
		if waiting := g.countStopped(kind); waiting > 0 {
			list = append(list, *heldByKind(kind, waiting))
		}
	}
	slices.SortStableFunc(list, func(a, b Held) int { return b.Waiting - a.Waiting })
	return list[:min(len(list), n)]
}

// heldKindsOf returns status entries for the paused kinds of which the tenant with the given key has jobs. It knows the
// jobs that are set aside, and the next one of each level.
func (q *Queue) heldKindsOf(key string, t *tenant) (list []Held) {
	for _, kind := range slices.Sorted(maps.Keys(q.locks.pausedKinds)) {
		waiting := 0
		for _, s := range t.shares {
			waiting += q.locks.table.StoppedOf(q.locks.pausedKinds[kind], s.locks, key)
			if m, _ := q.firstMessage(s); m != nil && m.Kind == kind && q.keyOf(s, m.Line) == key {
				waiting++
			}
		}
		if waiting > 0 {
			list = append(list, *heldByKind(kind, waiting))
		}
	}
	return list
}

func heldByKind(kind string, waiting int) *Held {
	return explain(Held{Kind: kind, Waiting: waiting, Because: HeldByPause}, fmt.Sprintf("the kind %q is paused", kind))
}
