//go:build long

package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// leader waits until all members name the same leader of a queue, and returns it.
func (f *fleet) leader(queue string) (found *member) {
	f.t.Helper()
	harness.Eventually(f.t, "one agent leads "+queue, harness.Timeout, func() bool {
		found = nil
		name := f.members[0].Queue(queue).Leader
		for _, m := range f.members {
			if m.Queue(queue).Leader != name {
				return false
			}
			if m.s.ID == name {
				found = m
			}
		}
		return found != nil
	})
	return found
}

// longestPause is the longest time after a moment in which no app of the other agents got a message of a queue, until work flows again.
func (f *fleet) longestPause(queue string, from time.Duration, gone *member) (longest time.Duration) {
	f.t.Helper()
	harness.Eventually(f.t, "the others are served again", harness.Timeout, func() bool {
		others := f.log.record().of(queue)
		others.Handovers = slices.DeleteFunc(others.Handovers, func(h handover) bool { return h.Got <= from || h.Agent == gone.Name })
		n := len(others.Handovers)
		if n <= 3*flow || others.Handovers[n-1].Got < from+3*time.Second {
			return false
		}
		longest = others.silence(from, others.Handovers[n-1].Got)
		return true
	})
	return longest
}

// Whoever leads a queue is killed under load, and in other rounds stopped. The others are served again soon; what their apps have in
// hand stays theirs, and nothing that was acked comes again.
func TestLeadersComeAndGo(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	f := startFleet(t, harness.StartNATS(t), 4, 1)
	var killed, stopped []time.Duration
	for range 3 {
		f.awaitProgress(f.log.now(), harness.Timeout)
		m := f.leader("fair")
		at := f.log.now()
		m.Kill()
		killed = append(killed, f.longestPause("fair", at, m))
		m.crash()
		m.restart()

		f.awaitProgress(f.log.now(), harness.Timeout)
		m = f.leader("fair")
		at = f.log.now()
		m.Signal(harness.SIGTERM)
		stopped = append(stopped, f.longestPause("fair", at, m))
		m.leave()
		m.Wait(harness.Timeout)
		m.restart()
	}
	f.end()
	harness.WantRoundsWithin(t, "without work after a kill of the leader", 1500*time.Millisecond, killed)
	harness.WantRoundsWithin(t, "without work after a clean stop of the leader", 400*time.Millisecond, stopped)
}
