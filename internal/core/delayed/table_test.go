package delayed

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

const window = 2 * time.Minute

// fixture is a table and its owner.
type fixture struct {
	*Table
	now     time.Time
	maxGone int // 0 in the tests that count the other entries
}

func newFixture() *fixture {
	r := &fixture{now: time.Unix(1_797_500_000, 0)}
	r.Table = New(journal.NewState(), r)
	return r
}

func (r *fixture) Decide(op journal.Op)       { r.state.Apply(&op) }
func (r *fixture) Now() journal.Instant       { return journal.InstantOf(r.now) }
func (r *fixture) Known() uint64              { return 0 }
func (r *fixture) DedupWindow() time.Duration { return window }
func (r *fixture) MaxGone() int               { return r.maxGone }

func (r *fixture) job(id string, delay time.Duration) *Job {
	return &Job{Handle: names.NewHandle(r.now.Add(delay)), Line: "p0.a", ID: id, Published: r.now, Due: delay == 0}
}

func (r *fixture) failover(t *testing.T) {
	state, err := journal.DecodeState(r.state.Encode())
	if err != nil {
		t.Fatal(err)
	}
	r.Table = New(state, r)
}

func (r *fixture) pass(d time.Duration) {
	r.now = r.now.Add(d)
	for turn := 0; !r.Upkeep(1024); turn = testloop.Next(turn) {
	}
}

func TestAJobThatEntersLeavesNoEntry(t *testing.T) {
	r := newFixture()
	job := r.job("", 0)
	if !r.Enter(job) || !r.Admit(job.Handle, job.Line, 7) || r.Admit(job.Handle, job.Line, 8) {
		t.Fatal("it does not enter exactly once")
	}
	r.Moved(job.Handle)
	if n := len(r.state.Delayed) + len(r.Removals()); n != 0 {
		t.Errorf("%d entries and removals are left", n)
	}
	if r.End(job, journal.Cancelled) {
		t.Error("a read from before the move has cancelled it")
	}
}

func TestAJobThatEntersAgainKeepsItsEntryUnlessItsCopyWasRefused(t *testing.T) {
	for refused, want := range map[bool]int{false: 1, true: 0} {
		r := newFixture()
		job := r.job("", 0)
		r.Enter(job)
		job.Refused = refused
		r.Enter(job)
		r.Moved(job.Handle)
		expect.Equal(t, fmt.Sprint("the entries, after a refusal: ", refused), len(r.state.Delayed), want)
	}
}

func TestOnlyAJobThatMayBeClaimedLateKeepsItsEntryForThat(t *testing.T) {
	r := newFixture()
	old := r.job("x", 0)
	r.pass(window)
	holder, unclaimed, loose := r.job("x", 0), r.job("x", 0), r.job("x", 0)
	loose.Loose = true
	r.Hold(holder)
	for i, job := range []*Job{old, holder, unclaimed, loose} {
		r.Enter(job)
		r.Admit(job.Handle, job.Line, uint64(i+1))
		r.Moved(job.Handle)
	}
	if r.pass(window); len(r.state.Delayed) != 1 || r.state.Delayed[unclaimed.Handle].Seq != 3 {
		t.Errorf("the entries are %+v", r.state.Delayed)
	}
}

func TestAnOriginalIsRemovedUnderAnyLeader(t *testing.T) {
	r := newFixture()
	cancelled, entered := r.job("", time.Hour), r.job("", 0)
	r.End(cancelled, journal.Cancelled)
	r.Enter(entered)
	r.Admit(entered.Handle, entered.Line, 7)
	if r.pass(moverTimeout); len(r.Removals()) != 2 {
		t.Error("a mover's silence leaves an original")
	}
	r.failover(t)
	list := r.Removals()
	for _, one := range list {
		r.Removed(one.Handle)
	}
	if r.failover(t); len(list) != 2 || len(r.Removals()) != 0 {
		t.Errorf("the second leader removes %v, or the third one something", list)
	}
}

func TestAHandleSpeaksOnlyOfItsOwnSubject(t *testing.T) {
	r := newFixture()
	job := r.job("", 0)
	r.Enter(job)
	if !r.Admit(job.Handle, "p0.other", 7) || !r.Admit(job.Handle, job.Line, 8) {
		t.Error("another tenant's message has taken the job's place")
	}
}

