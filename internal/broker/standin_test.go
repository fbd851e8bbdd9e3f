package broker

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestAnOrdinaryPublishDoesNotOvertakeADelayedOneOfItsID(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.publish(-1, "a", "so that there is a leader")
		r.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "first"})
		for i := range 20 {
			p := Publication{Level: -1, Key: "a", ID: fmt.Sprint(i), Dedup: api.DedupWindow, At: time.Now().Add(time.Hour)}
			first := make(chan Receipt, 1)
			r.PublishAsync(&r.q, p, func(receipt Receipt, _ error) { first <- receipt })
			p.At = time.Time{}
			second, err := r.Publish(testContext(t), r.q, p)
			if stored := wait(t, first, "the delayed publish"); err != nil || stored.Duplicate || !second.Duplicate || second.Delayed != stored.Delayed {
				t.Fatalf("%+v, and then %+v, %v", stored, second, err)
			}
		}
	})
}

func TestATenantAtItsLimitOfDelayedJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { q.Limits.MaxDelayedPerKey = 1 })
		r.publish(-1, "a", "so that there is a leader")
		publish := func(id string, replace bool) (Receipt, error) {
			return r.Publish(testContext(t), r.q, Publication{Level: -1, Key: "a", ID: id, Replace: replace, At: time.Now().Add(time.Hour)})
		}
		first := r.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "x"})
		if again, err := publish("x", false); err != nil || !again.Duplicate || again.Delayed != first {
			t.Errorf("a repeat: %+v, %v", again, err)
		}
		for range 2 {
			if newer, err := publish("x", true); err != nil || newer.Duplicate {
				t.Errorf("a replacement: %+v, %v", newer, err)
			}
		}
		before := r.stored()
		for _, replace := range []bool{false, true, false} {
			if _, err := publish("y", replace); !errors.Is(err, wire.ErrQueueFull) {
				t.Errorf("another job: %v", err)
			}
		}
		if after := r.stored(); after > before {
			t.Errorf("refusals have left %d messages in the queue", after-before)
		}
	})
}

func TestADelayedAndAnOrdinaryPublishAtTwoAgentsStoreOneJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.publish(-1, "a", "so that there is a leader")
		r.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "first"})
		other := r.another()
		other.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "second"})
		for i := range 40 {
			p := Publication{Level: -1, Key: "a", ID: fmt.Sprint(i), Dedup: api.DedupWindow, At: time.Now().Add(time.Hour)}
			first := make(chan Receipt, 1)
			r.PublishAsync(&r.q, p, func(receipt Receipt, _ error) { first <- receipt })
			time.Sleep(time.Duration(i%8) * 20 * time.Microsecond) // before, beside and behind the stand-in
			p.At = time.Time{}
			second, err := other.Publish(testContext(t), r.q, p)
			stored := wait(t, first, "the delayed publish")
			if err != nil || stored.Duplicate == second.Duplicate {
				t.Fatalf("%+v, and %+v, %v", stored, second, err)
			}
		}
	})
}

func TestJetStreamKeepsAnExpiredMessageForItsID(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { q.DedupWindow = 72 * time.Hour })
		first := r.publish(-1, "a", "so that there is a leader")
		r.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "first"})
		r.delayed(time.Hour, Publication{Level: -1, Key: "a", ID: "delayed"})
		last, err := r.Publish(testContext(t), r.q, Publication{Level: -1, Key: "a", ID: "short", TTL: time.Hour})
		if err != nil || last.Seq < first.Seq+2 {
			t.Fatalf("%+v after %+v: %v", last, first, err)
		}
		for _, seq := range []uint64{last.Seq - 1, last.Seq} { // the stand-in, and the job
			s, err := r.wire.Read(testContext(t), r.names.Stream(r.q.Name), wire.Look{Seq: seq})
			if err != nil || s == nil || s.Header.Get(headers.TTL) != "259200" {
				t.Errorf("%+v, %v", s, err)
			}
		}
	})
}

// The header of the later publish decides whether an id covers both a delayed job and one without a delay.
func TestAnIDWithAndWithoutADelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.publish(-1, "a", "so that there is a leader")
		modes := []api.Dedup{"", api.DedupWindow}
		for _, firstDelayed := range []bool{false, true} {
			for _, firstMode := range modes {
				for _, secondMode := range modes {
					id := fmt.Sprintf("delayed first: %v, %q, then %q", firstDelayed, firstMode, secondMode)
					duplicate := func(delayed bool, mode api.Dedup) bool {
						p := Publication{Level: -1, Key: "a", ID: id, Dedup: mode}
						if delayed {
							p.At = time.Now().Add(time.Hour)
						}
						receipt, err := r.Publish(testContext(t), r.q, p)
						if err != nil {
							t.Fatalf("%s: %v", id, err)
						}
						return receipt.Duplicate
					}
					got := [4]bool{
						duplicate(firstDelayed, firstMode), duplicate(!firstDelayed, secondMode),
						duplicate(firstDelayed, firstMode), duplicate(!firstDelayed, secondMode),
					}
					if want := [4]bool{false, secondMode != "", true, true}; got != want {
						t.Errorf("%s, and both again: duplicates are %v, want %v", id, got, want)
					}
				}
			}
		}
	})
}

func TestADelayedVersionThatHasEnteredBlocksOnlyAnExplicitWindow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		r.publish(-1, "a", "so that there is a leader")
		r.finish()
		r.publishReplacement("version", 50*time.Millisecond, 0)
		r.finish()
		for _, mode := range []api.Dedup{api.DedupWindow, ""} {
			receipt, err := r.Publish(testContext(t), r.q, Publication{Level: 1, Key: "acme", ID: "doc", Dedup: mode})
			if err != nil || receipt.Duplicate != (mode != "") {
				t.Errorf("with dedup %q: %+v, %v", mode, receipt, err)
			}
		}
	})
}

func TestARepeatAtTheLimitOfDelayedJobsBesideAJobWithoutADelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) { q.Limits.MaxDelayedPerKey = 1 })
		p := Publication{Level: -1, Key: "a", ID: "order"}
		if _, err := r.Publish(testContext(t), r.q, p); err != nil {
			t.Fatal(err)
		}
		reminder := r.delayed(time.Hour, p)
		p.At = time.Now().Add(time.Hour)
		if again, err := r.Publish(testContext(t), r.q, p); err != nil || !again.Duplicate || again.Delayed != reminder {
			t.Errorf("%+v, %v", again, err)
		}
	})
}

func TestADuplicateIsAnsweredAtOnceUnlessADelayedJobIsExpected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.publish(-1, "a", "so that there is a leader")
		r.finish()
		began := time.Now()
		for _, duplicate := range []bool{false, true} {
			if receipt, err := r.Publish(testContext(t), r.q, Publication{Level: -1, Key: "a", ID: "x"}); err != nil || receipt.Duplicate != duplicate {
				t.Fatalf("%+v, %v", receipt, err)
			}
		}
		if took := time.Since(began); took >= ids.ExpectedFor {
			t.Errorf("the publishes took %v of virtual time", took)
		}
	})
}
