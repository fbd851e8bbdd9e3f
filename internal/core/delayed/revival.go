package delayed

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// FloorMargin is how far the floor stays behind the server's clock, for publishes that are still on their way. It covers
	// the six minutes that a write may take.
	FloorMargin = 7 * time.Minute
	// minFloorAge is how close the server's clock may come to the floor before it counts as having gone back.
	minFloorAge = 30 * time.Second
	// MaxGone limits the removed jobs above the floor that the table remembers, in each of its two lists.
	MaxGone = 1 << 14
	// GoneBytes is about what each of them takes in a snapshot.
	GoneBytes = 120
)

// Stream describes the stream of delayed jobs, by the server's clock.
type Stream struct {
	Now     time.Time `json:"now"`
	Created time.Time `json:"created"`
}

// Revival says whether a job had already left the stream of delayed jobs once.
type Revival uint8

// The results of [Table.Revival].
const (
	NotRevived Revival = iota
	Suspected          // it has either entered the queue or ended before, unless a clock or a listing has misled the table
	HasEnded           // the journal has its end
)

// goneJobs lists the names of the journal's entries for removed jobs above the floor, in the order of their removal. The
// floor soon passes those that were due. They have their own list, so that they do not displace the jobs that were
// cancelled long before their time, or the reverse.
type goneJobs struct{ due, early []string }

func (t *Table) listFor(due journal.Instant) *[]string {
	if due > t.owner.Now().Add(FloorMargin) {
		return &t.gone.early
	}
	return &t.gone.due
}

// noteGone remembers that a job has left the stream, until the floor passes it. A full list drops its oldest job, whose
// file the server is the most likely to have compacted.
func (t *Table) noteGone(handle, why string) {
	at, _ := names.ParseHandle(handle)
	name, due := journal.GonePrefix+handle, journal.InstantOf(at)
	if _, known := t.state.Delayed[name]; known {
		return
	}
	list := t.listFor(due)
	*list = append(*list, name)
	t.owner.Decide(journal.Op{Kind: journal.Delay, Line: name, Delayed: &journal.Delayed{At: due, Why: why, Removed: true}})
	for dropped := 0; len(*list) > t.owner.MaxGone() && dropped < 2; dropped++ { // two, so that a lower limit is reached
		t.owner.Decide(journal.Op{Kind: journal.Delay, Line: (*list)[0]})
		*list = (*list)[1:]
	}
}

// CheckStream drops the floor if it does not describe the stream: that was restored or created again, or the server's
// clock has gone back. Call it before [Table.Revival] and [Table.WantsFloor].
func (t *Table) CheckStream(s Stream) {
	floor, ok := t.state.Delayed[journal.FloorEntry]
	if ok && (floor.Published != journal.InstantOf(s.Created) || journal.InstantOf(s.Now) < floor.At.Add(minFloorAge)) {
		t.owner.Decide(journal.Op{Kind: journal.Delay, Line: journal.FloorEntry})
	}
}

// WantsFloor reports whether a floor at the given time would pass a removed job. Otherwise it is not raised, so that an idle
// queue writes nothing.
func (t *Table) WantsFloor(at time.Time) bool {
	passed := func(name string) bool { return t.state.Delayed[name].At <= journal.InstantOf(at) }
	hasDropped := len(t.gone.due) > 0 && len(t.gone.due) >= t.owner.MaxGone() // only the floor can guard those jobs
	return hasDropped && journal.InstantOf(at) > t.state.Delayed[journal.FloorEntry].At ||
		slices.ContainsFunc(t.gone.due, passed) || slices.ContainsFunc(t.gone.early, passed)
}

// RaiseFloor records that the stream has no job that was stored and due by the given time.
func (t *Table) RaiseFloor(s Stream, to time.Time) {
	if journal.InstantOf(to) < t.state.Delayed[journal.FloorEntry].At || !t.WantsFloor(to) {
		return
	}
	floor := &journal.Delayed{At: journal.InstantOf(to), Published: journal.InstantOf(s.Created), Removed: true}
	t.owner.Decide(journal.Op{Kind: journal.Delay, Line: journal.FloorEntry, Delayed: floor})
	passed := func(name string) bool { return !t.state.Delayed[name].Removed }
	t.gone.due, t.gone.early = slices.DeleteFunc(t.gone.due, passed), slices.DeleteFunc(t.gone.early, passed)
}

// Revival reports whether a due job is in the stream only because NATS has forgotten its deletion. It changes nothing. The
// floor applies only to a job that has the server's time of its publish, because a new job can be due long ago.
func (t *Table) Revival(job *Job) Revival {
	if d := t.Get(job.Handle); d.Removed || isDecided(&d) { // Enter knows more about this job
		return NotRevived
	}
	if gone, ok := t.state.Delayed[journal.GonePrefix+job.Handle]; ok && gone.Why != "" {
		return HasEnded
	} else if ok {
		return Suspected
	}
	due, _ := names.ParseHandle(job.Handle)
	floor, ok := t.state.Delayed[journal.FloorEntry]
	if ok && !job.Stored.IsZero() && max(journal.InstantOf(due), journal.InstantOf(job.Stored)) <= floor.At {
		return Suspected
	}
	return NotRevived
}

// StoredAt returns when the job was published: by the server's clock if that is known, and otherwise by its agent's.
func (j *Job) StoredAt() time.Time { return cmp.Or(j.Stored, j.Published) }
