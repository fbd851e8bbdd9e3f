package tracker

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// upkeepEvery is the time between two rounds of trimming and sweeping.
	upkeepEvery = time.Second
	// answerWithin is how long a query waits for its turn and for indexes. Agents wait twice as long for the leader.
	answerWithin = time.Second
	// tidyEvery is the least time between two rounds of forgetting withdrawn ids.
	tidyEvery = time.Minute
	// queriesAtATime bounds the queries that read from NATS together, and with them the payloads in memory.
	queriesAtATime = 8
)

// errAskAgain ends a query that cannot be answered yet. Its agent repeats it.
var errAskAgain = errors.New("tracker: ask again")

// Parts are the parts of an agent that a tracker uses.
type Parts struct {
	Wire   *wire.Wire
	Names  names.Names
	Dead   *deadletters.Letters
	Delays *delays.Delays
	Loop   *loop.Loop      // the leader's
	Life   context.Context // the agent's; see [Tracker.Stop]
	// Parse reads a message's headers as the leader does, so that both agree on its delay and its expiry. It runs off the loop.
	Parse func(*wire.Stored) *queue.Message
	// Warn logs what can happen often.
	Warn func(text string, args ...any)
}

// Tracker follows the jobs of a queue for one term of its leader.
type Tracker struct {
	Parts
	name    string
	ctx     context.Context // ends with the term, and with it every goroutine of the tracker but that of writeLate
	stop    context.CancelFunc
	turns   chan struct{} // holds one for each query under way
	batches batchCache

	// Owned by the loop.
	q        *queue.Queue
	term     leader.Term
	settling *queue.Settlement          // that the queue is deciding about
	late     map[*queue.Settlement]bool // of one request: those whose jobs had ended before
	stories  stories
	recorder recorder
	watches  watches
	sweeps   sweeps
	unmarked []api.Job // see markLater
	tidied   struct {
		at    time.Time
		known uint64 // the queue's newest sequence then
	}
	indexes
}

// New starts to track a queue that a leader has recovered. Stop ends the tracker.
func New(p Parts, term leader.Term) *Tracker {
	q := term.Queue
	t := &Tracker{
		Parts: p, name: q.Definition().Name, term: term, turns: make(chan struct{}, queriesAtATime),
		q: q, stories: newStories(), watches: newWatches(), late: map[*queue.Settlement]bool{},
	}
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.makeIndexes()
	t.tidied.at = time.Now()
	t.resumeSweeps()
	q.Observe(t.decided)
	t.after(upkeepEvery, t.upkeep)
	return t
}

// Stop ends the tracker with its term. Open queries are not answered: their agents ask the next leader. Entries that the history lacks
// are still written, while the agent lives.
func (t *Tracker) Stop() {
	t.stop()
	if r := &t.recorder; r.written < r.recorded {
		go t.writeLate(*t.q.Definition(), r.flight, r.pending)
	}
}

// post calls f on the loop, unless the term is over by then.
func (t *Tracker) post(f func()) { t.after(0, f) }

func (t *Tracker) after(d time.Duration, f func()) {
	t.Loop.After(d, func() {
		if t.ctx.Err() == nil {
			f()
		}
	})
}

// on calls f on the loop and waits for it. It fails if the term is over; the caller must then leave alone what f writes.
func (t *Tracker) on(f func()) error {
	return t.await(func(done func()) {
		f()
		done()
	})
}

// await calls start on the loop, and waits until done is called or the term is over.
func (t *Tracker) await(start func(done func())) error {
	over := make(chan struct{})
	t.post(func() { start(func() { close(over) }) })
	select {
	case <-over:
		return nil
	case <-t.ctx.Done():
		return t.ctx.Err()
	}
}

func (t *Tracker) upkeep() {
	t.after(upkeepEvery, t.upkeep)
	now := time.Now()
	t.watches.expire(now)
	t.stories.sweep(now, &t.q.State().Finished)
	t.sweepIndexes(now)
	t.trimHistory()
	t.batches.clear()
	t.tidyIDs(now)
}

// Ask answers an encoded [Query] with an encoded [Result], later.
func (t *Tracker) Ask(query []byte, reply func(result []byte)) {
	s := &search{Tracker: t, def: *t.q.Definition(), deadline: time.Now().Add(answerWithin)}
	if err := json.Unmarshal(query, &s.Query); err != nil {
		reply(Encode(Result{Error: "the leader cannot read the query: " + err.Error()}))
		return
	}
	if s.StoreFull {
		t.shed()
		t.Delays.GiveRoom(t.name)
	}
	if len(s.Ended) > 0 || s.StoreFull {
		t.deletedByOlder(s.Ended, func() { reply(Encode(Result{})) })
		return
	}
	t.followLevels()
	s.watch = t.watches.begin(&s.Query, time.Now())
	go func() {
		result := s.run()
		encoded := Encode(result)
		t.post(func() {
			t.watches.answered(s.watch, &s.Query, &result)
			reply(encoded)
		})
	}()
}

// tidyIDs forgets the withdrawn ids that JetStream no longer suppresses.
func (t *Tracker) tidyIDs(now time.Time) {
	age := t.q.Definition().DedupWindow + tidyEvery
	if now.Sub(t.tidied.at) < age {
		return
	}
	t.q.IDs(now).ForgetWithdrawn(t.tidied.known)
	t.tidied.at, t.tidied.known = now, t.q.Known()
	t.forgetMarks(now.Add(-age))
}