func TestAnIDIsHeldForItsWindow(t *testing.T) {
	r := newFixture()
	soon, late := r.job("soon", time.Second), r.job("late", time.Hour)
	r.Hold(soon)
	r.Hold(late)
	loose := r.job("loose", time.Second)
	loose.Loose = true
	r.Hold(loose)
	r.failover(t)
	if r.pass(window - time.Second); len(r.state.Delayed) != 2 {
		t.Errorf("%d entries", len(r.state.Delayed))
	}
	if holder, _ := r.Holder("a:soon"); holder != soon.Handle {
		t.Errorf("the holder is %q", holder)
	}
	if r.pass(time.Second); len(r.state.Delayed)+len(r.holders) != 0 {
		t.Errorf("left: %v, %v", r.state.Delayed, r.holders)
	}
}

func TestSpareEntriesAreBounded(t *testing.T) {
	longtest.Only(t)
	r := newFixture()
	for i := range maxRetained + 100 {
		job := r.job(fmt.Sprint(i), time.Hour)
		r.End(job, journal.Cancelled)
		r.Removed(job.Handle)
	}
	if r.pass(time.Second); len(r.state.Delayed) != maxRetained {
		t.Errorf("%d entries", len(r.state.Delayed))
	}
	if r.pass(window); len(r.state.Delayed) != 0 {
		t.Errorf("%d entries after the window", len(r.state.Delayed))
	}
}

func TestOtherEntriesDoNotDisplaceAJobThatWasCancelledWhileEntering(t *testing.T) {
	longtest.Only(t)
	r := newFixture()
	job := r.job("", 0)
	r.Enter(job)
	r.End(job, journal.Cancelled)
	r.Removed(job.Handle)
	r.pass(uncertaintyPeriod - window/2) // so that the ids are held for longer
	for i := range maxRetained + 100 {
		r.Hold(r.job(fmt.Sprint(i), time.Hour))
	}
	for range 3 {
		r.pass(Memory)
	}
	expect.Equal(t, "its copy may run", r.Admit(job.Handle, job.Line, 7), false)
	r.state.Finished.Raise(9)
	r.pass(uncertaintyPeriod)
	expect.Equal(t, "the entries in the end", len(r.state.Delayed), 0)
}

func TestAnEntryOutlivesItsOriginalOnlyIfAnotherCopyCanAppear(t *testing.T) {
	enter := func(r *fixture, job *Job) { r.Enter(job); r.Admit(job.Handle, job.Line, 7) }
	cancel := func(r *fixture, job *Job) { r.End(job, journal.Cancelled) }
	for name, c := range map[string]struct {
		delay time.Duration
		do    func(*fixture, *Job)
		kept  bool
	}{
		"it entered":                      {0, enter, false},
		"it entered early":                {time.Hour, enter, true},
		"it entered under two leaders":    {0, func(r *fixture, job *Job) { r.Enter(job); r.failover(t); enter(r, job) }, true},
		"it was cancelled when due":       {0, cancel, false},
		"it was cancelled long before":    {time.Hour, cancel, false},
		"it was cancelled just before":    {time.Second, cancel, true},
		"it was cancelled while entering": {0, func(r *fixture, job *Job) { r.Enter(job); cancel(r, job) }, true},
	} {
		r := newFixture()
		job := r.job("", c.delay)
		c.do(r, job)
		r.Removals()
		r.Removed(job.Handle)
		for range Memory / time.Second {
			r.pass(time.Second)
		}
		if !r.Refuses(job.Handle, job.Line, 8) || r.Refuses(job.Handle, "p0.other", 8) {
			t.Errorf("%s: the wrong copies are refused soon afterwards", name)
		}
		if r.pass(uncertaintyPeriod); r.Refuses(job.Handle, job.Line, 8) != c.kept || len(r.Removals()) > 0 {
			t.Errorf("%s: the entry is %+v", name, r.Get(job.Handle))
		}
		r.state.Finished.Raise(9) // every message that could be a copy has finished
		if r.pass(uncertaintyPeriod); len(r.state.Delayed) > 0 || (len(r.Removals()) == 1) != c.kept {
			t.Errorf("%s: the entry has stayed, or has ended with the wrong removals", name)
		}
	}
}

