package broker

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// publishDead publishes a message, gives it up, and returns its sequence.
func (r *rig) publishDead(level int, key, data string) uint64 {
	r.t.Helper()
	seq := r.publish(level, key, data).Seq
	r.reject(r.take(1)[0])
	return seq
}

// reject gives a message up, and waits until it is moved.
func (r *rig) reject(m *Message) {
	r.t.Helper()
	before := r.countUnfinished()
	r.settle(m, queue.Reject, "boom")
	r.deadLetterOf(m.Seq)
	until(r.t, "it is finished", func() bool { return r.countUnfinished() == before-1 })
}

func (r *rig) retry(seq uint64, level *int) (wire.PubAck, error) {
	r.t.Helper()
	return r.Dead.Retry(testContext(r.t), r.q, r.deadLetterOf(seq), level)
}

func TestRetryGoesWhereItIsTold(t *testing.T) {
	two := 2
	for name, c := range map[string]struct {
		published  int // level; -1: without a priority
		configured *int
		asked      *int
		want       string // of the stored subject
	}{
		"its old level":                           {0, nil, nil, "p0"},
		"without a priority it stays so":          {-1, nil, nil, "d"},
		"the queue's retry_priority":              {0, &two, nil, "p2"},
		"also of a message without one":           {-1, &two, nil, "p2"},
		"a level that was asked for":              {0, nil, &two, "p2"},
		"a level that was asked for goes first":   {0, new(int), &two, "p2"},
		"without a priority in arrival order":     {-1, nil, nil, "d"},
		"the highest level is not taken for none": {1, nil, new(int), "p0"},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			change := arrivalOrder
			if !strings.Contains(name, "arrival order") {
				change = nil
			}
			r := newDeadRig(t, change)
			r.q.DeadLetters.RetryPriority = c.configured
			seq := r.publishDead(c.published, "k", "x")
			receipt, err := r.retry(seq, c.asked)
			if err != nil {
				t.Fatal(err)
			}
			m, err := r.wire.Read(testContext(t), "FL_Q_orders", wire.Look{Seq: receipt.Sequence})
			if err != nil || m == nil || m.Subject != "fl.q.orders."+c.want+".k" {
				t.Fatalf("%+v, %v", m, err)
			}
			if n := len(r.dead()); n != 0 {
				t.Errorf("%d dead letters are left", n)
			}
		})
	}
}

// The copy is the message, with its attempts at zero.
func TestRetryKeepsTheMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		payload := bytes.Repeat([]byte("\x00\xff\r\n"), 4096)
		headers := map[string]string{"x-region": "eu", "traceparent": "00-1-2-01"}
		if _, err := r.Publish(testContext(t), r.q, Publication{
			Level: 0, Key: "a.b", Weight: 2500, ID: "7", ContentType: "text/x", Headers: headers, Data: payload,
		}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			r.settle(r.take(1)[0], queue.Nack, "boom")
		}
		m := r.take(1)[0]
		r.reject(m)
		receipt, err := r.retry(m.Seq, nil)
		if err != nil || receipt.Duplicate || receipt.Sequence <= m.Seq {
			t.Fatalf("%+v, %v", receipt, err)
		}
		again := r.take(1)[0]
		if again.Seq != receipt.Sequence || again.Attempt != 1 || again.Key != "a.b" || again.Weight != 2500 || again.ID != "7" ||
			again.ContentType != "text/x" || !maps.Equal(again.Headers, headers) || !bytes.Equal(again.Data, payload) {
			t.Errorf("%+v", again)
		}
		if n := r.counters.DeadRetried.Load(); n != 1 {
			t.Errorf("counted %d", n)
		}
	})
}

// However often and by how many a dead letter is tried again, one copy comes; and one that dies again and is tried again is
// no duplicate of that, also inside the dedup window, also with an id of its publisher.
func TestRetriedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		other := r.another()
		p := Publication{Level: 0, Key: "k", ID: "order-1", Data: []byte("x")}
		if _, err := r.Publish(testContext(t), r.q, p); err != nil {
			t.Fatal(err)
		}
		m := r.take(1)[0]
		for round := range 3 {
			r.reject(m)
			d := r.deadLetterOf(m.Seq)
			var wg sync.WaitGroup
			for i := range 8 {
				wg.Go(func() {
					if _, err := []*rig{r, other}[i%2].Dead.Retry(testContext(t), r.q, d, nil); err != nil {
						t.Errorf("round %d: %v", round, err)
					}
				})
			}
			wg.Wait()
			until(t, "the leader knows of the copy", func() bool { return r.countUnfinished() > 0 })
			if n := r.countUnfinished(); n != 1 {
				t.Fatalf("round %d: %d copies", round, n)
			}
			if _, err := r.Dead.Get(testContext(t), "orders", m.Seq); !errors.Is(err, deadletters.ErrNotFound) {
				t.Fatalf("round %d: %v", round, err)
			}
			m = r.take(1)[0]
		}
		// A publisher's own repeat is still known as one.
		if receipt, err := r.Publish(testContext(t), r.q, p); err != nil || !receipt.Duplicate {
			t.Errorf("%+v, %v", receipt, err)
		}
		// No publisher can have the id of a retry.
		d := r.publishDead(0, "", "y")
		if _, err := r.Publish(testContext(t), r.q, Publication{Level: 0, ID: fmt.Sprintf("=dead:%d", d), Data: []byte("z")}); err != nil {
			t.Fatal(err)
		}
		if receipt, err := r.retry(d, nil); err != nil || receipt.Duplicate {
			t.Errorf("%+v, %v", receipt, err)
		}
	})
}

