package ids

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// All jobs in these tests have the tenant "a" and the id "x".
const (
	idKey  = "a:x"
	window = 2 * time.Minute
)

// fixture is a registry and its owner.
type fixture struct {
	*Registry
	now     time.Time
	known   uint64
	running uint64
}

func newFixture() *fixture {
	f, state := &fixture{now: time.Unix(1_797_500_000, 0)}, journal.NewState()
	f.Registry = New(state, delayed.New(state, f), f)
	return f
}

func (f *fixture) Decide(op journal.Op)            { f.state.Apply(&op) }
func (f *fixture) Now() journal.Instant            { return journal.InstantOf(f.now) }
func (f *fixture) Known() uint64                   { return f.known }
func (f *fixture) DedupWindow() time.Duration      { return window }
func (f *fixture) MaxGone() int                    { return 0 }
func (f *fixture) Pending(seq uint64) bool         { return seq != f.running && !f.state.Finished.Has(seq) }
func (f *fixture) Replace(seq uint64, _, _ string) { f.end(&Job{Seq: seq}, journal.Replaced) }

func (f *fixture) pass(d time.Duration) { f.now = f.now.Add(d) }

func (f *fixture) end(job *Job, why string) {
	if job.Seq == 0 {
		f.EndDelayed(&job.Job, why)
		return
	}
	f.Decide(journal.Op{Kind: journal.Done, Seq: job.Seq, Why: why})
	f.Finished(job, why)
}

// store returns a job that is published one second after the previous one.
func (f *fixture) store(delay time.Duration) *Job {
	f.pass(time.Second)
	job := &Job{Line: "p0.a", ID: "x", Published: f.now}
	if delay > 0 {
		job.Handle = names.NewHandle(f.now.Add(delay))
		return job
	}
	f.known++
	job.Seq = f.known
	return job
}

func (f *fixture) publishVersion(delay, within time.Duration) *Job {
	job := f.store(delay)
	newest := journal.Newest{Turn: f.Newest(idKey).Turn + 1, Seq: job.Seq, Line: job.Line, Handle: job.Handle, Since: f.now}
	job.Version = &Replacement{Newest: newest, ID: idKey, Within: within}
	f.Published(job.Version)
	return job
}

// enter moves a delayed job into the queue, unless it has ended.
func (f *fixture) enter(job *Job) {
	if f.Judge(job); job.Seq == 0 && f.delayed.Enter(&job.Job) {
		f.known++
		job.Seq = f.known
		f.delayed.Admit(job.Handle, job.Line, job.Seq)
		f.Judge(job)
	}
}

// fates says for each job whether it has ended, runs once without a retry, or runs as usual.
func (f *fixture) fates(jobs ...*Job) string {
	var list []string
	for _, job := range jobs {
		switch f.enter(job); {
		case f.hasEnded(job):
			list = append(list, "ended")
		case f.state.Stale[job.Seq]:
			list = append(list, "once")
		default:
			list = append(list, "runs")
		}
	}
	return fmt.Sprint(list)
}

// withAllDelays runs a test for each way in which two jobs can be delayed or not.
func withAllDelays(t *testing.T, test func(t *testing.T, f *fixture, first, second time.Duration)) {
	for _, first := range []time.Duration{0, time.Second} {
		for _, second := range []time.Duration{0, time.Second} {
			t.Run(fmt.Sprint(first, second), func(t *testing.T) { test(t, newFixture(), first, second) })
		}
	}
}

func TestAVersionReplacesOnlyOlderJobs(t *testing.T) {
	withAllDelays(t, func(t *testing.T, f *fixture, others, own time.Duration) {
		olderVersion, older := f.publishVersion(others, 0), f.store(others)
		version, newer := f.publishVersion(own, 0), f.store(others)
		expect.Equal(t, "the jobs", f.fates(olderVersion, older, version, newer), "[ended ended runs runs]")
		expect.Equal(t, "the jobs that are marked as stale", len(f.state.Stale), 0)
		expect.Equal(t, "the newest version", f.Newest(idKey).Seq, version.Seq)
		expect.Equal(t, "the start of its wait", f.Newest(idKey).Since, olderVersion.Published)

		for _, swept := range []*Job{olderVersion, version} {
			f.Swept(idKey, swept.Version.Turn)
			_, sweeping := f.Sweeping(idKey)
			expect.Equal(t, "the sweep goes on", sweeping, swept != version)
		}
	})
}

