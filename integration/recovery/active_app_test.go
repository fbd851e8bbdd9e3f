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
		a := join(t, log, plain(calm(server, "a", "", ""), 1), busyFor(5*time.Millisecond))
		b := join(t, log, plain(calm(server, "b", "", ""), 1), busyFor(5*time.Millisecond))
		store(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(3000, "m")...)
		a.came(0)
		b.came(0)
		harness.Equal(t, "fence in a plain queue", log.hands()[0].Fence, uint64(0))
		harness.Equal(t, "lease in a plain queue", a.Place().Lease, "")

		// A third agent brings a file with a higher revision.
		c := join(t, log, single(calm(server, "c", "", ""), 2), busyFor(5*time.Millisecond))
		holder, _ := rolesOf(t, a, b, c)
		since := log.now()
		later := &record{}
		harness.Eventually(t, "the holder works", harness.Patience, func() bool {
			later.Hands = nil
			before := map[string]bool{} // the first that an agent's app has now may be from before: it holds one at a time
			for _, h := range log.hands() {
				switch {
				case h.Got <= since:
				case before[h.Agent]:
					later.Hands = append(later.Hands, h)
				default:
					before[h.Agent] = true
				}
			}
			return len(later.Hands) > 50
		})
		harness.Equal(t, "who works", later.Hands[50].Agent, holder.Name)
		for _, f := range append(later.fences(), append(later.overlaps(), later.order()...)...) {
			t.Error(f)
		}
		d := join(t, log, plain(calm(server, "d", "", ""), 3), busyFor(5*time.Millisecond))
		harness.Eventually(t, "nobody holds a lease any more", harness.Patience, func() bool {
			return a.Place().Lease == "" && b.Place().Lease == "" && c.Place().Lease == "" && d.Place().Lease == ""
		})
		since = log.now()
		store(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(1000, "n")...) // however few are left
		for _, m := range []*member{a, b, c, d} {
			m.came(since)
		}
		for _, m := range []*member{a, b, c, d} {
			m.app.leave()
		}
		h := log.record()
		for _, f := range append(h.loss(ending{Left: left(server, "FL_Q_jobs")}), h.duplicates()...) {
			t.Error(f)
		}
	})
}
