package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// A limit per key that is brought in, or lowered, drops nothing: JetStream would. It comes into force when the backlog is gone.
func TestALowerLimitPerKeyDropsNothing(t *testing.T) {
	for name, more := range map[string]func(*config.Queue){"file": func(*config.Queue) {}, "memory": func(q *config.Queue) { q.Storage.Type = "memory" }} {
		bubble.Run(t, name, func(t *testing.T) {
			r := newRig(t, more)
			for i := range 20 {
				r.publish(1, "a", fmt.Sprint("a", i))
			}
			r.publish(1, "b", "b")
			q := r.q
			q.Limits.MaxMessagesPerKey = 8
			r.define(q)
			if n := r.stored(); n != 21 {
				t.Fatalf("%d are left of 21", n)
			}
			if got, _ := r.Streams.Pending(); len(got) != 1 || got[0] != "orders" {
				t.Errorf("pending: %q", got)
			}
			if _, got := r.Streams.Pending(); len(got) != 1 || !strings.Contains(got[0], "cannot be lowered to 8 yet. The limit is 30 for now, because a tenant has 20") {
				t.Errorf("warnings: %q", got)
			}
			q.Limits.MaxMessagesPerKey = 7
			r.define(q)
			if n := r.stored(); n != 21 {
				t.Fatalf("lowered: %d are left of 21", n)
			}
			r.refusedAfter("a", 10) // the backlog does not grow much
			other := r.another()
			for range 30 { // all but the last of a
				r.finish()
			}
			until(t, "what is finished has been removed", func() bool { return r.stored() == 1 })
			r.define(q)
			if got, _ := r.Streams.Pending(); got != nil {
				t.Errorf("one message is left, and pending are %q", got)
			}
			other.define(q)
			if got, _ := other.Streams.Pending(); got != nil {
				t.Errorf("in another agent pending are %q", got)
			}
			r.refusedAfter("a", 6)
			if n := r.stored(); n != 7 {
				t.Errorf("%d are stored, want 7", n)
			}
		})
	}
}

// refusedAfter publishes so many messages of a key at level 1, after which the next one has to be refused.
func (r *rig) refusedAfter(key string, n int) {
	r.t.Helper()
	for i := range n {
		r.publish(1, key, fmt.Sprint("more", i))
	}
	_, err := r.Publish(testContext(r.t), r.q, Publication{Level: 1, Key: key})
	var full *wire.FullError
	if !errors.As(err, &full) || full.Reason != wire.FullKey {
		r.t.Errorf("after %d more: %v", n, err)
	}
}

// flood publishes n messages of a key without waiting. The function returns their outcomes, in the order of publishing.
func (r *rig) flood(key string, n int, answered *atomic.Int64) func() (seqs []uint64, refused int) {
	receipts, errs, done := make([]Receipt, n), make([]error, n), make(chan struct{}, n)
	for i := range n {
		r.PublishAsync(&r.q, Publication{Level: 1, Key: key}, func(got Receipt, err error) {
			receipts[i], errs[i] = got, err
			answered.Add(1)
			done <- struct{}{}
		})
	}
	return func() (seqs []uint64, refused int) {
		for range n {
			wait(r.t, done, "an answer")
		}
		for i, err := range errs {
			if full, ok := errors.AsType[*wire.FullError](err); ok && full.Reason == wire.FullKey {
				refused++
			} else if err != nil {
				r.t.Errorf("message %d of %s: %v", i, key, err)
			} else {
				seqs = append(seqs, receipts[i].Seq)
			}
		}
		return seqs, refused
	}
}

func TestOnlyTheTenantAtItsLimitWaitsForRoom(t *testing.T) {
	const limit, each = 5, 4
	for overflow, wantRefused := range map[string]int{config.OverflowReject: 2 * each, config.OverflowRing: 0} {
		bubble.Run(t, overflow, func(t *testing.T) {
			r := newRig(t, func(q *config.Queue) { q.Limits.MaxMessagesPerKey, q.Limits.Overflow = limit, overflow })
			var asked, answered atomic.Int64
			room, release := r.Room, make(chan struct{})
			r.Room = func(name string, want leader.Room, done func(*leader.Answer)) {
				asked.Add(1)
				go func() { <-release; room(name, want, done) }()
			}
			for range limit {
				r.publish(1, "full", "x")
			}
			first := r.flood("full", each, &answered)
			until(t, "the leader is asked for room", func() bool { return asked.Load() > 0 })
			second := r.flood("full", each, &answered)

			others, _ := r.flood("other", limit, new(atomic.Int64))()
			if len(others) != limit || answered.Load() != 0 {
				t.Errorf("%d of the other tenant's %d were stored, after %d answers to the full one; want all before any", len(others), limit, answered.Load())
			}
			close(release)
			early, refused := first()
			late, more := second()
			if seqs := append(early, late...); refused+more != wantRefused || !slices.IsSorted(seqs) {
				t.Errorf("%d were refused, want %d; the others have the sequences %v, want them in order", refused+more, wantRefused, seqs)
			}
		})
	}
}

func TestATenantKeepsOnlyItsNewestDeadLetters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, func(q *config.Queue) { q.DeadLetters.MaxPerKey = 3 })
		for seq, line := range []string{"p0.b", "p0.a", "p1.a", "p0.a", "p2.a", "p1.b", "p0.a", "p1.a", "p0.b"} {
			m := &queue.Message{Seq: uint64(seq + 1), Stored: time.Now(), Line: line, Content: &nats.Msg{}}
			done := make(chan error, 1)
			r.Dead.Store(r.q, m, journal.Returned{Final: queue.Rejected, Attempt: 1}, false, func(err error) { done <- err })
			if err := wait(t, done, "the dead letter"); err != nil {
				t.Fatal(err)
			}
		}
		until(t, "three are counted as dropped", func() bool { return r.counters.DeadTrimmed.Load(r.q.Name, "") == 3 })
		var left []string
		for _, d := range r.dead() {
			left = append(left, fmt.Sprint(d.Key, d.Seq))
		}
		if got := strings.Join(slices.Sorted(slices.Values(left)), " "); got != "a5 a7 a8 b1 b6 b9" {
			t.Errorf("left: %s", got)
		}
	})
}
