package clienttest

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Message is one stored message.
type Message struct {
	api.Delivery
	Weight   float64
	dedup    api.Dedup
	taken    bool
	finished bool
	erased   bool
	session  string
	history
}

// lastID counts tokens and sessions. No two agents give out the same one.
var lastID atomic.Int64

// Agent is the agent in memory. Its methods are safe for several goroutines.
type Agent struct {
	Socket string // the path, as FAIRLEAD_SOCKET has it
	Queue  string // the name of its first queue and capsule; may be changed before the first call
	Levels []string

	// Queues, if set before the first call, are more queues. Each has a capsule of its name, and the same Levels, Plans and limits.
	Queues []string

	// Capsules, if set before the first call, are more capsules. Each serves its queues in strict order.
	Capsules map[string][]string

	// MaxAttempts is the attempt after whose failure a job is dead: 5, unless it is changed before the first pull. 0 retries for ever.
	MaxAttempts int

	// Plans, if set before the first call, are the plans that can be assigned. They limit nothing.
	Plans []string

	// Timeout, if set before the first pull, is the time limit of attempts whose message has none.
	Timeout time.Duration

	// Slow, if set before the first pull, is how long the agent needs to find a message. A pull that waits for less gets nothing.
	Slow time.Duration

	// SettleLate, if set before the first pull, has a pull's settlements carried out after its take: they run beside it.
	SettleLate bool

	// Order, if set before the first pull, decides whether a goes before b: for tests that need a wrong one.
	Order func(a, b *Message) bool

	server *http.Server
	ctx    context.Context
	cancel context.CancelFunc

	mu                 sync.Mutex
	changed            chan struct{} // closed and replaced at every change
	queues             []*queue      // read it through allQueues
	turns              int           // how many jobs were handed out
	byToken            map[string]*Message
	sessions           map[string]chan api.Event
	subscribers        map[*subscriber]struct{}
	settled            []api.Settlement
	schedules          []api.Schedule // see Schedules
	events             []Event        // see Events
	requests           int
	draining           bool
	broken             *api.Error
	unavailableSettles int // settlements
}

// New starts an agent with the queue and capsule "default" and the levels high, medium and low. It ends with the test.
func New(tb testing.TB) *Agent {
	tb.Helper()
	dir, err := os.MkdirTemp("", "fl") // t.TempDir() can be longer than a socket's path may be
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	a, err := Start(filepath.Join(dir, "agent.sock"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(a.Stop)
	return a
}

// Start starts an agent on the socket at path, for those who need it to stop and come back. The caller calls Stop.
func Start(path string) (*Agent, error) {
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	a := &Agent{
		Socket: path, Queue: "default", Levels: []string{"high", "medium", "low"}, MaxAttempts: defaultMaxAttempts,
		ctx: ctx, cancel: cancel,
		changed:     make(chan struct{}),
		byToken:     map[string]*Message{},
		sessions:    map[string]chan api.Event{},
		subscribers: map[*subscriber]struct{}{},
	}
	a.queues = []*queue{newQueue(a, "")}
	a.server = &http.Server{Handler: http.HandlerFunc(a.serve), BaseContext: func(net.Listener) context.Context { return ctx }, ReadHeaderTimeout: time.Minute}
	go func() { _ = a.server.Serve(listener) }()
	return a, nil
}

// Stop ends the agent as kill would: connections break, the socket file goes.
func (a *Agent) Stop() {
	a.cancel()
	_ = a.server.Close()
}

// Drain makes the agent say that it is draining, and hand out nothing more.
func (a *Agent) Drain() {
	a.update(func() {
		a.draining = true
		for _, events := range a.sessions {
			events <- api.Event{Event: "draining"}
		}
	})
}

// Break makes every call of an app answer with err; nil repairs it.
func (a *Agent) Break(err *api.Error) { a.update(func() { a.broken = err }) }

// Deafen has the next n settlements answered with unavailable.
func (a *Agent) Deafen(n int) { a.update(func() { a.unavailableSettles = n }) }

// Revoke tells every session that token is revoked.
func (a *Agent) Revoke(token, reason string) {
	a.update(func() {
		for _, events := range a.sessions {
			events <- api.Event{Event: "revoked", Token: token, Reason: reason}
		}
		delete(a.byToken, token)
	})
}

// Settled returns every settlement so far, in order of arrival.
func (a *Agent) Settled() []api.Settlement {
	a.mu.Lock()
	defer a.mu.Unlock()
	return append([]api.Settlement(nil), a.settled...)
}

// Requests returns how many requests there were.
func (a *Agent) Requests() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.requests
}

// Waiting returns how many messages wait, and how many are in apps' hands, in all queues.
func (a *Agent) Waiting() (waiting, inFlight int) {
	for _, q := range a.allQueues() {
		w, running := q.counts()
		waiting += w
		inFlight += running
	}
	return waiting, inFlight
}

// Await blocks until ok is true. ok is asked again after every change, without a lock.
func (a *Agent) Await(tb testing.TB, what string, ok func() bool) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if !a.waitUntil(ctx, ok) {
		tb.Fatalf("waited too long for: %s", what)
	}
}

