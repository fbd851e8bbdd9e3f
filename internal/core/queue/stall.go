package queue

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// stallAfter is how long nothing must have happened before that is reported. The warnings spell it out.
	stallAfter = 5 * time.Minute
	// namedHolders is how many tenants a warning names.
	namedHolders = 3
)

// stall holds the times that show whether a queue has stopped working.
type stall struct {
	activeAt     journal.Instant // when a job last started, ended or made progress, or else when the queue was loaded
	waitingSince journal.Instant // since when jobs have needed nothing but a slot; 0 if none does
}

// NoteProgress tells the queue that a running job has shown that it does not hang.
func (q *Queue) NoteProgress(now time.Time) {
	q.advance(now)
	q.stall.activeAt = q.at
}

// watchStall updates the queue's stall. Call it once a second, after recount.
func (q *Queue) watchStall() {
	runnable := 0
	for level := range q.def.Levels {
		runnable += q.runnableIn(level)
	}
	q.stall.activeAt, q.stall.waitingSince = cmp.Or(q.stall.activeAt, q.at), cmp.Or(q.stall.waitingSince, q.at)
	if runnable == 0 || q.queueHolds(0)&^holds.CountingSlots != 0 {
		q.stall.waitingSince = 0
	}
}

// isInactive reports whether no job has started, ended or made progress for stallAfter.
func (q *Queue) isInactive() bool {
	return q.stall.activeAt != 0 && q.at.Sub(q.stall.activeAt) >= stallAfter
}

// isStalled reports whether the queue has been inactive for stallAfter, although jobs needed nothing but a slot.
func (q *Queue) isStalled() bool {
	return q.isInactive() && q.stall.waitingSince != 0 && q.at.Sub(q.stall.waitingSince) >= stallAfter
}

// Stall describes a queue in which no job has started, ended or made progress for five minutes.
type Stall struct {
	// Waiting is true if jobs have needed nothing but a slot for all that time.
	Waiting bool `json:"waiting,omitempty"`
	// Holders says which tenants hold the slots, and what to do if their jobs hang. It is "" if no job runs.
	Holders string `json:"holders,omitempty"`
	// WithinTimeout is true if each of those jobs has a timeout that has not passed. The operator expects such jobs.
	WithinTimeout bool `json:"within_timeout,omitempty"`
	// Warning is set if other tenants wait for those slots, unless WithinTimeout is true.
	Warning string `json:"warning,omitempty"`
}

// describeStall returns the queue's stall, or the zero value. Call recount first.
func (q *Queue) describeStall() (s Stall) {
	if !q.isInactive() {
		return s
	}
	running, withinTimeout := map[string]int{}, true
	for j := range q.inFlight() {
		running[q.keyOf(shareOfJob(j), j.Subject)]++
		withinTimeout = withinTimeout && q.isWithinTimeout(j)
	}
	if s.Waiting = q.isStalled(); len(running) == 0 {
		return s
	}
	keys := slices.SortedFunc(maps.Keys(running), func(a, b string) int { return cmp.Or(running[b]-running[a], cmp.Compare(a, b)) })
	var parts []string
	for _, key := range keys[:min(len(keys), namedHolders)] {
		holder := fmt.Sprintf("tenant %q holds", key)
		if key == "" {
			holder = "jobs without a tenant hold"
		}
		parts = append(parts, fmt.Sprint(holder, " ", running[key]))
	}
	s.Holders = fmt.Sprintf("Of its %d busy slots, %s. If these jobs hang, restart their workers%s",
		q.jobs.InFlight(), strings.Join(parts, ", "), q.slotRemedies(". For later jobs, ", keys[0]))
	s.WithinTimeout = withinTimeout
	if s.Waiting && !withinTimeout && q.othersWait(keys[0]) {
		s.Warning = fmt.Sprintf("queue %s: no job has started or ended for five minutes, while other tenants wait. %s", q.def.Name, s.Holders)
	}
	return s
}

// isWithinTimeout reports whether the running job j has a timeout that has not passed. For a job that started without one,
// the queue's present setting counts.
func (q *Queue) isWithinTimeout(j *jobs.Job) bool {
	return q.at.Sub(j.Since) < cmp.Or(q.state.Out[j.Seq].Terms.Timeout, q.def.Timeout)
}

// othersWait reports whether a tenant other than the given one has a job that needs nothing but a slot.
func (q *Queue) othersWait(key string) bool {
	if q.keyed {
		return slices.ContainsFunc(q.totals.byAge.top(2), func(t *tenant) bool { return t.key != key })
	}
	largest, _ := q.largestKeys(busiestKeys)
	return slices.ContainsFunc(largest, func(other string) bool { return other != key && q.keyNumbers(other, math.MaxInt).Runnable > 0 })
}
