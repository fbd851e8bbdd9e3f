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

	"github.com/fairlead/fairlead/agent/broker/deadletters"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/logthrottle"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// Parts are the other parts of an agent that a world uses.
type Parts struct {
	Wire    *wire.Wire
	Names   names.Names
	Streams *streams.Streams
	Dead    *deadletters.Letters
	Delays  *delays.Delays
	Log     *logthrottle.Log
	Recent  *Recent // may be nil
}

// World connects a member of a queue with the other agents and the queue's streams. It implements leader.World.
type World struct {
	Parts
	def  func() config.Queue
	name string // of the queue
	loop *loop.Loop

	inbox string // with a trailing dot
	sub   *wire.Subscription

	// Owned by the loop.
	serial     uint64
	pending    map[uint64]*pendingRequest
	wakeupIDs  [2]uint64 // the take, and the beat, whose work function counts
	serverSubs []*wire.Subscription
	// requests are those that are about to be sent.
	requests packet
	scratch  []byte
	bounces  map[uint64]func() // see reply
	// lastListDuration is how long the last listing took to succeed or fail.
	lastListDuration time.Duration

	fragments reassembler

	readState // of the stream

	replicas atomic.Int32 // that the stream has, whatever its definition says; 0: not known
}

// pendingRequest is a request to the leader.
type pendingRequest struct {
	at         time.Time
	done       func(*leader.Answer, error) // nil once it was answered
	work       func()
	wakeupSlot int // index in waiting; -1: none
}

var _ leader.World = (*World)(nil)

// New returns the world of a queue's member that runs on a loop. def returns the definition in force. Close ends it.
func New(p Parts, name string, def func() config.Queue, loop *loop.Loop) (*World, error) {
	w := &World{Parts: p, def: def, name: name, loop: loop, inbox: p.Wire.NC.NewInbox() + ".", pending: map[uint64]*pendingRequest{}, requests: packet{subject: p.Names.Lead(name)}}
	w.openReads, w.cursors = map[uint64]*pendingRead{}, map[string]*cursor{}
	sub, err := p.Wire.NC.Listen(w.inbox+"*", w.handleInbox)
	if err != nil {
		return nil, fmt.Errorf("queue %s cannot be opened: %w", name, err)
	}
	_ = sub.SetPendingLimits(-1, -1) // bounded by what is asked for
	w.sub = sub
	return w, nil
}

// Close ends the world's subscriptions. The loop must have ended before.
func (w *World) Close() {
	_ = w.sub.Unsubscribe()
	for _, s := range w.serverSubs {
		_ = s.Unsubscribe()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.cursors { // each by itself
		w.dropCursorLocked(c)
	}
}

// Now implements leader.World.
func (w *World) Now() time.Time { return time.Now() }

// After implements leader.World.
func (w *World) After(d time.Duration, f func()) { w.loop.After(d, f) }

// Soon implements leader.World.
func (w *World) Soon(f func()) { w.loop.Soon(f) }

// Chance implements leader.World.
func (w *World) Chance(n time.Duration) time.Duration { return rand.N(max(n, 1)) }

// defaultMaxPayload is the default max_payload of NATS. It stands in until a server has told its own.
const defaultMaxPayload = 1 << 20

// MaxPayload implements leader.World.
func (w *World) MaxPayload() int { return int(cmp.Or(w.Wire.NC.MaxPayload(), defaultMaxPayload)) }

// Ask implements leader.World.
func (w *World) Ask(r *leader.Request, done func(*leader.Answer, error), work func()) {
	a := &pendingRequest{at: time.Now(), done: done, work: work, wakeupSlot: -1}
	if r.Take != nil {
		a.wakeupSlot = 0
	} else if r.Beat != nil {
		a.wakeupSlot = 1
	}
	if len(w.pending) > 1024 {
		for id, old := range w.pending { // those that were never answered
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

// handleInbox gets all answers, on a goroutine of the connection.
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

// handleNoResponders tells the member that nobody leads. It gives up all that it has asked for by then.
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

// dispatchAnswer takes an answer to a request; nil says that there is work.
func (w *World) dispatchAnswer(id uint64, dispatchAnswer *leader.Answer) {
	a := w.pending[id]
	switch {
	case a == nil:
	case dispatchAnswer == nil:
		if a.work != nil { // also ahead of its answer, which may wait for the journal
			a.work()
		}
	case a.done != nil:
		done := a.done
		a.done = nil
		if a.work == nil || a.wakeupSlot < 0 || a.wakeupSlot == 0 && dispatchAnswer.State != leader.Dry {
			delete(w.pending, id)
		} else {
			delete(w.pending, w.wakeupIDs[a.wakeupSlot])
			w.wakeupIDs[a.wakeupSlot] = id
		}
		w.fetchLargePayloads(dispatchAnswer, func() { done(dispatchAnswer, nil) })
	}
}

// Serve implements leader.World.
func (w *World) Serve(l leader.Server, done func(error)) {
	before := w.serverSubs
	w.serverSubs = nil
	for _, s := range before {
		_ = s.Drain() // what has arrived is answered
	}
	var err error
	if l != nil {
		err = w.subscribeAsLeader(l)
	}
	go func() {
		if err == nil && w.Wire.Connected() {
			err = w.Wire.NC.FlushTimeout(2 * time.Second) // from now on the server knows
		}
		for end := time.Now().Add(drainTimeout); len(before) > 0 && before[0].IsValid() && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		if !w.loop.Post(func() { done(err) }) && l == nil {
			done(err)
		}
	}()
}

// drainTimeout is how long it may take until nothing of a subscription is left.
const drainTimeout = 500 * time.Millisecond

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
	_ = news.SetPendingLimits(-1, -1) // each second it is found out whether any were lost
	w.serverSubs = append(w.serverSubs, news)
	return nil
}

// markOf reads the sequence and the time that the server gave a message.
func markOf(h nats.Header) (at journal.Mark) {
	at.Seq, _ = strconv.ParseUint(lastValue(h["Nats-Sequence"]), 10, 64)
	at.At, _ = time.Parse(time.RFC3339Nano, lastValue(h["Nats-Time-Stamp"]))
	return at
}

// lastValue returns the last value of a header: the server writes its own behind those of the publisher.
func lastValue(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// fetchLargePayloads reads the payloads that did not travel with an answer, and then calls done. What cannot be read is left out: the next beat
// says that it did not arrive.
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

// readState are the reads from the stream that are under way.
type readState struct {
	mu         sync.Mutex
	lastReadID uint64
	openReads  map[uint64]*pendingRead
	// cursors are where reads of many messages go on, by filter.
	cursors           map[string]*cursor
	consumerRefusedAt time.Time // when no consumer was to be had
	// divergedAt is when a replica was last found to differ from the stream's leader.
	divergedAt time.Time
}
