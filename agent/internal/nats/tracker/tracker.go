package tracker

import (
	"context"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/internal/nats/idkeeper"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// upkeepInterval is the time between two rounds of trimming and sweeping.
	upkeepInterval = time.Second
	// queryTimeout is how long a query waits for its turn and for indexes. Agents wait twice as long for the leader.
	queryTimeout = time.Second
	// maxConcurrentQueries bounds the queries that read from NATS together, and with them the payloads in memory.
	maxConcurrentQueries = 8
)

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
	name       string
	loop       *follow.Term // ends with the term, and with it every goroutine of the tracker but that of writeAfterTerm
	stop       context.CancelFunc
	querySlots chan struct{} // holds one for each query under way
	batches    batchCache

	// Owned by the loop.
	q    *queue.Queue
	term leader.Term
	// outputs has the acks of the current request that have finished a job with an output. The value is false if the history had to
	// drop the job's entry.
	outputs  map[*queue.Settlement]bool
	attempts attemptHistory
	recorder recorder
	watches  watches
	ids      *idkeeper.Keeper // takes the queries that decide about ids
	index    *idkeeper.Index  // the keeper's, for reading
	historyIndex
}

// New starts to track a queue that a leader has recovered. Stop ends the tracker.
func New(p Parts, term leader.Term) *Tracker {
	q := term.Queue
	t := &Tracker{
		Parts: p, name: q.Definition().Name, term: term, querySlots: make(chan struct{}, maxConcurrentQueries),
		q: q, attempts: newAttemptHistory(), watches: newWatches(), outputs: map[*queue.Settlement]bool{},
	}
	t.loop = &follow.Term{Loop: p.Loop}
	t.loop.Ctx, t.stop = context.WithCancel(context.Background())
	go t.stopWithLoop()
	t.ids = idkeeper.New(idkeeper.Parts{Wire: p.Wire, Names: p.Names, Dead: p.Dead, Delays: p.Delays, Parse: p.Parse, Warn: p.Warn}, t.loop, q, term.Commit)
	t.index = t.ids.Index
	t.followHistory()
	q.Observe(t.onTransition)
	t.loop.After(upkeepInterval, t.upkeep)
	return t
}

// Stop ends the tracker with its term. Open queries are not answered: their agents ask the next leader. Entries that the history lacks
// are still written, while the agent lives.
func (t *Tracker) Stop() {
	t.stop()
	if r := &t.recorder; r.written < r.recorded {
		go t.writeAfterTerm(*t.q.Definition(), r.inFlight, r.pending)
	}
}

// stopWithLoop ends the open queries of an agent that stops before its leader could resign. It returns when the term is over.
func (t *Tracker) stopWithLoop() {
	select {
	case <-t.Loop.Done():
		t.stop()
	case <-t.loop.Ctx.Done():
	}
}

func (t *Tracker) upkeep() {
	t.loop.After(upkeepInterval, t.upkeep)
	now := time.Now()
	t.watches.expire(now)
	t.attempts.sweep(now, &t.q.State().Finished)
	t.history.DropIfIdle(now)
	t.trimHistory()
	t.batches.clear()
	t.ids.Upkeep(now)
}

// Stored takes the notice of a new message in the queue.
func (t *Tracker) Stored(m *queue.Message) {
	t.ids.Stored(m)
	if len(t.watches.byID[m.ID]) > 0 {
		t.watches.followNewJob(m.Seq, m.ID, queue.AddressOf(t.q.Definition(), m.Line).Key)
	}
}

// Interrupted implements [leader.Tracker].
func (t *Tracker) Interrupted() { t.ids.Interrupted() }

// WhenSwept implements [leader.Tracker].
func (t *Tracker) WhenSwept(id string, then func()) { t.ids.WhenSwept(id, then) }

// Ask answers an encoded [Query] with an encoded [Result], later.
func (t *Tracker) Ask(query []byte, reply func(result []byte)) {
	s := &search{Tracker: t, def: *t.q.Definition(), deadline: time.Now().Add(queryTimeout)}
	if err := json.Unmarshal(query, &s.Query); err != nil {
		reply(Encode(Result{Error: "the leader cannot read the query: " + err.Error()}))
		return
	}
	if s.StoreFull {
		t.freeHistorySpace()
		t.Delays.GiveRoom(t.name)
	}
	if len(s.Ended) > 0 || s.StoreFull {
		t.ids.DeletedByOlder(s.Ended, func() { reply(Encode(Result{})) })
		return
	}
	t.index.FollowLevels()
	s.watch = t.watches.begin(&s.Query, time.Now())
	go func() {
		result := s.run()
		encoded := Encode(result)
		t.loop.Post(func() {
			t.watches.removeIfDone(s.watch, &s.Query, &result)
			reply(encoded)
		})
	}()
}
