package queue

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
)

func TestAJobThatReachedNoAppKeepsItsTurn(t *testing.T) {
	// A job that is refused for a second time loses its turn, because the job itself may be the cause.
	orders := map[string]string{NotNeeded: "aabbbc", "refused": "aabbcb"}
	for reason, want := range orders {
		for _, by := range []string{config.ShareByTurns, config.ShareByCost, config.ShareByTime} {
			def := fair(1)
			def.FairShare.By = by
			s := newStream(t, def)
			s.publish("p0.a", "p0.b", "p0.c")
			order := ""
			for _, result := range []Result{Unused, Ack, Unused, Unused, Ack, Ack} {
				job := s.next(1)[0]
				order += job.Key
				s.now = s.now.Add(time.Millisecond)
				s.settleWith(job, Settlement{Result: result, Reason: reason})
			}
			if order != want {
				t.Errorf("by %s, with the reason %q, the order is %s instead of %s", by, reason, order, want)
			}
		}
	}
}

func TestReturnedBatchesDoNotFavourTheOldestBacklog(t *testing.T) {
	for _, by := range []string{config.ShareByTurns, config.ShareByCost} {
		def := fair(1)
		def.FairShare.By = by
		s := newStream(t, def)
		s.publish(slices.Repeat([]string{"p0.a"}, 30)...)
		s.publish(slices.Repeat([]string{"p0.b"}, 30)...)
		order := ""
		for range 8 {
			order += s.order(1, 1)
			for _, job := range s.next(10) {
				s.settleWith(job, Settlement{Result: Unused, Reason: NotNeeded})
			}
		}
		if order != strings.Repeat("p0.ap0.b", 4) {
			t.Errorf("by %s, the order is %s", by, order)
		}
	}
}