func TestAVersionInheritsTheWaitOfAnOrdinaryJob(t *testing.T) {
	withAllDelays(t, func(t *testing.T, f *fixture, first, second time.Duration) {
		running, waiting := f.store(0), f.store(first)
		f.running = running.Seq
		f.publishVersion(second, time.Minute)
		expect.Equal(t, "the jobs", f.fates(running, waiting), "[once ended]")
		expect.Equal(t, "the start of the wait", f.Newest(idKey).Since, waiting.Published)
		expect.Equal(t, "the running job is superseded", f.StandingOf(Holder{running.Seq, idKey}).Superseded, true)
	})
}

func TestJobsAtTheirMaximumWaitRunOnce(t *testing.T) {
	withAllDelays(t, func(t *testing.T, f *fixture, first, second time.Duration) {
		jobs := []*Job{f.publishVersion(first, time.Second), f.publishVersion(first, time.Second), f.publishVersion(second, time.Second)}
		expect.Equal(t, "the jobs", f.fates(jobs...), "[once once runs]")
	})
}

func TestCancellingTheNewestVersionFreesTheID(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Hour} {
		f := newFixture()
		holder := Holder{f.publishVersion(0, 0).Seq, idKey}
		replaced, newest := f.publishVersion(time.Hour, 0), f.publishVersion(delay, 0)
		expect.Equal(t, "withdrawn before", f.StandingOf(holder).Withdrawn, 0)
		expect.Equal(t, "taken before", f.ClaimOn(idKey, replaced.Handle).Taken, true)
		f.end(newest, journal.Cancelled)
		expect.Equal(t, "withdrawn afterwards", f.StandingOf(holder).Withdrawn, max(holder.Seq, newest.Seq))
		expect.Equal(t, "the claim afterwards", f.ClaimOn(idKey, replaced.Handle), Claim{})
	}
}

func TestADelayedJobHoldsItsIDUntilItIsCancelled(t *testing.T) {
	f := newFixture()
	placeholder := f.store(0)
	f.end(placeholder, journal.Cancelled)
	holder := Holder{placeholder.Seq, idKey}
	f.Expect(idKey)
	f.ForgetWithdrawn(0)
	expect.Equal(t, "expected at once", f.StandingOf(holder).Expected, true)
	f.pass(ExpectedFor)
	expect.Equal(t, "expected later", f.StandingOf(holder).Expected, false)

	job := f.store(time.Hour)
	expect.Equal(t, "the holder that JetStream names", f.ClaimOn(idKey, job.Handle).Holder, job.Handle)
	expect.Equal(t, "the first claim", f.Claim(&job.Job, ""), Claim{})
	f.Expect(idKey)
	taken := Claim{Taken: true, Holder: job.Handle, Line: job.Line}
	expect.Equal(t, "the standing", f.StandingOf(holder), Standing{Withdrawn: holder.Seq, Delayed: taken})
	expect.Equal(t, "a duplicate's claim", f.Claim(&f.store(time.Hour).Job, ""), taken)
	f.end(job, journal.Cancelled)
	expect.Equal(t, "the claim after a cancellation", f.ClaimOn(idKey, job.Handle), Claim{})
}

func TestCancellingARetriedDeadLetterFreesTheID(t *testing.T) {
	for _, c := range []struct {
		retried bool
		why     string
		age     time.Duration
		frees   bool
	}{{true, journal.Cancelled, window, true}, {true, journal.Cancelled, window + 1, false}, {true, journal.Dead, 0, false}, {false, journal.Cancelled, 0, false}} {
		f := newFixture()
		dead, retry := f.store(0), f.store(0)
		f.end(dead, journal.Dead)
		retry.Retried = c.retried
		f.pass(c.age)
		f.end(retry, c.why)
		f.ForgetWithdrawn(dead.Seq)
		expect.Equal(t, fmt.Sprint(c), f.StandingOf(Holder{dead.Seq, idKey}).Withdrawn > 0, c.frees)
		f.ForgetWithdrawn(retry.Seq)
		expect.Equal(t, "the remaining entries", len(f.state.Newest), 0)
	}
}

