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
	serial  uint64
	asks    map[uint64]*ask
	waiting [2]uint64 // the take, and the beat, whose work function counts
	heard   []*wire.Subscription
	// requests are those that are about to be sent.
	requests packet
	scratch  []byte
	bounces  map[uint64]func() // see reply
	// listTook is how long the last listing took to succeed or fail.
	listTook time.Duration

	fragments fragments

	reads // of the stream

	replicas atomic.Int32 // that the stream has, whatever its definition says; 0: not known
}

// ask is a request to the leader.
type ask struct {
	at   time.Time
	done func(*leader.Answer, error) // nil once it was answered
	work func()
	kind int // index in waiting; -1: none
}

var _ leader.World = (*World)(nil)

// New returns the world of a queue's member that runs on a loop. def returns the definition in force. Close ends it.
func New(p Parts, name string, def func() config.Queue, loop *loop.Loop) (*World, error) {
	w := &World{Parts: p, def: def, name: name, loop: loop, inbox: p.Wire.NC.NewInbox() + ".", asks: map[uint64]*ask{}, requests: packet{subject: p.Names.Lead(name)}}
	w.open, w.cursors = map[uint64]*reading{}, map[string]*cursor{}
	sub, err := p.Wire.NC.Listen(w.inbox+"*", w.answered)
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
	for _, s := range w.heard {
		_ = s.Unsubscribe()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.cursors { // each by itself
		w.drop(c)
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

// usualPayload is the default max_payload of NATS. It stands in until a server has told its own.
const usualPayload = 1 << 20

// MaxPayload implements leader.World.
func (w *World) MaxPayload() int { return int(cmp.Or(w.Wire.NC.MaxPayload(), usualPayload)) }

// Ask implements leader.World.
func (w *World) Ask(r *leader.Request, done func(*leader.Answer, error), work func()) {
	a := &ask{at: time.Now(), done: done, work: work, kind: -1}
	if r.Take != nil {
		a.kind = 0
	} else if r.Beat != nil {
		a.kind = 1
	}
	if len(w.asks) > 1024 {
		for id, old := range w.asks { // those that were never answered
			if a.at.Sub(old.at) > time.Minute && id != w.waiting[0] && id != w.waiting[1] {
				delete(w.asks, id)
			}
		}
	}
	w.serial++
	id := w.serial
	w.asks[id] = a
	w.requests.reply = w.inbox + strconv.FormatUint(id, 10)
	w.say(&w.requests, func(b []byte) []byte { return appendRequest(b, id, r) })
}

// answered gets all answers, on a goroutine of the connection.
func (w *World) answered(m *nats.Msg) {
	id := m.Subject[len(w.inbox):]
	if id != "" && id[0] == 'r' {
		w.readAnswered(id, m)
		return
	}
	if len(m.Data) == 0 && m.Header.Get("Status") == "503" {
		last, _ := strconv.ParseUint(id, 10, 64)
		w.loop.Post(func() { w.nobody(last) })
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
			w.answer(a.id, a.said)
		}
	})
}

// nobody tells the member that nobody leads. It gives up all that it has asked for by then.
func (w *World) nobody(last uint64) {
	if last&bounceBit != 0 {
		w.bounced(last)
		return
	}
	a := w.asks[last]
	maps.DeleteFunc(w.asks, func(id uint64, a *ask) bool { return id <= last && a.done != nil })
	if a != nil && a.done != nil {
		a.done(nil, leader.ErrNobody)
	}
}

// answer takes an answer to a request; nil says that there is work.
func (w *World) answer(id uint64, answer *leader.Answer) {
	a := w.asks[id]
	switch {
	case a == nil:
	case answer == nil:
		if a.work != nil { // also ahead of its answer, which may wait for the journal
			a.work()
		}
	case a.done != nil:
		done := a.done
		a.done = nil
		if a.work == nil || a.kind < 0 || a.kind == 0 && answer.State != leader.Dry {
			delete(w.asks, id)
		} else {
			delete(w.asks, w.waiting[a.kind])
			w.waiting[a.kind] = id
		}
		w.fetchFar(answer, func() { done(answer, nil) })
	}
}

// Serve implements leader.World.
func (w *World) Serve(l leader.Server, done func(error)) {
	before := w.heard
	w.heard = nil
	for _, s := range before {
		_ = s.Drain() // what has arrived is answered
	}
	var err error
	if l != nil {
		err = w.hear(l)
	}
	go func() {
		if err == nil && w.Wire.Connected() {
			err = w.Wire.NC.FlushTimeout(2 * time.Second) // from now on the server knows
		}
		for end := time.Now().Add(drained); len(before) > 0 && before[0].IsValid() && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		if !w.loop.Post(func() { done(err) }) && l == nil {
			done(err)
		}
	}()
}

// drained is how long it may take until nothing of a subscription is left.
const drained = 500 * time.Millisecond

func (w *World) hear(l leader.Server) error {
	requests, err := w.Wire.NC.Listen(w.Names.Lead(w.name), func(m *nats.Msg) {
		requests, err := readPacket(w.fragments.join(m.Data, time.Now()), readRequest)
		if err != nil {
			w.Log.Warn("a request to a queue's leader cannot be read", "queue", w.name, "error", err)
			return
		}
		w.loop.Post(func() {
			answers := &packet{subject: m.Reply}
			for _, r := range requests {
				if r.said == nil {
					continue
				}
				work := func() { w.say(answers, func(b []byte) []byte { return appendWork(b, r.id) }) }
				l.Handle(r.said, func(a *leader.Answer) { w.reply(answers, r.id, a) }, work)
			}
		})
	})
	if err != nil {
		return err
	}
	w.heard = append(w.heard, requests)
	prefix, storedPrefix := w.Names.NewPrefix(w.name), w.Names.SubjectPrefix(w.name)
	news, err := w.Wire.NC.Listen(prefix+">", func(m *nats.Msg) {
		stored := w.announced(storedPrefix+strings.TrimPrefix(m.Subject, prefix), m.Header)
		w.loop.Post(func() { l.Stored(stored) })
	})
	if err != nil {
		return err
	}
	_ = news.SetPendingLimits(-1, -1) // each second it is found out whether any were lost
	w.heard = append(w.heard, news)
	return nil
}

// markOf reads the sequence and the time that the server gave a message.
func markOf(h nats.Header) (at journal.Mark) {
	at.Seq, _ = strconv.ParseUint(lastOf(h["Nats-Sequence"]), 10, 64)
	at.At, _ = time.Parse(time.RFC3339Nano, lastOf(h["Nats-Time-Stamp"]))
	return at
}

// lastOf returns the last value of a header: the server writes its own behind those of the publisher.
func lastOf(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// fetchFar reads the payloads that did not travel with an answer, and then calls done. What cannot be read is left out: the next beat
// says that it did not arrive.
func (w *World) fetchFar(a *leader.Answer, done func()) {
	open := 1
	over := func() {
		if open--; open > 0 {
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
		open++
		w.Read(queue.Read{From: t.Seq, Max: 1, Stored: t.Stored}, func(m []*queue.Message, _ bool, _ error) {
			if len(m) > 0 && m[0].Stored.Equal(t.Stored) {
				t.Content = m[0].Content
			}
			over()
		})
	}
	over()
}

// reads are the reads from the stream that are under way.
type reads struct {
	mu     sync.Mutex
	number uint64
	open   map[uint64]*reading
	// cursors are where reads of many messages go on, by filter.
	cursors map[string]*cursor
	vain    time.Time // when no consumer was to be had
	// diverged is when a replica was last found to differ from the stream's leader.
	diverged time.Time
}
