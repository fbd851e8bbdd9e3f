package queue

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// The answer to an adoption is lost, and its repetition comes after the time limit. So the agent never names the job in a beat.
func TestAnAdoptedJobHasUsedItsAttempt(t *testing.T) {
	def := fair(1)
	def.Timeout = 2 * time.Second
	s := newStream(t, def)
	s.publish("p0.a")
	seq := s.next(1)[0].Seq
	token, by := s.q.state.Out[seq].Token(), journal.Delivery{Boot: "c", Take: 1}
	if !s.q.Adopt(s.now, seq, token, by) {
		t.Fatal("not adopted")
	}
	s.now = s.now.Add(2 * def.Timeout)
	if s.q.Adopt(s.now, seq, token, by) {
		t.Fatal("adopted after its time limit")
	}
	s.q.Beat(s.now, &Beat{Boot: "c", Open: 2})
	if back := s.q.state.Back[seq]; back.Attempt != 1 {
		t.Errorf("it is back as %+v, want one attempt used", back)
	}
}
