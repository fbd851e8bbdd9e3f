package recurring

import (
	"testing"
	"testing/synctest"
	"time"
)

// A replaced leader runs schedules until its next poll. If the previous job ends just then, one leader sees it
// unfinished and skips a tick, while the other sees it ended and publishes that tick.
func TestJobsDoNotOverlapWhileTwoLeadersRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newEnvironment(1), every("acme", "sync", time.Second)
		w.runTime, s.SkipWhileUnfinished = 1970*time.Millisecond, true
		w.put(s)
		old, current := w.lead(time.Now()), w.lead(time.Now())
		time.Sleep(20 * time.Minute) // 1,200 ticks, in virtual time
		old.stop()
		current.stop()
		if len(w.jobs) < 399 {
			t.Fatalf("only %d jobs ran, which is less than every third tick", len(w.jobs))
		}
		w.wantNoOverlap(t)
	})
}

func (w *environment) wantNoOverlap(t *testing.T) {
	t.Helper()
	for i, next := range w.jobs[1:] {
		if gap := next.at.Sub(w.jobs[i].at); gap < w.runTime {
			t.Fatalf("job %d was published %v after the previous one", i+1, gap)
		}
	}
}

// After an outage, a standby catches up on the missed ticks, while an agent that has just started goes to the latest.
func TestJobsDoNotOverlapThroughOutagesAndFailedWrites(t *testing.T) {
	for name, failsWrites := range map[string]bool{"outages": false, "failed writes": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, s, began := newEnvironment(1), every("acme", "sync", time.Second), time.Now()
				w.runTime, w.lossy, s.SkipWhileUnfinished = 1970*time.Millisecond, failsWrites, true
				w.put(s)
				for range 200 {
					standby := w.lead(began)
					w.pause(100 * time.Millisecond)
					fresh := w.lead(time.Now())
					w.pause(2 * time.Second)
					w.locked(func() { w.stuck = failsWrites && len(w.jobs) > 0 })
					w.pause(5 * time.Second)
					standby.stop()
					fresh.stop()
					w.stuck = false
					w.pause(20 * time.Second)
				}
				if len(w.jobs) < 150 {
					t.Fatalf("only %d jobs ran in 200 terms", len(w.jobs))
				}
				w.wantNoOverlap(t)
			})
		})
	}
}
