package world

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/logthrottle"
	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/nats/deadletters"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Parts holds the components of the agent that a [World] depends on.
type Parts struct {
	Wire    *wire.Wire
	Names   names.Names
	Streams *streams.Streams
	Dead    *deadletters.Letters
	Delays  *delays.Delays
	Log     *logthrottle.Log
	Recent  *Recent // may be nil
}

// World does the I/O that one agent needs to receive jobs from one queue, or to lead that queue. It exchanges requests
// with the other agents over NATS, reads and writes the queue's streams, and provides the clock. It implements
// [leader.World].
type World struct {
	Parts
	def  func() config.Queue
	name string // of the queue
	loop *loop.Loop

	inbox string // with a trailing dot
	sub   *wire.Subscription

	// Only the event loop uses the following fields.
	serial     uint64
	pending    map[uint64]*pendingRequest
	wakeupIDs  [2]uint64 // the request for jobs and the heartbeat that still accept wake-ups
	serverSubs []*wire.Subscription
	// requests batches the requests that are about to be sent.
	requests packet
	scratch  []byte
	bounces  map[uint64]func() // the callbacks for undelivered answers; see reply
	// lastListDuration is how long the last listing took to succeed or fail.
	lastListDuration time.Duration

	fragments reassembler

	readState

	replicas atomic.Int32  // the stream's actual replica count; 0 if unknown
	messages atomic.Uint64 // the stream's number of messages when it was last described
}

// pendingRequest is a request to the queue's leader that has not been answered yet. An answered request also stays
// pending if the leader can still follow it with a wake-up, which signals that jobs have become available.
type pendingRequest struct {
	at         time.Time
	done       func(*leader.Answer, error) // nil once it was answered
	work       func()
	wakeupSlot int // the index in World.wakeupIDs; -1 if there is none
}

var _ leader.World = (*World)(nil)

// New returns the World for the named queue, and subscribes to the inbox on which it receives replies. The World runs
// all callbacks on the given event loop. The def function must return the queue's current definition. Call
// [World.Close] when done.
func New(p Parts, name string, def func() config.Queue, loop *loop.Loop) (*World, error) {
	w := &World{Parts: p, def: def, name: name, loop: loop, inbox: p.Wire.NC.NewInbox() + ".", pending: map[uint64]*pendingRequest{}, requests: packet{subject: p.Names.Lead(name)}}
	w.openReads, w.cursors = map[uint64]*pendingRead{}, map[string]*cursor{}
	sub, err := p.Wire.NC.Listen(w.inbox+"*", w.handleInbox)
	if err != nil {
		return nil, fmt.Errorf("queue %s cannot be opened: %w", name, err)
	}
	_ = sub.SetPendingLimits(-1, -1) // the requests in flight bound the buffer
	w.sub = sub
	return w, nil
}

