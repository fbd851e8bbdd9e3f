//go:build long

package recovery

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A tappedDelivery is one delivery of a job, and what its worker and agent said about it afterwards.
type tappedDelivery struct {
	queue   string
	seq     uint64
	round   int // attempts plus snoozes; it grows from one delivery to the next
	session string
	seen    time.Time

	id       string // the job's id; that of a tick contains its time
	enqueued time.Time

	acks      []api.Status // the answer to each ack; "" is none
	confirmed time.Time    // when an ack was first confirmed
	revoked   bool
	orphaned  bool // its session ended before an ack was confirmed

	snoozeSent time.Time // when the worker first asked for a snooze
	wakes      time.Time // the earliest end of a confirmed snooze
}

// A wiretap records what passes between workers and their agents, whatever the worker's language. It changes no byte.
type wiretap struct {
	mu      sync.Mutex
	byToken map[string]*tappedDelivery
	byJob   map[string][]*tappedDelivery // by the payload's first word, in the order seen

	// A session has its own connection, so its events can arrive before the deliveries that they concern.
	revokedTokens, endedSessions map[string]bool

	prefetched int // deliveries to pulls that declared more slots than handlers
	givenBack  int // accepted settlements with the result unstarted
}

func newWiretap() *wiretap {
	return &wiretap{
		byToken: map[string]*tappedDelivery{}, byJob: map[string][]*tappedDelivery{},
		revokedTokens: map[string]bool{}, endedSessions: map[string]bool{},
	}
}

// deliveries returns a copy of the record.
func (w *wiretap) deliveries() map[string][]tappedDelivery {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string][]tappedDelivery{}
	for job, list := range w.byJob {
		for _, d := range list {
			all[job] = append(all[job], *d)
		}
	}
	return all
}

func (w *wiretap) prefetchCounts() (prefetched, givenBack int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.prefetched, w.givenBack
}

// proxyFor returns a stand-in for an agent, whose socket leads to the real one's across restarts.
func (w *wiretap) proxyFor(t *testing.T, a *harness.Agent) *harness.Agent {
	dir := harness.TempDir(t)
	standIn := harness.NewAgent(t, dir, filepath.Join(dir, "tap.sock"))
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", standIn.Socket)
	if err != nil {
		t.Fatal(err)
	}
	var relays sync.WaitGroup
	t.Cleanup(func() { // the workers have been killed by now, which ends their connections
		_ = listener.Close()
		relays.Wait()
	})
	relays.Go(func() {
		for {
			worker, err := listener.Accept()
			if err != nil {
				return
			}
			relays.Go(func() { w.relay(t, worker, a.Socket) })
		}
	})
	return standIn
}

// A tappedRequest waits for its answer.
type tappedRequest struct {
	*http.Request
	sent        time.Time
	settlements []api.Settlement
}

func (r tappedRequest) isSession() bool { return r.URL.Path == "/v1/session" }

func (r tappedRequest) prefetches() bool {
	handlers := r.Header.Get(api.HeaderHandlers)
	return handlers != "" && handlers != r.Header.Get(api.HeaderSlots)
}

// relay serves one connection until either side closes it.
func (w *wiretap) relay(t *testing.T, worker net.Conn, socket string) {
	defer worker.Close()
	upstream, err := new(net.Dialer).DialContext(t.Context(), "unix", socket)
	if err != nil {
		return
	}
	requests := make(chan tappedRequest, 1) // no client pipelines
	go func() {
		defer close(requests)
		defer upstream.Close()
		w.forward(worker, upstream, requests)
	}()
	for answers := bufio.NewReader(upstream); ; {
		if _, err := answers.Peek(1); err != nil {
			break
		}
		if request, ok := <-requests; !ok || w.forwardAnswer(answers, worker, request) != nil {
			break
		}
	}
	_ = worker.Close()
	for request := range requests {
		w.settled(request, func(string) api.Status { return "" })
	}
}

// forward passes each request on only after noting its time, so that the agent cannot have acted earlier.
func (w *wiretap) forward(worker io.Reader, upstream io.Writer, requests chan<- tappedRequest) {
	var raw bytes.Buffer
	for in := bufio.NewReader(io.TeeReader(worker, &raw)); ; {
		request, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, err := io.ReadAll(request.Body)
		if err != nil {
			return
		}
		tapped := tappedRequest{Request: request, sent: time.Now()}
		_ = json.Unmarshal(body, &tapped.settlements) // any other body settles nothing
		requests <- tapped
		if _, err := raw.WriteTo(upstream); err != nil {
			return
		}
	}
}

// forwardAnswer passes an answer on only after recording it. Otherwise the worker could settle a job on another
// connection before its delivery is known. A session's answer does not end, so it is passed on as it arrives.
func (w *wiretap) forwardAnswer(upstream io.Reader, worker io.Writer, request tappedRequest) error {
	if request.isSession() {
		return w.readAnswer(bufio.NewReader(io.TeeReader(upstream, worker)), request)
	}
	var raw bytes.Buffer
	readErr := w.readAnswer(bufio.NewReader(io.TeeReader(upstream, &raw)), request)
	_, writeErr := raw.WriteTo(worker)
	return cmp.Or(readErr, writeErr)
}