// A queue without room keeps its dead letters.
func TestRetryIntoAFullQueue(t *testing.T) {
	for reason, limit := range map[string]config.Limits{"max_messages": {MaxMessages: 2}, "max_messages_per_key": {MaxMessagesPerKey: 1}} {
		bubble.Run(t, reason, func(t *testing.T) {
			r := newDeadRig(t, func(q *config.Queue) { q.Limits = limit })
			seq := r.publishDead(0, "k", "x")
			r.publish(0, "k", "1")
			if reason == "max_messages" {
				r.publish(0, "k", "2")
			}
			_, err := r.retry(seq, nil)
			var full *wire.FullError
			if !errors.As(err, &full) || full.Reason != reason {
				t.Fatal(err)
			}
			r.deadLetterOf(seq)
			until(t, "there is room", func() bool {
				r.finish()
				_, err := r.retry(seq, nil)
				return err == nil
			})
			for string(r.finish().Data) != "x" {
				continue
			}
		})
	}
}

// Lists are in the order of death, bounded, and followed by position.
func TestListAndPurge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		if list := r.dead(); len(list) != 0 {
			t.Errorf("%d at the beginning", len(list))
		}
		var want []uint64
		for i := range 20 {
			want = append(want, r.publishDead(i%3, "k", fmt.Sprint(i)))
		}
		seqs := func(list []api.DeadLetter) (s []uint64) {
			for _, d := range list {
				s = append(s, d.Seq)
			}
			return s
		}
		if got := seqs(r.dead()); !slices.Equal(got, want) {
			t.Errorf("listed %v, want %v", got, want)
		}
		some, err := r.firstDead(7)
		if err != nil || !slices.Equal(seqs(some), want[:7]) {
			t.Errorf("the first 7: %v, %v", seqs(some), err)
		}
		var walked []uint64
		for at := uint64(0); ; {
			d, err := r.nextDead(at)
			if err != nil {
				t.Fatal(err)
			}
			if d == nil {
				break
			}
			walked, at = append(walked, d.Seq), d.Position+1
		}
		if !slices.Equal(walked, want) {
			t.Errorf("walked %v, want %v", walked, want)
		}
		r.publish(0, "a", "waits")
		if n, err := r.Dead.Purge(testContext(t), "orders"); n != 20 || err != nil {
			t.Errorf("purged %d, %v", n, err)
		}
		if len(r.dead()) != 0 || r.countUnfinished() != 1 || r.counters.DeadPurged.Load() != 20 {
			t.Error("the purge took too much, or too little, or was not counted")
		}
	})
}

// none wants that there is nothing, and no error.
func none[N int | uint64](n N, err error) error {
	if err == nil && n != 0 {
		err = fmt.Errorf("there are %d", n)
	}
	return err
}

// A queue whose dead-letter stream is not there has no dead letters, which is no error.
func TestNoDeadLetterStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		for what, ask := range map[string]func() error{
			"list":  func() error { list, err := r.firstDead(1000); return none(len(list), err) },
			"count": func() error { n, err := r.Dead.Count(testContext(t), "orders"); return none(n, err) },
			"one": func() error {
				if _, err := r.Dead.Get(testContext(t), "orders", 1); !errors.Is(err, deadletters.ErrNotFound) {
					return fmt.Errorf("%w, want ErrNotFound", err)
				}
				return nil
			},
			"next": func() error {
				d, err := r.nextDead(0)
				if d != nil {
					return none(1, err)
				}
				return err
			},
			"purge": func() error { n, err := r.Dead.Purge(testContext(t), "orders"); return none(n, err) },
		} {
			began := time.Now()
			if err := ask(); err != nil || time.Since(began) != 0 {
				t.Errorf("%s takes %v: %v", what, time.Since(began), err)
			}
		}
	})
}

// What a retry puts back is a new message: it does not expire as the old one did, and is none of the delayed.
func TestARetryIsANewMessage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		// It lives long enough to be taken on a slow machine.
		seq := r.publishRaw("p0.a", "x", headers.Expires, time.Now().Add(6*time.Second).Format(time.RFC3339Nano),
			headers.Delayed, names.NewHandle(time.Now()), "Fairlead-Weight", "3", "x-up", "1")
		m := r.take(1)[0]
		r.reject(m)
		until(t, "it would have expired", func() bool { return m.Expired(time.Now()) })
		if _, err := r.retry(seq, nil); err != nil {
			t.Fatal(err)
		}
		again := r.take(1)[0]
		if !again.Expires.IsZero() || again.Delayed != "" || again.Weight != 3000 || again.Headers["x-up"] != "1" {
			t.Errorf("%+v", again)
		}
	})
}

// firstDead lists the oldest dead letters.
func (r *rig) firstDead(limit int) (list []api.DeadLetter, err error) {
	page, err := r.Dead.Page(testContext(r.t), r.q.Name, deadletters.Filter{}, 0, limit)
	for _, d := range page {
		list = append(list, d.DeadLetter)
	}
	return list, err
}

// nextDead returns the first dead letter from a position on, or nil.
func (r *rig) nextDead(at uint64) (*deadletters.Letter, error) {
	page, err := r.Dead.Page(testContext(r.t), r.q.Name, deadletters.Filter{}, at, 1)
	if len(page) == 0 {
		return nil, err
	}
	return page[0], nil
}
