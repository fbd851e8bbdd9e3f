//go:build long

package behaviour

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// backlogRounds is for how many rounds of jobs a backlog fills the workers.
const backlogRounds = 8

// With a bare file, each promise is exact. With that of init, room for others comes first, within the bounds that
// docs/concepts.md states. A capsule with two queues has another tenant's backlog in the second one.
func TestTheFivePromises(t *testing.T) {
	for _, promise := range []struct {
		name, setting string
		test          func(*orderScene)
	}{
		{"levels", "", (*orderScene).wantStrictLevels},
		{"queues", "", (*orderScene).wantQueuesInOrder},
		{"weights", "", (*orderScene).wantWeights},
		{"standby", "", (*orderScene).wantStandby},
		{"single", "single_active_consumer: true", (*orderScene).wantOneActiveWorker},
	} {
		for _, c := range orderCells() {
			if promise.name != "queues" || c.queues == 2 {
				harness.RunVirtually(t, promise.name+"/"+c.String(), func(t *testing.T) { promise.test(startOrderScene(t, c, promise.setting, "")) })
			}
		}
	}
}

func (s *orderScene) fillSecondQueue() {
	if s.queues == 2 {
		s.publish("other", "second", "high", 2*backlogRounds*s.slots)
	}
}

// firstRounds returns how many jobs another backlog can start until the slow start has seen jobs succeed.
func (s *orderScene) firstRounds() int { return s.slots + 6 }

// keptStarts returns how many jobs another backlog can start in the kept slots, during the given starts. It may always run
// an eighth of the slots, and at least one job. Small fleets keep no slot, or none from quick jobs.
func (s *orderScene) keptStarts(during []orderStart) int {
	if s.slots < 4 || s.slots < 10 && s.job == quickJob {
		return 0
	}
	return max(s.slots/8, 1) * (1 + int(during[len(during)-1].at.Sub(during[0].at)/s.job))
}

// wantNotEarly checks that a tenant's backlog has waited for the given jobs, apart from the first rounds and the kept slots.
func (s *orderScene) wantNotEarly(key string, preferred []orderStart) {
	s.t.Helper()
	most := 0
	if s.starter {
		most = s.firstRounds() + s.keptStarts(preferred)
	}
	s.wantWithin("the early jobs of "+key, s.before(key, preferred), 0, most)
}

func (s *orderScene) wantWithin(what string, got, least, most int) {
	s.t.Helper()
	if got < least || got > most {
		s.t.Errorf("%s: %d, want %d to %d", what, got, least, most)
	}
}

func (s *orderScene) wantStrictLevels() {
	n := backlogRounds * s.slots
	s.publish("q", "low", "low", n)
	s.publish("q", "high", "high", n)
	s.fillSecondQueue()
	s.workMain()
	high := s.await("high", n)
	s.wantNotEarly("low", high)
	s.wantNotEarly("second", high)
}

func (s *orderScene) wantQueuesInOrder() {
	n := backlogRounds * s.slots
	s.fillSecondQueue()
	s.publish("q", "first", "low", n)
	s.workMain()
	s.wantNotEarly("second", s.await("first", n))
}

func (s *orderScene) wantWeights() {
	share := backlogRounds * s.slots / 2
	s.publish("q", "light", "medium", 3*share)
	s.publish("q", "heavy", "medium", 3*share)
	s.fillSecondQueue()
	s.workMain()
	heavy := s.await("heavy", 3*share)
	most := share
	if s.starter {
		most = max(share, s.keptStarts(heavy)) + s.firstRounds()
	}
	s.wantWithin("the light tenant's jobs", s.before("light", heavy), share-s.slots/2, most+1) // the last round is not counted
	s.wantNotEarly("second", heavy)
}

// Each burst fits the main capsule. So the standby gets only jobs that the slow start holds.
func (s *orderScene) wantStandby() {
	const bursts, standbyPoll = 4, 750 * time.Millisecond
	stops := s.workMain()
	s.work("standby", s.slots)
	time.Sleep(2100 * time.Millisecond)
	for i := range bursts {
		s.publish([]string{"q", "other"}[i%s.queues], "burst", "medium", s.slots)
		s.await("burst", (i+1)*s.slots)
		time.Sleep(s.job + 10*time.Millisecond)
	}
	most := 0
	if s.starter {
		most = bursts * (s.slots - max(s.slots/4, 1))
	}
	s.wantWithin("the standby's jobs", len(s.where(func(x orderStart) bool { return x.capsule == "standby" })), 0, most)
	for _, stop := range stops {
		stop()
	}
	published := time.Now()
	s.publish("q", "after", "medium", 1)
	s.wantWithin("the milliseconds until the standby follows", int(s.await("after", 1)[0].at.Sub(published).Milliseconds()), 0, int(standbyPoll.Milliseconds()))
}