// Close ends the World's subscriptions and deletes its consumers. The event loop must have stopped first.
func (w *World) Close() {
	_ = w.sub.Unsubscribe()
	for _, s := range w.serverSubs {
		_ = s.Unsubscribe()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.cursors { // order does not matter: the cursors are independent
		w.dropCursorLocked(c)
	}
}

// Now returns the current time.
func (w *World) Now() time.Time { return time.Now() }

// After runs f on the event loop after the duration d.
func (w *World) After(d time.Duration, f func()) { w.loop.After(d, f) }

// Soon runs f on the event loop after the events that are already queued.
func (w *World) Soon(f func()) { w.loop.Soon(f) }

// Chance returns a random duration in [0, n).
func (w *World) Chance(n time.Duration) time.Duration { return rand.N(max(n, 1)) }

// defaultMaxPayload is the default max_payload of NATS. It is assumed until a server has announced its own limit.
const defaultMaxPayload = 1 << 20

// MaxPayload returns the size in bytes of the largest message that the server accepts.
func (w *World) MaxPayload() int { return int(cmp.Or(w.Wire.NC.MaxPayload(), defaultMaxPayload)) }

// Ask sends a request to the queue's leader, and passes the answer to done. If the answer is lost, done is never
// called. The work callback is called if the leader later follows up on this request to say that jobs have become
// available.
func (w *World) Ask(r *leader.Request, done func(*leader.Answer, error), work func()) {
	a := &pendingRequest{at: time.Now(), done: done, work: work, wakeupSlot: -1}
	if r.Take != nil {
		a.wakeupSlot = 0
	} else if r.Beat != nil {
		a.wakeupSlot = 1
	}
	if len(w.pending) > 1024 {
		for id, old := range w.pending { // forget old requests that were never answered
			if a.at.Sub(old.at) > time.Minute && id != w.wakeupIDs[0] && id != w.wakeupIDs[1] {
				delete(w.pending, id)
			}
		}
	}
	w.serial++
	id := w.serial
	w.pending[id] = a
	w.requests.reply = w.inbox + strconv.FormatUint(id, 10)
	w.addPart(&w.requests, func(b []byte) []byte { return appendRequest(b, id, r) })
}

// handleInbox receives every message on the World's inbox, on a goroutine of the connection. It handles replies to
// DIRECT.GET requests on that goroutine. It passes the leader's answers and "no responders" statuses on to the event
// loop.
func (w *World) handleInbox(m *nats.Msg) {
	id := m.Subject[len(w.inbox):]
	if id != "" && id[0] == 'r' {
		w.handleDirectReply(id, m)
		return
	}
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		last, _ := strconv.ParseUint(id, 10, 64)
		w.loop.Post(func() { w.handleNoResponders(last) })
		return
	}
	data := w.fragments.join(m.Data, time.Now())
	if data == nil {
		return
	}
	answers, err := readPacket(data, readAnswer)
	if err != nil {
		w.Log.Warn("an answer of a queue's leader cannot be read", "queue", w.name, "error", err)
		return
	}
	w.loop.Post(func() {
		for _, a := range answers {
			w.dispatchAnswer(a.id, a.body)
		}
	})
}

// handleNoResponders handles the server's report that nobody received the message with the given id.
//
// If that message was a request, the queue has no leader. The request then fails with leader.ErrNobody, and earlier
// unanswered requests are forgotten. If the message was an answer that this agent sent as the leader, handleBounce
// deals with it.
func (w *World) handleNoResponders(last uint64) {
	if last&bounceBit != 0 {
		w.handleBounce(last)
		return
	}
	a := w.pending[last]
	maps.DeleteFunc(w.pending, func(id uint64, a *pendingRequest) bool { return id <= last && a.done != nil })
	if a != nil && a.done != nil {
		a.done(nil, leader.ErrNobody)
	}
}

// dispatchAnswer passes the leader's answer to the callback of the request with the given id. A nil answer is a
// wake-up, which means that jobs have become available. For a wake-up, it calls the request's work callback instead.
func (w *World) dispatchAnswer(id uint64, answer *leader.Answer) {
	a := w.pending[id]
	switch {
	case a == nil:
	case answer == nil:
		if a.work != nil { // a wake-up can overtake an answer that waits for the journal
			a.work()
		}
	case a.done != nil:
		done := a.done
		a.done = nil
		if a.work == nil || a.wakeupSlot < 0 || a.wakeupSlot == 0 && answer.State != leader.Dry {
			delete(w.pending, id)
		} else {
			delete(w.pending, w.wakeupIDs[a.wakeupSlot])
			w.wakeupIDs[a.wakeupSlot] = id
		}
		w.fetchLargePayloads(answer, func() { done(answer, nil) })
	}
}

// Serve starts passing the queue's traffic to l, which acts as the queue's leader. That traffic consists of the agents'
// requests and JetStream's notifications of new messages. If l is nil, Serve stops passing it on. It calls done once
// the NATS server has processed the change.
func (w *World) Serve(l leader.Server, done func(error)) {
	before := w.serverSubs
	w.serverSubs = nil
	for _, s := range before {
		_ = s.Drain() // requests that have already arrived are still answered
	}
	var err error
	if l != nil {
		err = w.subscribeAsLeader(l)
	}
	go func() {
		if err == nil && w.Wire.Connected() {
			err = w.Wire.NC.FlushTimeout(2 * time.Second) // ensures that the server has seen the change
		}
		for end := time.Now().Add(drainTimeout); len(before) > 0 && before[0].IsValid() && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		if !w.loop.Post(func() { done(err) }) && l == nil {
			done(err)
		}
	}()
}

