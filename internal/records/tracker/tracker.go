package tracker

import (
	"context"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/records/follow"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

const (
	// upkeepInterval is how often the tracker trims the history and removes expired state.
	upkeepInterval = time.Second
	// queryTimeout is how long a query may wait for a free slot and for indexes. Agents wait twice as long for the
	// leader's response.
	queryTimeout = time.Second
	// maxConcurrentQueries limits the queries that read from NATS at the same time, and so limits the payloads in
	// memory.
	maxConcurrentQueries = 8
)

// Dependencies holds the agent's components that a [Tracker] depends on.
type Dependencies struct {
	Wire   *wire.Wire
	Names  names.Names
	Dead   *deadletters.Letters
	Delays *delays.Delays
	Loop   *loop.Loop      // the leader's event loop
	Life   context.Context // ends when the agent stops; see [Tracker.Stop]
	// Parse converts a stored message with the leader's own parser, so that the tracker and the leader agree on the
	// job's delay and expiry. It is called off the leader's loop.
	Parse func(*wire.Stored) *queue.Message
	// Warn logs a warning that may occur often.
	Warn func(text string, args ...any)
}

// Tracker answers job lookups and writes the history for one queue, during one term of its leader.
type Tracker struct {
	Dependencies
	name string
	// loop gives access to the leader's loop. Its context ends with the term, which stops all of the tracker's
	// goroutines except writeAfterTerm.
	loop       *follow.Term
	stop       context.CancelFunc
	querySlots chan struct{} // a semaphore with one element for each running query
	scanSlots  chan struct{} // the same for the queries with a scan
	batches    batchCache

	// The leader's loop owns the remaining fields.
	q    *queue.Queue
	term leader.Term
	// outputs holds the acks of the current request that have finished a job and have an output. The value is false if
	// the job's history entry was dropped.
	outputs  map[*queue.Settlement]bool
	attempts attemptHistory
	recorder recorder
	watches  watches
	ids      *idkeeper.Keeper // handles the queries that reserve or release ids
	index    *idkeeper.Index  // the keeper's index, which the tracker only reads
	historyIndex
}

// New starts a tracker for one term of a queue's leader, after the leader has recovered the queue's state. Call
// [Tracker.Stop] when the term ends.
func New(p Dependencies, term leader.Term) *Tracker {
	q := term.Queue
	t := &Tracker{
		Dependencies: p, name: q.Definition().Name, term: term, querySlots: make(chan struct{}, maxConcurrentQueries),
		q: q, attempts: newAttemptHistory(), watches: newWatches(), outputs: map[*queue.Settlement]bool{},
		scanSlots: make(chan struct{}, maxConcurrentScans),
	}
	t.loop = &follow.Term{Loop: p.Loop}
	t.loop.Ctx, t.stop = context.WithCancel(context.Background())
	go t.stopWithLoop()
	t.ids = idkeeper.New(idkeeper.Dependencies{Wire: p.Wire, Names: p.Names, Dead: p.Dead, Delays: p.Delays, Parse: p.Parse, Warn: p.Warn}, t.loop, q, term.Commit)
	t.index = t.ids.Index
	t.followHistory()
	t.reviewShares(time.Now())
	t.restoreEnds(term.LastAcks)
	q.Observe(t.onTransition)
	t.loop.After(upkeepInterval, t.upkeep)
	return t
}

// Stop stops the tracker at the end of the leader's term. Running queries get no response, and their agents ask the
// next leader. Unwritten history entries are still written in the background, for up to a minute or until the agent
// stops.
func (t *Tracker) Stop() {
	t.stop()
	if r := &t.recorder; r.written < r.recorded {
		go t.writeAfterTerm(*t.q.Definition(), r.inFlight, r.pending)
	}
}

// stopWithLoop waits until the leader's term is over or its event loop closes. If the loop closes first, it cancels the
// running queries. That happens when the agent stops before it could give up its leadership.
func (t *Tracker) stopWithLoop() {
	select {
	case <-t.Loop.Done():
		t.stop()
	case <-t.loop.Ctx.Done():
	}
}

// upkeep removes expired subscriptions to job ends, drops cached state, and trims the history. It schedules itself to
// run again after upkeepInterval.
func (t *Tracker) upkeep() {
	t.loop.After(upkeepInterval, t.upkeep)
	now := time.Now()
	t.watches.expire(now)
	t.attempts.sweep(now, &t.q.State().Finished)
	t.reviewShares(now)
	if !t.shares.on {
		t.history.DropIfIdle(now)
	}
	t.trimHistory()
	t.batches.clear()
	t.ids.Upkeep(now)
}

// Stored tells the tracker of a new message in the queue's stream. The tracker passes the message on to the keeper of
// job ids. If callers are waiting for jobs with the message's id, they now wait for this job too.
func (t *Tracker) Stored(m *queue.Message) {
	t.ids.Stored(m)
	if len(t.watches.byID[m.ID]) > 0 {
		t.watches.followNewJob(m.Seq, m.ID, queue.AddressOf(t.q.Definition(), m.Line).Key)
	}
}

// Interrupted tells the tracker that JetStream did not respond, so its server might have restarted and lost writes. The
// tracker passes this on to [idkeeper.Keeper.Interrupted].
func (t *Tracker) Interrupted() { t.ids.Interrupted() }

// WhenSwept calls the callback once a job that was published with the replace option has replaced all older jobs with
// the given id, or after a timeout.
func (t *Tracker) WhenSwept(id string, then func()) { t.ids.WhenSwept(id, then) }

// Ask handles a JSON-encoded [Query] without blocking. It passes the encoded [Result] to the callback, usually after
// Ask has returned.
func (t *Tracker) Ask(query []byte, reply func(result []byte)) {
	s := &search{Tracker: t, def: *t.q.Definition(), deadline: time.Now().Add(queryTimeout)}
	if err := json.Unmarshal(query, &s.Query); err != nil {
		reply(Encode(Result{Error: "the leader cannot read the query: " + err.Error()}))
		return
	}
	if s.StoreFull {
		t.freeHistorySpace()
		t.Delays.GiveRoom(t.name)
		reply(Encode(Result{}))
		return
	}
	t.index.ResetIfLevelsChanged()
	s.watch = t.watches.begin(&s.Query, time.Now())
	go func() {
		result := s.run()
		result.Applied = s.Scan.Filters()
		encoded := Encode(result)
		t.loop.Post(func() {
			t.watches.removeIfDone(s.watch, &s.Query, &result)
			reply(encoded)
		})
	}()
}
