package queue

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestOnlyAJobThatNeverArrivedReturnsUnspent(t *testing.T) {
	const belowFloor, noted, adopted, elsewhere, unarrived = 1, 2, 3, 4, 5
	s := newStream(t, fair(1))
	s.publish(repeat(5, "p0.a")...)
	for _, boot := range []string{"dead", "dead", "earlier", "other", "dead"} {
		s.takeAt(boot, AcceptsShared)
	}
	out := s.q.state.Out
	s.q.Adopt(s.now, adopted, out[adopted].Token(), journal.Delivery{Boot: "dead", Take: 100})
	record := &Delivered{Boot: "dead", Floor: out[belowFloor].Take, Jobs: []Holding{
		{Seq: noted, Take: out[noted].Take},
		{Seq: unarrived, Take: out[unarrived].Take - 1}, // an earlier attempt
	}}
	s.restart()
	expect.Equal(t, "done", s.q.ReturnUnarrived(s.now, record), true)
	for seq := uint64(belowFloor); seq <= elsewhere; seq++ {
		expect.Equal(t, fmt.Sprint("the attempt of the running job ", seq), s.q.state.Out[seq].Attempt, 1)
	}
	back, returned := s.q.state.Back[unarrived]
	expect.Equal(t, "the job that never arrived", fmt.Sprint(returned, back.Attempt, back.Past.Losses), "true 0 0")
}

func TestAJobThatKillsEachAgentCannotLoop(t *testing.T) {
	def := fair(1)
	def.Retry.MaxAttempts = 1
	s := newStream(t, def)
	s.publish("p0.a")
	for i := range maxUnarrived + 1 {
		boot := fmt.Sprint("agent", i)
		s.takeAt(boot, AcceptsShared)
		s.restart()
		s.q.ReturnUnarrived(s.now, &Delivered{Boot: boot})
	}
	s.now = s.now.Add(s.q.def.AckWait + time.Second)
	s.q.GiveUp(s.now)
	expect.Equal(t, "its end", s.q.state.Back[1].Final, MaxAttempts)
}

func TestManyUnarrivedJobsReturnInSteps(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(maxPerStep+1, "p0.a")...)
	s.next(maxPerStep + 1)
	record := &Delivered{Boot: s.q.state.Out[1].Boot}
	expect.Equal(t, "done after each call", fmt.Sprint(s.q.ReturnUnarrived(s.now, record), s.q.ReturnUnarrived(s.now, record)), "false true")
	expect.Equal(t, "the running jobs", s.q.jobs.InFlight(), 0)
}