// The second queue can fill the workers until the capsule has the lease. From then on, one worker runs job after job.
//
// A full capsule releases the lease after a second. So the bound needs a slot that comes free within a second of another, and
// the second queue's jobs end one after the other.
func (s *orderScene) wantOneActiveWorker() {
	s.duration = func(m *client.Message) time.Duration {
		if m.Key == "second" {
			return s.job + time.Duration(m.Seq%uint64(s.slots))*20*time.Millisecond
		}
		return s.job
	}
	s.publish("q", "ledger", "medium", 10)
	s.fillSecondQueue()
	s.workMain()
	starts := s.await("ledger", 10)
	s.wantWithin("the second queue's jobs before the first", s.before("second", starts[:1]), 0, 2*s.slots)
	for i, x := range starts[1:] {
		last := starts[i]
		harness.Equal(s.t, "the job, its worker and its fence", fmt.Sprint(x.seq, x.worker, x.fence), fmt.Sprint(last.seq+1, last.worker, last.fence))
		if pause := x.at.Sub(last.at) - s.job; pause < 0 || pause > 10*time.Millisecond {
			s.t.Errorf("job %d starts %v after the end of the one before", i+2, pause)
		}
	}
}

func TestABacklogInTheFirstQueueTakesOverFromOneInTheSecond(t *testing.T) {
	for order, percent := range map[string][2]int{"strict": {80, 88}, "turns": {45, 55}} { // the second queue keeps one slot of eight
		harness.RunVirtually(t, order, func(t *testing.T) {
			s := startOrderScene(t, orderCell{starter: true, slots: 8, job: slowJob, workers: 1, queues: 2}, "", "order: "+order)
			s.duration = func(m *client.Message) time.Duration {
				return slowJob + time.Duration(m.Seq*37%100)*10*time.Millisecond
			}
			s.publish("other", "second", "medium", 400)
			s.workMain()
			time.Sleep(10 * time.Second)
			s.publish("q", "first", "medium", 400)
			from := time.Now().Add(10 * time.Second)
			time.Sleep(70 * time.Second)
			first := len(s.where(func(x orderStart) bool { return x.at.After(from) && x.key == "first" }))
			all := len(s.where(func(x orderStart) bool { return x.at.After(from) }))
			s.wantWithin("the first queue's percentage of the starts", 100*first/all, percent[0], percent[1])
		})
	}
}

func TestQuickLowJobsEarnNoSlotsForHangingHighOnes(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := startOrderScene(t, orderCell{starter: true, slots: 8, job: quickJob, workers: 1, queues: 1}, "", "")
		s.duration = func(m *client.Message) time.Duration {
			return map[string]time.Duration{"high": time.Hour, "low": quickJob}[m.Kind]
		}
		s.publish("q", "busy", "high", 20)
		s.publish("q", "busy", "low", 100)
		s.workMain()
		time.Sleep(10 * time.Second)
		harness.Equal(t, "the hanging jobs", s.a.Queue("q").InFlight, 4)
	})
}

func TestABusyLedgerDoesNotTakeTheSpareSlotOfAnotherQueue(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := startOrderScene(t, orderCell{starter: true, slots: 8, job: slowJob, workers: 1, queues: 2}, "single_active_consumer: true", "")
		s.duration = func(m *client.Message) time.Duration {
			return map[string]time.Duration{"ledger": 5 * time.Second, "import": 10 * time.Second, "quiet": quickJob}[m.Key]
		}
		s.publish("q", "ledger", "medium", 100)
		s.publish("other", "import", "medium", 200)
		s.workMain()
		time.Sleep(25 * time.Second)
		for i := range 20 {
			s.publish("other", "quiet", "medium", 1)
			time.Sleep(time.Second)
			harness.Equal(t, "the quiet jobs that have started", len(s.where(ofTenant("quiet"))), i+1)
		}
		harness.Equal(t, "the import's slots", s.a.Queue("other").InFlight, 6)
	})
}
