package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/broker/lanes"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// publishReplacement publishes a message that replaces the one of its id that waits.
func (r *rig) publishReplacement(data string, delay, latest time.Duration) Receipt {
	r.t.Helper()
	p := Publication{Level: 1, Key: "acme", ID: "doc", Data: []byte(data), Replace: true, Within: latest}
	if delay > 0 {
		p.At = time.Now().Add(delay)
	}
	receipt, err := r.Publish(testContext(r.t), r.q, p)
	if err != nil || receipt.Duplicate {
		r.t.Fatal(receipt, err)
	}
	r.noteStored(receipt.Seq)
	return receipt
}

// takeRemaining takes what waits, up to a last message, and returns the payloads.
func (r *rig) takeRemaining() (got []string) {
	r.t.Helper()
	r.publish(2, "", "end")
	for {
		m := r.finish()
		if string(m.Data) == "end" {
			return got
		}
		got = append(got, string(m.Data))
	}
}

// Of all versions that wait only the newest is delivered, whoever publishes them, and whether the first one's publisher knew that there would
// be more.
func TestOnlyTheNewestVersionIsDelivered(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newRig(t, nil)
		b := a.another()
		b.Lead = a.Lead
		if _, err := a.Publish(testContext(t), a.q, Publication{Level: 0, Key: "acme", ID: "doc", Data: []byte("first")}); err != nil {
			t.Fatal(err)
		}
		a.publish(1, "acme", "other")
		b.publishReplacement("second", 0, 0)
		var all sync.WaitGroup
		for i := range 20 { // in the order of the calls
			all.Add(1)
			a.PublishAsync(&a.q, Publication{Level: 1, Key: "acme", ID: "doc", Data: fmt.Append(nil, i), Replace: true}, func(Receipt, error) { all.Done() })
		}
		all.Wait()
		if got := fmt.Sprint(a.takeRemaining()); got != "[other 19]" {
			t.Errorf("got %s", got)
		}
		for i := range 20 { // at once
			all.Go(func() { []*rig{a, b}[i%2].publishReplacement("at once", 0, 0) })
		}
		all.Wait()
		if got := fmt.Sprint(a.takeRemaining()); got != "[at once]" {
			t.Errorf("then %s", got)
		}
	})
}

// A leader that dies right after a message was stored, together with its publisher, leaves one version, not two and not none.
func TestNobodyTellsTheLeaderWhatIsReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newRig(t, nil)
		b := a.another()
		a.publishReplacement("old", 0, 0)
		lead := b.Lead
		b.Lead = func(ctx context.Context, name string, d leader.Do) (*leader.Answer, error) {
			if d.Replace != nil {
				return nil, errors.New("dead")
			}
			if d.Newest != nil {
				defer a.seat().Close()
			}
			return lead(ctx, name, d)
		}
		b.publishReplacement("new", 0, 0)
		if got := fmt.Sprint(b.takeRemaining()); got != "[new]" {
			t.Errorf("got %s", got)
		}
	})
}

// A message whose first write was stored, but not answered, meets itself when the write is repeated. An app that has it already does not get
// it again.
func TestANewVersionIsNoDuplicateOfItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		p := Publication{Level: 1, Key: "acme", ID: "doc", Data: []byte("new"), Replace: true}
		write := queue.Replacement{ID: "acme:doc", Turn: 1, Since: time.Now()}
		var receipts [2]Receipt
		for i := range receipts {
			once := write
			var err error
			j := &publishOp{Publication: p, c: r.Client, queue: &r.q, publisher: r.publisherOf(r.q.Name), token: "acme"}
			j.ticket, _ = j.publisher.Arrive(lanes.Publish{})
			if receipts[i], err = j.replaceWith(&once, time.Time{}); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				r.noteStored(receipts[i].Seq)
				defer r.settle(r.take(1)[0], queue.Ack, "")
			}
		}
		if receipts[0] != receipts[1] || r.countUnfinished() != 1 {
			t.Errorf("answered %+v, then %+v; %d are left, want the one that its app has", receipts[0], receipts[1], r.countUnfinished())
		}
	})
}

// What is published again and again comes when that has ended for a while, and at the latest when the first one's time is over.
func TestDelayedVersions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		r.publishReplacement("1", 2*time.Second, 4*time.Second)
		began := time.Now() // the publish has waited for an election of random length
		r.publishReplacement("2", 2*time.Second, 4*time.Second)
		if n := r.leftDelayed(); n != 1 {
			t.Errorf("%d are delayed", n)
		}
		r.publishReplacement("3", time.Hour, 4*time.Second)
		m := r.finish()
		if took := m.EnqueuedAt.Sub(began); string(m.Data) != "3" || took < 4*time.Second || took > 4*time.Second+moverPoll {
			t.Errorf("got %s after %v", m.Data, took)
		}
		r.publishReplacement("4", 0, 0)
		if got := fmt.Sprint(r.takeRemaining()); got != "[4]" {
			t.Errorf("then %s", got)
		}
	})
}

// A due job takes longer to enter the queue than this wait lasts, so later versions are kept before the first one has entered.
func TestVersionsWithAVeryShortLongestWaitAreDelivered(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.mover()
		until(t, "three versions wait in the queue", func() bool {
			r.publishReplacement("edit", time.Hour, 20*time.Millisecond)
			return r.countUnfinished() >= 3
		})
	})
}

// Each version asks for an hour, so only the longest wait lets one through.
func TestVersionsThatNeverStopAreDeliveredAfterEachLongestWait(t *testing.T) {
	const longest = 300 * time.Millisecond
	for name, before := range map[string]func(*rig){
		"from the start": func(*rig) {},
		"after a version without a longest wait": func(r *rig) {
			r.publishReplacement("old", time.Hour, 0)
			time.Sleep(longest) // it is overdue, and yet not due
		},
		"after a plain delayed job": func(r *rig) {
			r.delayed(time.Hour, Publication{Level: 1, Key: "acme", ID: "doc"})
			time.Sleep(longest)
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newRig(t, nil)
			r.mover()
			before(r)
			// Nobody takes the jobs. A version that has waited long enough keeps its place, so they add up.
			until(t, "three versions wait in the queue", func() bool {
				r.publishReplacement("edit", time.Hour, longest)
				time.Sleep(longest / 10)
				return r.countUnfinished() >= 3
			})
		})
	}
}

// The leader remembers only an id's newest version, so JetStream must know that this one has the id.
func TestAVersionThatReplacedADelayedJobKeepsItsID(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		p := Publication{Level: 1, Key: "acme", ID: "doc"}
		r.delayed(time.Hour, p)
		r.publishReplacement("now", 0, 0)
		if got := string(r.finish().Data); got != "now" || r.leftDelayed() != 0 {
			t.Fatalf("%q ran, and %d jobs are delayed", got, r.leftDelayed())
		}
		r.publishReplacement("later", time.Hour, 0)
		if receipt, err := r.Publish(testContext(t), r.q, p); err != nil || !receipt.Duplicate {
			t.Errorf("the id was stored again: %+v, %v", receipt, err)
		}
	})
}
