package delayed

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func (r *fixture) stream() Stream { return Stream{Now: r.now, Created: time.Unix(1_700_000_000, 0)} }

func (r *fixture) storedJob(delay time.Duration) *Job {
	job := r.job("", delay)
	job.Stored = r.now
	return job
}

func (r *fixture) ran() *Job {
	job := r.storedJob(0)
	r.Enter(job)
	r.Admit(job.Handle, job.Line, 1)
	r.Moved(job.Handle)
	return job
}

func (r *fixture) cancelled(delay time.Duration) *Job {
	job := r.storedJob(delay)
	r.End(job, journal.Cancelled)
	r.Removed(job.Handle)
	return job
}

func (r *fixture) raiseFloorAfter(d time.Duration) {
	r.now = r.now.Add(d)
	r.RaiseFloor(r.stream(), r.now.Add(-FloorMargin))
}

func TestWhichJobsCountAsRevived(t *testing.T) {
	r := newFixture()
	r.maxGone = MaxGone
	ran, soon, nextYear := r.ran(), r.cancelled(time.Hour), r.cancelled(9000*time.Hour)
	r.failover(t)
	expect.Equal(t, "before there is a floor", [...]Revival{r.Revival(ran), r.Revival(soon), r.Revival(nextYear)}, [...]Revival{Suspected, HasEnded, HasEnded})

	r.raiseFloorAfter(2 * time.Hour)
	r.failover(t)
	expect.Equal(t, "with a floor", [...]Revival{r.Revival(ran), r.Revival(soon), r.Revival(nextYear)}, [...]Revival{Suspected, Suspected, HasEnded})
	expect.Equal(t, "the entries", len(r.state.Delayed), 2)
	expect.Equal(t, "an idle queue wants a higher floor", r.WantsFloor(r.now.Add(time.Hour)), false)

	slowClock := r.storedJob(-24 * time.Hour)
	slowClock.Published = r.now.Add(-25 * time.Hour)
	expect.Equal(t, "a new job that was due long ago", r.Revival(slowClock), NotRevived)
	slowClock.Stored = time.Time{}
	expect.Equal(t, "the same without the server's time", r.Revival(slowClock), NotRevived)
}

func TestAFloorEndsWithWhatItRestsOn(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*fixture)
		want  Revival
	}{
		"nothing":                      {func(r *fixture) { r.CheckStream(r.stream()) }, Suspected},
		"a restored stream":            {func(r *fixture) { r.CheckStream(Stream{Now: r.now, Created: r.now}) }, NotRevived},
		"the server's clock goes back": {func(r *fixture) { r.now = r.now.Add(-FloorMargin); r.CheckStream(r.stream()) }, NotRevived},
		"the queue loses its end":      {func(r *fixture) { r.Decide(journal.Op{Kind: journal.Cut, Seq: 1}) }, NotRevived},
	} {
		r := newFixture()
		r.maxGone = MaxGone
		job := r.ran()
		r.raiseFloorAfter(time.Hour)
		r.failover(t)
		c.event(r)
		expect.Equal(t, name, r.Revival(job), c.want)
	}
}

func TestOnlyTheLatestRemovedJobsAreRemembered(t *testing.T) {
	r := newFixture()
	r.maxGone = 10
	ran, first, last := r.ran(), r.cancelled(time.Hour), new(Job)
	for range 1000 {
		last = r.cancelled(time.Hour)
	}
	expect.Equal(t, "the entries", len(r.state.Delayed), 11)
	r.failover(t)
	expect.Equal(t, "the verdicts", [...]Revival{r.Revival(ran), r.Revival(first), r.Revival(last)}, [...]Revival{Suspected, NotRevived, HasEnded})
}

func TestTheFloorRisesAlthoughAFullListHasDroppedTheJobsBelowIt(t *testing.T) {
	r := newFixture()
	r.maxGone = 5
	first := r.ran()
	for range 20 {
		r.ran()
		r.raiseFloorAfter(FloorMargin / 10)
	}
	r.failover(t)
	expect.Equal(t, "the verdict", r.Revival(first), Suspected)
	r.raiseFloorAfter(time.Hour)
	expect.Equal(t, "an idle queue wants a higher floor", r.WantsFloor(r.now.Add(time.Hour)), false)
}
