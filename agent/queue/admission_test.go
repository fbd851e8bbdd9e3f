package queue

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
)

// A job without a TTL of its own follows its queue's, whether it is fresh or backs off.
func TestJobsFollowAChangeOfTheQueuesTTL(t *testing.T) {
	for ttl, expired := range map[time.Duration]bool{0: false, time.Minute: true, time.Hour: false} {
		def := config.Queue{Levels: 1, AckWait: time.Minute, TTL: time.Minute}
		s := newStream(t, def)
		for range 2 {
			m := s.store("p0.a")
			m.Expires, m.ByQueue = s.now.Add(def.TTL), true
			s.announce(m)
		}
		s.settle(s.next(1)[0], Nack, 24*time.Hour)
		s.restart()
		s.fill()
		def.TTL = ttl
		s.q.Define(def)
		s.messages[1].Expires = map[bool]time.Time{true: s.now.Add(ttl)}[ttl > 0]
		s.list()
		s.fill()
		s.q.Due(s.now.Add(2 * time.Minute))
		if finished := &s.q.state.Finished; finished.Has(1) != expired || finished.Has(2) != expired {
			t.Errorf("with a TTL of %v, the job that backs off has expired: %t; the fresh one: %t", ttl, finished.Has(1), finished.Has(2))
		}
	}
}