// drainTimeout is how long Serve waits for an old subscription to drain.
const drainTimeout = 500 * time.Millisecond

// subscribeAsLeader subscribes to the requests for the queue's leader, and to JetStream's notifications of new
// messages. It passes both to l on the event loop.
func (w *World) subscribeAsLeader(l leader.Server) error {
	requests, err := w.Wire.NC.Listen(w.Names.Lead(w.name), func(m *nats.Msg) {
		requests, err := readPacket(w.fragments.join(m.Data, time.Now()), readRequest)
		if err != nil {
			w.Log.Warn("a request to a queue's leader cannot be read", "queue", w.name, "error", err)
			return
		}
		w.loop.Post(func() {
			answers := &packet{subject: m.Reply}
			for _, r := range requests {
				if r.body == nil {
					continue
				}
				work := func() { w.addPart(answers, func(b []byte) []byte { return appendWakeup(b, r.id) }) }
				l.Handle(r.body, func(a *leader.Answer) { w.reply(answers, r.id, a) }, work)
			}
		})
	})
	if err != nil {
		return err
	}
	w.serverSubs = append(w.serverSubs, requests)
	prefix, storedPrefix := w.Names.NewPrefix(w.name), w.Names.SubjectPrefix(w.name)
	news, err := w.Wire.NC.Listen(prefix+">", func(m *nats.Msg) {
		stored := w.parseNotice(storedPrefix+strings.TrimPrefix(m.Subject, prefix), m.Header)
		w.loop.Post(func() { l.Stored(stored) })
	})
	if err != nil {
		return err
	}
	_ = news.SetPendingLimits(-1, -1) // the leader checks for lost notices every second
	w.serverSubs = append(w.serverSubs, news)
	return nil
}

// markOf returns a message's sequence and stored time from the headers that the server has added.
func markOf(h nats.Header) (at journal.Mark) {
	at.Seq, _ = strconv.ParseUint(lastValue(h["Nats-Sequence"]), 10, 64)
	at.At, _ = time.Parse(time.RFC3339Nano, lastValue(h["Nats-Time-Stamp"]))
	return at
}

// lastValue returns the last value of a header, or "" if there is none. Use it for headers that the server adds,
// because the server's value comes after any that the publisher set.
func lastValue(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// fetchLargePayloads completes the leader's answer by reading from the stream the job payloads that did not fit into
// it, and then calls done. If a payload cannot be read, it removes that job from the answer. This agent's next
// heartbeat then tells the leader that the job did not arrive.
func (w *World) fetchLargePayloads(a *leader.Answer, done func()) {
	remaining := 1
	finishOne := func() {
		if remaining--; remaining > 0 {
			return
		}
		kept := a.Taken[:0]
		for _, t := range a.Taken {
			if t.Content != nil {
				kept = append(kept, t)
			}
		}
		a.Taken = kept
		done()
	}
	for i := range a.Taken {
		t := &a.Taken[i]
		if t.Content != nil {
			continue
		}
		remaining++
		w.Read(queue.Read{From: t.Seq, Max: 1, Stored: t.Stored}, func(m []*queue.Message, _ bool, _ error) {
			if len(m) > 0 && m[0].Stored.Equal(t.Stored) {
				t.Content = m[0].Content
			}
			finishOne()
		})
	}
	finishOne()
}

// readState tracks the unfinished reads from the queue's stream, and the cursors (reusable consumers) that serve large
// reads. mu guards its fields.
type readState struct {
	mu         sync.Mutex
	lastReadID uint64
	openReads  map[uint64]*pendingRead
	// cursors holds, for each subject filter, the cursor that continues the last large read.
	cursors           map[string]*cursor
	consumerRefusedAt time.Time // when creating a cursor's consumer last failed
	// divergedAt is when a replica was last found to differ from the stream's leader.
	divergedAt time.Time
}
