package ids

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestWhichMessagesAVersionFollows(t *testing.T) {
	for name, c := range map[string]struct {
		version journal.Newest
		below   uint64
	}{
		"no version":                          {journal.Newest{}, 0},
		"without a delay":                     {journal.Newest{Seq: 9, Published: 1}, 9},
		"delayed, during its sweep":           {journal.Newest{Handle: "h", Published: 1, Sweep: &journal.Sweep{Below: 4}}, 4},
		"due, during its sweep":               {journal.Newest{Seq: 9, Handle: "h", Published: 1, Sweep: &journal.Sweep{Below: 4}}, 4},
		"first seen when it was due":          {journal.Newest{Seq: 9, Handle: "h", Published: 1, Sweep: &journal.Sweep{}}, 9},
		"due, after its sweep":                {journal.Newest{Seq: 9, Handle: "h", Published: 1}, 0},
		"due, from a leader that never swept": {journal.Newest{Seq: 9, Handle: "h"}, 9},
	} {
		for seq := uint64(1); seq <= 10; seq++ {
			if got := (seq < supersededBelow(&c.version)); got != (seq < c.below) {
				t.Errorf("%s: follows(%d) is %v", name, seq, got)
			}
		}
	}
}

func TestADelayedJobsIDFollowsOnlyAVersionThatCameAfterIt(t *testing.T) {
	const cancelled, waiting = 5, 6
	for name, c := range map[string]struct {
		handle string
		job    journal.Delayed
		newest journal.Newest
		free   bool
	}{
		"forgotten, with a cancelled version": {"", journal.Delayed{}, journal.Newest{Seq: cancelled}, true},
		"still delayed":                       {"h", journal.Delayed{}, journal.Newest{Seq: cancelled}, false},
		"entered before a cancelled version":  {"h", journal.Delayed{Seq: 4}, journal.Newest{Seq: cancelled}, true},
		"entered after it":                    {"h", journal.Delayed{Seq: 7}, journal.Newest{Seq: cancelled}, false},
		"before a delayed version":            {"", journal.Delayed{}, journal.Newest{}, false},
		"before a cancelled delayed version":  {"", journal.Delayed{}, journal.Newest{Freed: 1}, true},
		"before a waiting version":            {"", journal.Delayed{}, journal.Newest{Seq: waiting, Freed: 1}, false},
	} {
		f := newFixture()
		f.end(&Job{Seq: cancelled}, journal.Cancelled)
		c.newest.Turn, c.newest.Handle = 1, "version"
		f.set(idKey, c.newest)
		expect.Equal(t, name, f.isFreed(idKey, c.handle, &c.job), c.free)
	}
	expect.Equal(t, "replaced at an unknown time", newFixture().isFreed(idKey, "h", &journal.Delayed{Why: journal.Replaced}), false)
}

func TestOnlyWithdrawingTheNewestVersionFreesItsID(t *testing.T) {
	f := newFixture()
	version, other, retried := f.publishVersion(time.Hour, 0), f.store(time.Hour), f.store(0)
	before := f.Newest(idKey)
	retried.Retried = true
	f.end(other, journal.Cancelled)
	f.end(retried, journal.Cancelled)
	f.end(version, journal.Superfluous)
	expect.Equal(t, "the newest version", f.Newest(idKey), before)
}

func TestTheIDOfACancelledJobPassesToTheNextVersion(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		f := newFixture()
		first := f.store(0)
		f.end(first, journal.Cancelled)
		version := f.publishVersion(delay, 0)
		holder, _ := f.delayed.Holder(idKey)
		expect.Equal(t, "the delayed holder", holder, version.Handle)
		f.enter(version)
		standing := f.StandingOf(Holder{first.Seq, idKey})
		expect.Equal(t, "the job is superseded", standing.Superseded, true)
		expect.Equal(t, "a delayed job has to be asked for", standing.Withdrawn != 0, delay > 0)
	}
}

func TestAJobThatHoldsItsIDMakesNobodyWait(t *testing.T) {
	f := newFixture()
	f.Expect(idKey)
	expect.Equal(t, "the standing", f.StandingOf(Holder{f.store(0).Seq, idKey}), Standing{})
}
