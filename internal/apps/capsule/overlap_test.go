package capsule

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

const takeTime = 8 * time.Millisecond

// runWithBacklog runs a test with a capsule whose last take from queue a has got job 1, and left the others up to last.
func runWithBacklog(t *testing.T, last uint64, queues []string, test func(r *rig)) {
	t.Helper()
	runWithRig(t, 100, queues, func(r *rig) {
		r.set("a", func(s *fakeSeat) { s.takes = takeTime })
		for seq := range last {
			r.publish("a", seq+1)
		}
		r.ack(r.pull(1, time.Second)...)
		r.asked()
		test(r)
	})
}

// numbered is a numbered pull of the test's one session.
type numbered struct {
	got     string
	ended   time.Time // zero while it is open
	respond func()    // its response is written
}

func (r *rig) startNumbered(number uint64, most int) *numbered {
	response, respond := context.WithCancel(context.Background())
	n := &numbered{respond: respond}
	go func() {
		got, _ := r.Pull(r.t.Context(), Request{Max: most, Wait: time.Minute, Session: r.t.Context(), Slots: 100, Number: number, Response: response})
		n.got, n.ended = names(got), time.Now()
	}()
	synctest.Wait()
	return n
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestASmallPullDoesNotWaitForATakeInFlight(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(r *rig)
		takes   time.Duration // until the second pull has its job
	}{
		"a backlog":          {func(*rig) {}, takeTime},
		"other jobs held":    {func(r *rig) { r.set("a", func(s *fakeSeat) { s.tight = true }); r.ack(r.pull(1, time.Second)...) }, takeTime},
		"jobs that may kill": {func(r *rig) { r.Advise("a", queue.AskAgain) }, 2*takeTime - time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			runWithBacklog(t, 100, []string{"a"}, func(r *rig) {
				c.prepare(r)
				go r.pull(3, time.Second)
				pass(time.Millisecond)
				began := time.Now()
				expect.Equal(t, "jobs", len(r.pull(1, time.Second)), 1)
				expect.Equal(t, "the time of the pull", time.Since(began), c.takes)
			})
		})
	}
}

func TestOverlappingTakesStayFew(t *testing.T) {
	runWithBacklog(t, 100, []string{"a"}, func(r *rig) {
		for range 20 {
			go r.pull(1, time.Second)
			synctest.Wait()
		}
		r.wantAsked("while the first take is in flight", "a 1", "a 1", "a 1", "a 1", "a 1", "a 1", "a 1", "a 1", "a 2", "a 2", "a 2", "a 2", "a 3")
		pass(time.Second)
	})
}

func keepSlotsIn(name string) func(*rig) {
	return func(r *rig) {
		r.Define(config.Queue{Name: name, FairShare: config.FairShare{Enabled: true, SpareSlots: true}})
		r.set(name, func(s *fakeSeat) { s.tight = true })
		r.pull(1, time.Second)
	}
}

func TestOnlyAPlainBacklogInvitesOverlappingPulls(t *testing.T) {
	for name, c := range map[string]struct {
		queues  []string
		prepare func(r *rig)
		want    bool
	}{
		"a backlog":                {[]string{"a"}, func(*rig) {}, true},
		"a backlog in a later one": {[]string{"b", "a"}, func(*rig) {}, true},
		"an emptied queue":         {[]string{"a"}, func(r *rig) { r.pull(20, time.Second) }, false},
		"a standby":                {[]string{"a"}, func(r *rig) { r.SetBackOff("a", true) }, false},
		"a trial":                  {[]string{"a"}, func(r *rig) { r.SetStandsIn("a", true) }, false},
		"crash isolation":          {[]string{"a", "b"}, func(r *rig) { r.Advise("b", queue.AskAgain) }, false},
		"a single active consumer": {[]string{"a", "single"}, func(*rig) {}, false},
		"kept slots":               {[]string{"a"}, keepSlotsIn("a"), true},
		"slots that another keeps": {[]string{"b", "a"}, keepSlotsIn("b"), false},
		"a drain":                  {[]string{"a"}, func(r *rig) { r.Drain() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			runWithBacklog(t, 10, c.queues, func(r *rig) {
				c.prepare(r)
				expect.Equal(t, "the invitation", r.InvitesOverlap(), c.want)
			})
		})
	}
}

func TestNumberedPullsAreFilledAndAnsweredInOrder(t *testing.T) {
	runWithBacklog(t, 100, []string{"a"}, func(r *rig) {
		third := r.startNumbered(3, 1)
		second := r.startNumbered(2, 2)
		pass(time.Second)
		expect.Equal(t, "the second pull", second.got, "a2 a3 ")
		expect.Equal(t, "the third pull waits for the second response", third.ended.IsZero(), true)
		second.respond()
		synctest.Wait()
		expect.Equal(t, "the third pull", third.got, "a4 ")

		late := r.startNumbered(1, 1)
		expect.Equal(t, "a late pull ends at once", late.ended, time.Now())
		expect.Equal(t, "its jobs", late.got, "")
		expect.Equal(t, "returned jobs", len(r.returned()), 0)
	})
}

func TestAnIdleSessionKeepsOneNumberedPull(t *testing.T) {
	runWithBacklog(t, 2, []string{"a"}, func(r *rig) {
		pulls := []*numbered{r.startNumbered(1, 1), r.startNumbered(2, 1), r.startNumbered(3, 1)}
		pulls[0].respond()
		pulls[1].respond()
		pass(takeTime)
		for i, want := range []string{"a2 ", "", ""} {
			expect.Equal(t, "the jobs of a pull", pulls[i].got, want)
			expect.Equal(t, "its end", pulls[i].ended, time.Now())
		}
		only := r.startNumbered(4, 3)
		pass(30 * time.Second)
		expect.Equal(t, "a single pull stays open", only.ended.IsZero(), true)
	})
}