// waitUntil reports whether ok became true before ctx ended. It asks at least once.
func (a *Agent) waitUntil(ctx context.Context, ok func() bool) bool {
	for {
		a.mu.Lock()
		changed := a.changed
		a.mu.Unlock()
		if ok() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// update runs change under the lock and wakes everybody who waits.
func (a *Agent) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	a.notifyLocked()
}

func (a *Agent) notifyLocked() {
	close(a.changed)
	a.changed = make(chan struct{})
}

// Put stores a message in the first queue, as Publish does.
func (a *Agent) Put(level int, key, data string) {
	a.allQueues()[0].store(&Message{Delivery: api.Delivery{Priority: level, Key: key, Cost: api.DefaultCost, Content: api.Content{DataBase64: []byte(data), Headers: map[string]string{}}}})
}

// store returns the sequence, and whether it was a duplicate.
func (q *queue) store(m *Message) (seq uint64, duplicate bool) {
	q.agent.update(func() {
		if duplicate = q.duplicateLocked(m); duplicate {
			return
		}
		if m.dedup != api.DedupNone {
			q.ids[m.Key+"\x00"+m.ID] = true
		}
		if m.Weight == 0 {
			m.Weight = 1
		}
		m.Queue, m.Seq, m.EnqueuedAt = q.name(), uint64(len(q.messages)+1), time.Now()
		q.messages = append(q.messages, m)
		seq = m.Seq
	})
	return seq, duplicate
}

func (q *queue) duplicateLocked(m *Message) bool {
	switch {
	case m.ID == "" || m.dedup == api.DedupNone:
		return false
	case m.dedup == api.DedupUnfinished:
		return slices.ContainsFunc(q.messages, func(o *Message) bool { return o.Key == m.Key && o.ID == m.ID && !o.finished }) ||
			slices.ContainsFunc(q.delayed, func(d api.Delayed) bool { return d.Key == m.Key && d.ID == m.ID })
	default:
		return q.ids[m.Key+"\x00"+m.ID]
	}
}

// take hands out up to limit messages, and reports whether the agent drains.
func (a *Agent) take(from capsule, limit int, lease time.Duration, session string) (out []api.Delivery, draining bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(out) < limit && !a.draining && a.ctx.Err() == nil {
		best, q := from.nextLocked()
		if best == nil {
			break
		}
		best.taken, best.session = true, session
		best.Attempt++
		best.MaxAttempts = a.MaxAttempts
		best.Token = "t" + strconv.FormatInt(lastID.Add(1), 10)
		best.Deadline = time.Now().Add(lease)
		a.byToken[best.Token] = best
		a.startAttemptLocked(best)
		q.served[best.shareKey()] += 1 / best.Weight
		a.turns++
		q.lastTurn = a.turns
		out = append(out, best.Delivery)
	}
	if len(out) > 0 {
		a.notifyLocked()
	}
	return out, a.draining
}

func (m *Message) shareKey() string { return strconv.Itoa(m.Priority) + "/" + m.Key }

func (q *queue) nextLocked() *Message {
	var best *Message
	for _, m := range q.messages {
		if m.taken || m.finished || q.controls.paused || q.controls.pausedKeys[m.Key] {
			continue
		}
		if best == nil || q.beforeLocked(m, best) {
			best = m
		}
	}
	return best
}

func (q *queue) beforeLocked(m, n *Message) bool {
	if q.agent.Order != nil {
		return q.agent.Order(m, n)
	}
	if m.Priority != n.Priority {
		return m.Priority < n.Priority
	}
	if m.Key == n.Key {
		return m.Seq < n.Seq
	}
	x, y := q.served[m.shareKey()], q.served[n.shareKey()]
	if diff := x - y; diff > 1e-9 || diff < -1e-9 {
		return x < y
	}
	return m.Key < n.Key
}

// settle applies settlements.
func (a *Agent) settle(settlements []api.Settlement) []api.SettleResult {
	out := make([]api.SettleResult, 0, len(settlements))
	a.update(func() {
		for _, s := range settlements {
			a.settled = append(a.settled, s)
			out = append(out, api.SettleResult{Token: s.Token, Status: a.settleLocked(s)})
		}
	})
	return out
}

func (a *Agent) settleLocked(s api.Settlement) api.Status {
	m := a.byToken[s.Token]
	switch {
	case a.unavailableSettles > 0:
		a.unavailableSettles--
		return api.StatusUnavailable
	case m == nil:
		return api.StatusUnknown
	case m.outcome == api.JobCancelled:
		return api.StatusCancelled
	case m.finished || m.Token != s.Token || !m.taken:
		return api.StatusAlreadySettled
	}
	return m.apply(s)
}
