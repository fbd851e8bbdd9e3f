//go:build long

package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A lease that a queue's definition no longer asks for is let go, and one that it asks for now is claimed: live.
func TestSingleActiveIsSwitchedOnAndOff(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		server, log := harness.StartNATS(t), newHistory()
		plain := func(s harness.Settings, revision int) harness.Settings {
			s.YAML = strings.Replace(s.YAML, "single_active_consumer: true", fmt.Sprintf("single_active_consumer: false, revision: %d", revision), 1)
			return s
		}
		single := func(s harness.Settings, revision int) harness.Settings {
			s.YAML = strings.Replace(s.YAML, "single_active_consumer: true", fmt.Sprintf("single_active_consumer: true, revision: %d", revision), 1)
			return s
		}
		a := join(t, log, plain(calmSettings(server, "a", "", ""), 1), busyFor(5*time.Millisecond))
		b := join(t, log, plain(calmSettings(server, "b", "", ""), 1), busyFor(5*time.Millisecond))
		publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(3000, "m")...)
		a.awaitHandover(0)
		b.awaitHandover(0)
		harness.Equal(t, "fence in a plain queue", log.handovers()[0].Fence, uint64(0))
		harness.Equal(t, "lease in a plain queue", a.CapsuleQueue().Lease, "")

		// A third agent brings a file with a higher revision.
		c := join(t, log, single(calmSettings(server, "c", "", ""), 2), busyFor(5*time.Millisecond))
		holder, _ := awaitRoles(t, a, b, c)
		since := log.now()
		later := &record{}
		harness.Eventually(t, "the holder works", harness.Timeout, func() bool {
			later.Handovers = nil
			before := map[string]bool{} // the first that an agent's app has now may be from before: it holds one at a time
			for _, h := range log.handovers() {
				switch {
				case h.Got <= since:
				case before[h.Agent]:
					later.Handovers = append(later.Handovers, h)
				default:
					before[h.Agent] = true
				}
			}
			return len(later.Handovers) > 50
		})
		harness.Equal(t, "who works", later.Handovers[50].Agent, holder.Name)
		for _, f := range append(later.checkFences(), append(later.checkOverlaps(), later.checkOrder()...)...) {
			t.Error(f)
		}
		d := join(t, log, plain(calmSettings(server, "d", "", ""), 3), busyFor(5*time.Millisecond))
		harness.Eventually(t, "nobody holds a lease any more", harness.Timeout, func() bool {
			return a.CapsuleQueue().Lease == "" && b.CapsuleQueue().Lease == "" && c.CapsuleQueue().Lease == "" && d.CapsuleQueue().Lease == ""
		})
		since = log.now()
		publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(1000, "n")...) // however few are left
		for _, m := range []*member{a, b, c, d} {
			m.awaitHandover(since)
		}
		for _, m := range []*member{a, b, c, d} {
			m.app.leave()
		}
		h := log.record()
		for _, f := range append(h.checkLoss(finalState{Left: remainingPayloads(server, "FL_Q_jobs")}), h.checkDuplicates()...) {
			t.Error(f)
		}
	})
}