func TestOnePublisherAtATimeReservesAnID(t *testing.T) {
	for name, c := range map[string]struct {
		releasedBy string
		later      time.Duration
		free       bool
	}{
		"just before the end":         {later: ReservedFor - 1},
		"at the end":                  {later: ReservedFor, free: true},
		"released by its owner":       {releasedBy: "first", free: true},
		"released by another":         {releasedBy: "second"},
		"by a clock that is ahead":    {later: -ReservedFor},
		"by a clock that is far away": {later: -ReservedFor - 1, free: true},
	} {
		f := newFixture()
		for range 2 {
			expect.Equal(t, name+": the owner", f.Reserve(idKey, "first"), true)
		}
		f.Release(idKey, c.releasedBy)
		f.ForgetWithdrawn(0)
		f.pass(c.later)
		expect.Equal(t, name, f.Reserve(idKey, "second"), c.free)
		f.pass(2 * ReservedFor)
		f.ForgetWithdrawn(0)
		expect.Equal(t, name+": the remaining reservations", len(f.state.IDs.Reserved), 0)
	}
}

func TestTheOldestOverdueJobsStayListedUntilTheyEnter(t *testing.T) {
	f := newFixture()
	var jobs []*Job
	var handles []string
	for range maxKeptBefore + 1 {
		job := f.store(time.Minute)
		jobs, handles = append(jobs, job), append(handles, job.Handle)
	}
	newest := &journal.Newest{KeptBefore: strings.Join(handles[:maxKeptBefore], " "), Kept: handles[maxKeptBefore]}
	expect.Equal(t, "a full list", f.keptBefore(newest, f.now), newest.KeptBefore)
	f.enter(jobs[0])
	expect.Equal(t, "the list after one has entered", f.keptBefore(newest, f.now), strings.Join(handles[1:], " "))
	expect.Equal(t, "the list much later", f.keptBefore(newest, f.now.Add(time.Hour)), "")
}

// storeVersion stores a version whose publisher does not tell the leader.
func (f *fixture) storeVersion(delay time.Duration) *Job {
	job := f.store(delay)
	job.Version = &Replacement{Turn: f.Newest(idKey).Turn + 1, Since: f.now, ID: idKey}
	return job
}

func TestAnUnannouncedVersionIsOrderedBySequenceUnlessItWasDelayed(t *testing.T) {
	f := newFixture()
	older, version, newer := f.store(0), f.storeVersion(0), f.store(0)
	newer.Published = older.Published
	expect.Equal(t, "by sequence", f.fates(version, older, newer), "[runs ended runs]")

	f = newFixture()
	older, version, newer = f.store(0), f.storeVersion(time.Hour), f.store(0)
	version.Seq = 9
	expect.Equal(t, "by time", f.fates(version, older, newer), "[runs ended runs]")
}

func TestAVersionThatHasEndedReplacesNothing(t *testing.T) {
	f := newFixture()
	older, version := f.store(0), f.storeVersion(0)
	f.end(version, journal.Cancelled)
	expect.Equal(t, "the jobs", f.fates(version, older), "[ended runs]")
}

func TestARetriedVersionKeepsTheSweepOfTheLastOne(t *testing.T) {
	f := newFixture()
	older := f.store(0)
	f.publishVersion(0, 0)
	newer, retried := f.store(0), f.storeVersion(0)
	retried.Retried = true
	expect.Equal(t, "the jobs", f.fates(retried, older, newer), "[runs ended runs]")
}

func TestAReplacedDelayedVersionKeepsItsKindAndTime(t *testing.T) {
	f := newFixture()
	f.publishVersion(0, 0)
	version := f.storeVersion(time.Hour)
	version.Kind = "mail"
	f.Judge(version)
	f.publishVersion(0, 0)
	ended := f.delayed.Get(version.Handle)
	expect.Equal(t, "the kind", ended.Kind, "mail")
	expect.Equal(t, "the time", ended.Published, journal.InstantOf(version.Published))
}

func TestASecondCopyOfAVersionDoesNotTakeItsPlace(t *testing.T) {
	f := newFixture()
	version := f.publishVersion(time.Second, 0)
	f.enter(version)
	second := *version
	second.Seq++
	f.Judge(&second)
	expect.Equal(t, "the newest version", f.Newest(idKey).Seq, version.Seq)
}