func TestAJobThatIsNeverCopiedLosesItsEntryAfterADay(t *testing.T) {
	r := newFixture()
	job := r.job("x", 0)
	r.Hold(job)
	r.Enter(job)
	if r.pass(time.Hour); !r.Get(job.Handle).Entering {
		t.Error("the entry has ended with the dedup window")
	}
	if r.pass(maxEnteringTime); len(r.state.Delayed)+len(r.Removals()) > 0 {
		t.Error("the entry has stayed, or the job is to be deleted")
	}
}

func TestAnEndedJobStaysUntilTheLeaderHasRemovedIt(t *testing.T) {
	r := newFixture()
	job := r.job("", 0)
	r.Enter(job)
	r.pass(moverTimeout)
	r.End(job, journal.Cancelled)
	r.Moved(job.Handle)
	r.pass(2 * maxEnteringTime)
	expect.Equal(t, "the job may enter", r.Enter(job), false)
	expect.Equal(t, "the removals", len(r.Removals()), 1)
	r.Removed(job.Handle)
	r.Removed(job.Handle)
	expect.Equal(t, "the timers", r.retained.Len(), 1)
}

func TestAJobThatHasMovedHoldsItsIDAndThenLeavesNothing(t *testing.T) {
	for id, timers := range map[string]int{"": 0, "x": 1} {
		r := newFixture()
		job := r.job(id, 0)
		r.pass(window / 2)
		r.Enter(job)
		r.Admit(job.Handle, job.Line, 1)
		r.Moved(job.Handle)
		r.pass(moverTimeout)
		holder, _ := r.Holder(Key(job.Line, "x"))
		expect.Equal(t, "it holds the id", holder == job.Handle, id != "")
		expect.Equal(t, "the timers", r.retained.Len(), timers)
		r.pass(window)
		expect.Equal(t, "the entries and removals", len(r.state.Delayed)+len(r.Removals()), 0)
	}
}

func TestAJobThatEntersAgainAfterItsRemovalMayHaveTwoCopies(t *testing.T) {
	r := newFixture()
	job := r.job("", 0)
	for _, want := range []bool{false, true} {
		r.Enter(job)
		expect.Equal(t, "the doubt", r.Get(job.Handle).Doubt, want)
		r.Moved(job.Handle)
	}
}

func TestOnlyAWithdrawnJobOfAnOlderAgentGetsANewWindow(t *testing.T) {
	for _, c := range []struct {
		why              string
		olderAgent, want bool
	}{{journal.Cancelled, true, true}, {journal.Cancelled, false, false}, {journal.Replaced, true, false}} {
		r := newFixture()
		job := r.job("x", time.Hour)
		if r.pass(2 * window); c.olderAgent {
			job.Published = time.Time{}
		}
		r.End(job, c.why)
		expect.Equal(t, fmt.Sprintf("%+v", c), r.Get(job.Handle).Holds > r.Now(), c.want)
	}
}

func TestAReadIsOutdatedOnceALaterRemovalIsForgotten(t *testing.T) {
	r := newFixture()
	job, before := r.job("", 0), r.now
	r.pass(time.Minute)
	r.End(job, journal.Cancelled)
	r.Removed(job.Handle)
	after := r.now
	for range 4 * Memory / time.Second {
		r.pass(time.Second)
		if forgotten := r.Get(job.Handle).Why == ""; r.Outdates(before) != forgotten {
			t.Fatalf("after %v, the job is forgotten: %t, but the read is outdated: %t", r.now.Sub(after), forgotten, !forgotten)
		}
	}
	if !r.Outdates(before) || r.Outdates(after) {
		t.Error("only the read from before the removal must be outdated")
	}
	if r.failover(t); !r.Outdates(after) || r.Outdates(r.now) {
		t.Error("only the read from before the term must be outdated")
	}
	if r.pass(-time.Hour); r.Outdates(r.now) {
		t.Error("a new read is outdated after the clock was set back")
	}
}

func TestALateClaimGivesNoIDToACancelledJob(t *testing.T) {
	r := newFixture()
	first, second := r.job("x", time.Hour), r.job("x", time.Hour)
	r.Hold(first)
	for _, job := range []*Job{first, second} {
		r.End(job, journal.Cancelled)
		r.Removed(job.Handle)
	}
	r.failover(t)
	r.Hold(second)
	if _, holder := r.Holder(Key(second.Line, "x")); !r.Withdrawn(&holder) {
		t.Errorf("the id is held by %+v", holder)
	}
}
