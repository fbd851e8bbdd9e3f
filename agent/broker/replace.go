package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// replace stores a message that takes the place of the one that waits under its id.
//
// The message says so in a header, so that the queue's leader finishes the other one although this agent may die. The publisher is
// answered when the leader has done it. Without a leader the next one does, before it hands out anything; but it does not look among the
// delayed messages, so the outcome of a delayed version is then unknown.
func (c *Client) replace(ctx context.Context, q config.Queue, p Publication) (Receipt, error) {
	key, err := names.EncodeKey(p.Key)
	if err != nil {
		return Receipt{}, err
	}
	r := &queue.Replacement{ID: key + ":" + p.ID, Within: p.Within}
	r.Kind = p.Kind
	before, err := c.Lead(ctx, q.Name, leader.Do{Newest: &r.ID})
	if err != nil {
		return Receipt{}, err
	}
	if q.Limits.MaxDelayedPerKey > 0 && c.isDelayed(q.Name, r.ID) {
		q.Limits.MaxDelayedPerKey = 0 // it takes that job's room
	}
	r.Turn, r.Since = before.Newest.Turn+1, time.Now()
	return c.replaceWith(ctx, q, p, r, before.Newest.Since)
}

// replaceWith stores a message with what it replaces, and has the leader do that. since is when the first one was published for which it
// stands; zero: itself.
func (c *Client) replaceWith(ctx context.Context, q config.Queue, p Publication, r *queue.Replacement, since time.Time) (Receipt, error) {
	receipt, err := c.storeNewest(q, p, r, since, false)
	_, token, _ := strings.Cut(r.Line, ".")
	if err == nil && receipt.Duplicate {
		first := c.first(ctx, q, token, receipt)
		if first.Turn == r.Turn && first.Since.Equal(r.Since) {
			receipt.Duplicate = false // of itself: the answer to the first try was lost
		} else { // of one that may have been published without this wish
			// The longest wait counts from the leader's time. The duplicate may be the latest of many versions, or one that was spared.
			if !since.IsZero() {
				first.Since = since
			}
			r.First = first
			receipt, err = c.storeNewest(q, p, r, first.Since, true)
		}
	}
	if err != nil {
		return receipt, err
	}
	r.Seq, r.Handle = receipt.Seq, receipt.Delayed
	switch done, err := c.Lead(ctx, q.Name, leader.Do{Replace: r}); {
	case err != nil && r.Handle != "":
		return Receipt{}, fmt.Errorf("%w: the job is stored, but no leader has replaced the older ones yet", wire.ErrOutcomeUnknown)
	case err == nil && done.Replaced != "":
		_, _ = c.canceller().Cancel(ctx, q, token, done.Replaced, api.JobReplaced) // if it comes all the same, the leader finishes it
	}
	return receipt, nil
}

// storeNewest stores a message with what it replaces. again is true when another one has its id.
func (c *Client) storeNewest(q config.Queue, p Publication, r *queue.Replacement, since time.Time, again bool) (Receipt, error) {
	latest := since.Add(p.Within)
	if !latest.After(r.Since) { // the first one's time is over, or this is the first
		latest = r.Since.Add(p.Within)
	}
	if p.Within > 0 && p.At.After(latest) {
		p.At = latest
	}
	m, err := c.message(&q, p, r.Since)
	if err != nil {
		return Receipt{}, err
	}
	if again {
		m.Header[headers.MsgID] = c.ownID()
	}
	text, _ := json.Marshal(r) // cannot fail: numbers, strings and times
	m.Header[headers.Replace] = []string{string(text)}
	r.Line = strings.TrimPrefix(m.Subject, c.names.SubjectPrefix(q.Name))
	return wire.Await(context.Background(), func(done func(Receipt, error)) { c.store(&q, m, &p, r.Since, done) })
}

// first returns the message of which another one was a duplicate; the zero value when it is not stored any more.
func (c *Client) first(ctx context.Context, q config.Queue, token string, r Receipt) (n journal.Newest) {
	switch {
	case r.Seq > 0:
		if a, err := c.Lead(ctx, q.Name, leader.Do{Where: r.Seq}); err == nil {
			n = *a.Newest
		}
	case r.Delayed != "":
		s, _ := c.Delays.Next(ctx, q.Name, token, r.Delayed, 1)
		if s != nil {
			n = journal.Newest{Handle: r.Delayed, Since: s.Time}
		}
	}
	return n
}

// turns lets those who do something to the same thing do it one after the other, in the order in which they came. The zero value is ready.
type turns struct {
	mu   sync.Mutex
	last map[string]chan struct{} // closed when the last one is done
}

// take has f called when its turn has come for all these things. It does not wait.
func (t *turns) take(f func(), things ...string) {
	mine := make(chan struct{})
	var before []chan struct{}
	t.mu.Lock()
	if t.last == nil {
		t.last = map[string]chan struct{}{}
	}
	for _, name := range things {
		if last := t.last[name]; last != nil {
			before = append(before, last)
		}
		t.last[name] = mine
	}
	t.mu.Unlock()
	go func() {
		for _, last := range before {
			<-last
		}
		f()
		t.mu.Lock()
		defer t.mu.Unlock()
		close(mine)
		for _, name := range things {
			if t.last[name] == mine {
				delete(t.last, name)
			}
		}
	}()
}

// taken reports whether somebody has a turn for a thing, or waits for one.
func (t *turns) taken(thing string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last[thing] != nil
}

// turnOf names a publication's id among the things that take turns.
func turnOf(q *config.Queue, p *Publication) string { return q.Name + " " + p.Key + " " + p.ID }
