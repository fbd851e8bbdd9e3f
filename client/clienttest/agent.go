package clienttest

import (
	"context"
	"net"
	"net/http"
	"net/textproto"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/activefakes"
)

// Message is a job that the fake agent has stored.
type Message struct {
	api.Delivery
	Weight   float64
	dedup    api.Dedup
	delay    time.Duration
	replaces bool
	taken    bool
	finished bool
	erased   bool
	session  string
	history
}

// lastID numbers delivery tokens and sessions. It is global, so that two fake agents never issue the same id.
var lastID atomic.Int64

// Agent is an in-memory fake of a Fairlead agent. Its methods are safe for concurrent use.
type Agent struct {
	Socket string // the socket's path, suitable for FAIRLEAD_SOCKET
	Queue  string // the name of the first queue and capsule; may be changed before the first request
	Levels []string

	// Queues names additional queues. Each has a capsule of the same name, and uses the same Levels, Plans and limits.
	// Set it before the first request.
	Queues []string

	// Capsules defines additional capsules, each as a list of queues that it serves in strict order. Set it before the
	// first request.
	Capsules map[string][]string

	// MaxAttempts is the number of failed attempts after which a job becomes a dead letter. The default is 5, and 0
	// retries for ever. Change it before the first pull.
	MaxAttempts int

	// Plans names the plans that can be assigned to tenants. The fake does not enforce their limits. Set it before the
	// first request.
	Plans []string

	// Timeout is the time limit for each attempt of a job that has no limit of its own. Set it before the first pull.
	Timeout time.Duration

	// KeptPayload is the history.max_payload of the queues, in bytes. With 0, no payload of a done job is shown. Set it before
	// the first request.
	KeptPayload int

	// Slow simulates a slow agent: a pull with a positive wait below Slow gets no jobs. Set it before the first pull.
	Slow time.Duration

	// SettleLate makes a pull apply the results that it carries after it has picked its jobs. A real agent does both
	// concurrently. Set it before the first pull.
	SettleLate bool

	// Order replaces the delivery order, for tests that need an incorrect one. It reports whether a goes before b. Set
	// it before the first pull.
	Order func(a, b *Message) bool

	// MaxStepBytes limits the total size of a job's step values, like steps.max_bytes. The default is 1 MiB. Change it
	// before the first pull.
	MaxStepBytes int

	// GiveWay decides whether a running job should give up its slot. If it is set, jobs ask from their start on, as in a
	// queue with steps.give_way. Set it before the first pull.
	GiveWay func(running api.Delivery) bool

	server *http.Server
	ctx    context.Context
	cancel context.CancelFunc

	mu                 sync.Mutex
	changed            chan struct{} // closed and replaced at every change
	queues             []*queue      // read it through allQueues
	turns              int           // the number of deliveries so far
	byToken            map[string]*Message
	sessions           map[string]chan api.Event
	workers            map[string]*worker // by session
	subscribers        map[*subscriber]struct{}
	settled            []api.Settlement
	schedules          []api.Schedule // see Schedules
	events             []Event        // see Events
	charges            []Charge
	requests           int
	draining           bool
	broken             *api.Error
	unavailableSettles int // how many more settlements fail; see Deafen
}

// New starts a fake agent that stops when the test ends. The agent has a queue and a capsule named "default", and the
// levels high, medium and low.
//
// Until then, job definitions and the client's package-level functions use this agent, unless the test sets
// FAIRLEAD_SOCKET afterwards. While several fakes run, as in parallel tests, those calls fail: pass a client instead.
func New(tb testing.TB) *Agent {
	tb.Helper()
	dir, err := os.MkdirTemp("", "fl") // t.TempDir() can exceed the length limit of a socket path
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	a, err := Start(filepath.Join(dir, "agent.sock"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(a.Stop)
	tb.Cleanup(activefakes.Add(a.Socket))
	return a
}

// Start starts a fake agent on the socket at path, for tests that stop and restart an agent. The caller must call Stop.
func Start(path string) (*Agent, error) {
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	a := &Agent{
		Socket: path, Queue: "default", Levels: []string{"high", "medium", "low"}, MaxAttempts: defaultMaxAttempts,
		MaxStepBytes: defaultMaxStepBytes, ctx: ctx, cancel: cancel,
		changed:     make(chan struct{}),
		byToken:     map[string]*Message{},
		sessions:    map[string]chan api.Event{},
		workers:     map[string]*worker{},
		subscribers: map[*subscriber]struct{}{},
	}
	a.queues = []*queue{newQueue(a, "")}
	a.server = &http.Server{Handler: http.HandlerFunc(a.serve), BaseContext: func(net.Listener) context.Context { return ctx }, ReadHeaderTimeout: time.Minute}
	go func() { _ = a.server.Serve(listener) }()
	return a, nil
}

// Stop ends the agent abruptly. It breaks all connections, as a kill would, and removes the socket file.
func (a *Agent) Stop() {
	a.cancel()
	_ = a.server.Close()
}

// Drain puts the agent into the draining state. It notifies all sessions and stops delivering jobs.
func (a *Agent) Drain() {
	a.update(func() {
		a.draining = true
		for _, events := range a.sessions {
			events <- api.Event{Event: "draining"}
		}
	})
}

// Break makes every request except status fail with err. Pass nil to restore normal behaviour.
func (a *Agent) Break(err *api.Error) { a.update(func() { a.broken = err }) }

// Deafen makes the next n settlements fail with the status unavailable.
func (a *Agent) Deafen(n int) { a.update(func() { a.unavailableSettles = n }) }

// Revoke sends all sessions a revoked event for the delivery with this token. Later settlements of the token get the
// status unknown.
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

// Requests returns the number of HTTP requests that the agent has received.
func (a *Agent) Requests() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.requests
}

// Waiting returns the numbers of waiting and of running jobs, summed over all queues.
func (a *Agent) Waiting() (waiting, inFlight int) {
	for _, q := range a.allQueues() {
		w, running := q.counts()
		waiting += w
		inFlight += running
	}
	return waiting, inFlight
}

// Await blocks until ok returns true. It calls ok again after every change of the agent's state, without holding a
// lock. After 20 seconds, it fails the test with a message that includes what.
func (a *Agent) Await(tb testing.TB, what string, ok func() bool) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if !a.waitUntil(ctx, ok) {
		tb.Fatalf("waited too long for: %s", what)
	}
}