func (w *wiretap) readAnswer(in *bufio.Reader, request tappedRequest) error {
	statuses, otherwise := map[string]api.Status{}, api.Status("")
	defer w.settled(request, func(token string) api.Status {
		if status, ok := statuses[token]; ok {
			return status
		}
		return otherwise
	})
	answer, err := http.ReadResponse(in, request.Request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if request.isSession() {
		return w.follow(answer.Body)
	}
	body, err := io.ReadAll(answer.Body) // a worker may use the first deliveries of a broken answer
	if answer.StatusCode >= http.StatusMultipleChoices {
		return err
	}
	if err == nil && strings.HasSuffix(request.URL.Path, "/pull") {
		otherwise = api.StatusOK // a pull names only the settlements that failed
	}
	for _, item := range tappedItems(body, answer.Header.Get("Content-Type") == api.TypeFrames) {
		for _, result := range append(item.Results, item.SettleFailed...) {
			statuses[result.Token] = result.Status
		}
		if item.Token != "" {
			item.prefetched = request.prefetches()
			w.delivered(item, request.URL.Query().Get("session"))
		}
	}
	return err
}

// A tappedItem is a line or frame of an answer: a delivery, or results of settlements.
type tappedItem struct {
	Token, Queue, Data string
	ID                 string
	EnqueuedAt         time.Time `json:"enqueued_at"`
	Seq                uint64
	Attempt, Snoozes   int
	Results            []api.SettleResult
	SettleFailed       []api.SettleResult `json:"settle_failed"`
	prefetched         bool
}

// tappedItems decodes an answer as far as it is complete.
func tappedItems(body []byte, framed bool) (items []tappedItem) {
	const length = 4 // bytes
	for len(body) > 0 {
		var meta, payload []byte
		switch {
		case !framed:
			meta, body, _ = bytes.Cut(body, []byte("\n"))
		case len(body) < 2*length || len(body) < length+int(binary.BigEndian.Uint32(body)):
			return items
		default:
			end, metaEnd := length+binary.BigEndian.Uint32(body), 2*length+binary.BigEndian.Uint32(body[length:])
			meta, payload, body = body[2*length:metaEnd], body[metaEnd:end], body[end:]
		}
		item := tappedItem{Data: string(payload)}
		if json.Unmarshal(meta, &item) != nil {
			return items
		}
		items = append(items, item)
	}
	return items
}

func (w *wiretap) delivered(item tappedItem, session string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	job, _, _ := strings.Cut(item.Data, " ")
	d := &tappedDelivery{queue: item.Queue, seq: item.Seq, round: item.Attempt + item.Snoozes, session: session, seen: time.Now()}
	d.id, d.enqueued = item.ID, item.EnqueuedAt
	d.revoked, d.orphaned = w.revokedTokens[item.Token], w.endedSessions[session]
	if item.prefetched {
		w.prefetched++
	}
	w.byToken[item.Token] = d
	w.byJob[job] = append(w.byJob[job], d)
}

func (w *wiretap) settled(request tappedRequest, statusOf func(token string) api.Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range request.settlements {
		d, status := w.byToken[s.Token], statusOf(s.Token)
		switch {
		case d == nil:
		case s.Result == api.Unstarted && status == api.StatusOK:
			w.givenBack++
		case s.Result == api.Ack:
			d.acks = append(d.acks, status)
			if d.confirmed.IsZero() && (status == api.StatusOK || status == api.StatusAlreadySettled) {
				d.confirmed = time.Now()
			}
		case s.Result == api.Snooze:
			delay, _ := time.ParseDuration(s.Delay) // the agent refuses a bad one
			if d.snoozeSent.IsZero() {
				d.snoozeSent = request.sent
			}
			if status == api.StatusOK {
				d.wakes = d.snoozeSent.Add(delay)
			}
		}
	}
}

// follow reads the events of a session until it ends.
func (w *wiretap) follow(events io.Reader) error {
	var session string
	for lines := json.NewDecoder(events); ; {
		var e api.Event
		err := lines.Decode(&e)
		session = cmp.Or(session, e.Session)
		w.mu.Lock()
		w.revokedTokens[e.Token] = true
		if d := w.byToken[e.Token]; d != nil {
			d.revoked = true
		}
		w.mu.Unlock()
		if err != nil {
			w.orphan(session)
			return err
		}
	}
}

func (w *wiretap) orphan(session string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if session != "" {
		w.endedSessions[session] = true
	}
	for _, d := range w.byToken {
		d.orphaned = d.orphaned || d.session == session && d.confirmed.IsZero()
	}
}
