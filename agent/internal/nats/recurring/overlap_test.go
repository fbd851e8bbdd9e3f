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
		for i, next := range w.jobs[1:] {
			if gap := next.at.Sub(w.jobs[i].at); gap < w.runTime {
				t.Fatalf("job %d was published %v after the previous one", i+1, gap)
			}
		}
	})
}