// waitUntil calls ok at once and after every change of the agent's state, until ok returns true. It returns false if
// ctx ends first.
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

// update calls change with the mutex held, and then wakes all goroutines in waitUntil.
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

// Put publishes a job with the payload data to the first queue, for the given priority level and tenant key.
func (a *Agent) Put(level int, key, data string) {
	a.allQueues()[0].store(&Message{Delivery: api.Delivery{Priority: level, Key: key, Cost: api.DefaultCost, Content: api.Content{DataBase64: []byte(data), Headers: map[string]string{}}}})
}

// store adds m to the queue and returns its sequence, or its handle if it is delayed. If m is a duplicate, store adds
// nothing, and returns the sequence or the handle of the original.
func (q *queue) store(m *Message) (seq uint64, handle string, duplicate bool) {
	m.ID = textproto.TrimString(m.ID)
	q.agent.update(func() {
		if seq, handle = q.originalLocked(m); seq > 0 || handle != "" {
			duplicate = true
			return
		}
		if m.replaces && m.ID != "" {
			q.replaceLocked(m)
		}
		if m.delay > 0 {
			handle = q.delayLocked(m)
			return
		}
		if m.Weight == 0 {
			m.Weight = 1
		}
		m.Queue, m.Seq, m.EnqueuedAt = q.name(), uint64(len(q.messages)+1), time.Now()
		q.messages = append(q.messages, m)
		if m.dedup != api.DedupNone {
			q.ids[m.Key+"\x00"+m.ID] = m.Seq
		}
		seq = m.Seq
	})
	return seq, handle, duplicate
}

// take marks up to limit jobs from a capsule as running, and returns their deliveries. It also reports whether the
// agent is draining.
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
		if a.GiveWay != nil {
			best.GiveWayAt = time.Now()
		}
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

// shareKey returns the key under which the fair share of the job's level and tenant is counted.
func (m *Message) shareKey() string { return strconv.Itoa(m.Priority) + "/" + m.Key }

// nextLocked returns the waiting job that the queue should deliver next, or nil. It skips paused jobs.
func (q *queue) nextLocked() *Message {
	var best *Message
	for _, m := range q.messages {
		if m.taken || m.finished || m.isParked() || q.controls.paused || q.controls.pausedKeys[m.Key] || q.controls.pausedKinds[m.Kind] != nil {
			continue
		}
		if best == nil || q.beforeLocked(m, best) {
			best = m
		}
	}
	return best
}

// beforeLocked reports whether m should be delivered before n. It compares the priority level first, and then the
// tenants' usage. One tenant's jobs go in sequence order. Agent.Order overrides all of this.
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

// settle records and applies settlements, and returns the status of each.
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
	if a.unavailableSettles > 0 {
		a.unavailableSettles--
		return api.StatusUnavailable
	}
	m, status := a.deliveryLocked(s.Token)
	if status != api.StatusOK {
		return status
	}
	status = m.apply(s)
	a.workers[m.session].count(s.Result, status)
	return status
}

// deliveryLocked returns the job that was delivered with token. The status is ok if that delivery can still be settled.
func (a *Agent) deliveryLocked(token string) (*Message, api.Status) {
	m := a.byToken[token]
	switch {
	case m == nil:
		return nil, api.StatusUnknown
	case m.outcome == api.JobCancelled:
		return m, api.StatusCancelled
	case m.finished || m.Token != token || !m.taken:
		return m, api.StatusAlreadySettled
	}
	return m, api.StatusOK
}
