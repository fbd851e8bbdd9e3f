package conformance

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// A script is an agent whose pulls the test answers, with one worker. Jobs are named by their sequence, which is also their token.
type script struct {
	*testing.T
	worker   *worker
	dir      string
	pulls    chan *heldPull
	sessions chan chan api.Event // the events of each new session; closing that channel ends the session

	mu       sync.Mutex
	received []received
	opened   int // sessions
}

// received is a settlement that has reached the agent.
type received struct {
	api.Settlement
	carried bool // by a pull
}

// A heldPull waits for the test to answer it.
type heldPull struct {
	number, max     int
	slots, handlers int
	answer          chan pullAnswer
}

type pullAnswer struct {
	jobs         []int
	payload      string // of the jobs; by default, each runs until the test ends it
	keys, levels string // of the jobs, with one character for each; by default, they have none
	invites      bool
	prefetch     api.Prefetch
	unavailable  []int // the jobs whose carried results have failed
	breaks       bool  // the connection ends without a response
	atHangUp     bool  // the response is written only when the worker has hung up
}

func newScript(t *testing.T, p program, concurrency int) *script {
	t.Helper()
	dir, err := os.MkdirTemp("", "fl") // t.TempDir() can be longer than a socket's path may be
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := &script{T: t, dir: dir, pulls: make(chan *heldPull, 100), sessions: make(chan chan api.Event, 100)}
	socket := filepath.Join(dir, "agent.sock")
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /v1/session", s.serveSession)
	routes.HandleFunc("POST /v1/capsules/q/pull", s.servePull)
	routes.HandleFunc("POST /v1/settle", s.serveSettle)
	routes.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { // a handler's lookup, or a worker's report
		_ = json.NewEncoder(w).Encode(api.Job{Queue: "q", Seq: 1, State: api.JobRunning})
	})
	server := &http.Server{Handler: routes, ReadHeaderTimeout: patience}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	s.worker = p.start(t, socket, "q", concurrency)
	return s
}

func (s *script) serveSession(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.opened++
	event := api.Event{Session: fmt.Sprint("session-", s.opened)}
	s.mu.Unlock()
	events := make(chan api.Event, 10)
	s.sessions <- events
	for open := true; open; {
		_ = json.NewEncoder(w).Encode(event)
		_ = http.NewResponseController(w).Flush()
		select {
		case event, open = <-events:
		case <-r.Context().Done():
			return
		}
	}
}

func (s *script) readSettlements(r *http.Request) (list []api.Settlement) {
	_ = json.NewDecoder(r.Body).Decode(&list)
	_ = r.Body.Close() // the server notices a hang-up only after the whole body
	return list
}

func (s *script) record(list []api.Settlement, carried bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range list {
		s.received = append(s.received, received{one, carried})
	}
}

func (s *script) serveSettle(w http.ResponseWriter, r *http.Request) {
	list := s.readSettlements(r)
	s.record(list, false)
	var response api.SettleResponse
	for _, one := range list {
		response.Results = append(response.Results, api.SettleResult{Token: one.Token, Status: api.StatusOK})
	}
	_ = json.NewEncoder(w).Encode(response)
}

func (s *script) servePull(w http.ResponseWriter, r *http.Request) {
	p := &heldPull{answer: make(chan pullAnswer, 1)}
	p.number, _ = strconv.Atoi(r.Header.Get(api.HeaderPullNumber))
	p.slots, _ = strconv.Atoi(r.Header.Get(api.HeaderSlots))
	p.handlers, _ = strconv.Atoi(r.Header.Get(api.HeaderHandlers))
	p.max, _ = strconv.Atoi(r.URL.Query().Get("max"))
	list := s.readSettlements(r)
	s.pulls <- p // first, so that a test which has seen a result also sees its pull
	s.record(list, true)
	var a pullAnswer
	select {
	case a = <-p.answer:
	case <-r.Context().Done():
		if len(p.answer) > 0 {
			a = <-p.answer
		}
	}
	if a.atHangUp {
		<-r.Context().Done()
	}
	if a.breaks {
		panic(http.ErrAbortHandler)
	}
	if a.invites {
		w.Header().Set(api.HeaderOverlap, "backlog")
	}
	if a.prefetch != "" {
		w.Header().Set(api.HeaderPrefetch, string(a.prefetch))
	}
	_, _ = w.Write(s.frames(a))
}

func (s *script) frames(a pullAnswer) (body []byte) {
	add := func(metadata any, payload string) {
		text, _ := json.Marshal(metadata)
		body = binary.BigEndian.AppendUint32(body, uint32(4+len(text)+len(payload)))
		body = binary.BigEndian.AppendUint32(body, uint32(len(text)))
		body = append(append(body, text...), payload...)
	}
	var failed api.SettleFailed
	for _, job := range a.unavailable {
		failed.SettleFailed = append(failed.SettleFailed, api.SettleResult{Token: strconv.Itoa(job), Status: api.StatusUnavailable})
	}
	if len(a.unavailable) > 0 {
		add(failed, "")
	}
	for i, job := range a.jobs {
		payload := a.payload
		if payload == "" {
			payload = fmt.Sprintf(`{"call":"job","gate":%q}`, s.gate(job))
		}
		now := time.Now().UTC()
		d := api.Delivery{Token: strconv.Itoa(job), Seq: uint64(job), Queue: "q", Attempt: 1, EnqueuedAt: now, Deadline: now.Add(time.Hour)}
		if a.keys != "" {
			d.Key = a.keys[i : i+1]
		}
		if a.levels != "" {
			d.Priority = int(a.levels[i] - '0')
		}
		add(d, payload)
	}
	return body
}

func (s *script) gate(job int) string { return filepath.Join(s.dir, strconv.Itoa(job)) }

// end lets a job's handler return.
func (s *script) end(job int) {
	s.Helper()
	if err := os.WriteFile(s.gate(job), nil, 0o600); err != nil {
		s.Fatal(err)
	}
}

// receive waits for a value from the script's server.
func receive[T any](s *script, what string, from <-chan T) (v T) {
	s.Helper()
	select {
	case v = <-from:
	case <-time.After(patience):
		s.Fatalf("not within %v: %s", patience, what)
	}
	return v
}

// nextPull waits for a pull, and compares its number and its size.
func (s *script) nextPull(number, most int) *heldPull {
	s.Helper()
	p := receive(s, "a pull", s.pulls)
	if p.number != number || p.max != most {
		s.Fatalf("pull %d asks for %d jobs, want pull %d for %d", p.number, p.max, number, most)
	}
	return p
}

// awaitResults waits until the job's result has arrived so many times, and returns the latest.
func (s *script) awaitResults(job, times int) received {
	s.Helper()
	var found []received
	await(s.T, fmt.Sprintf("%d times the result of job %d", times, job), func() bool {
		found = s.settlements(func(r received) bool { return r.Token == strconv.Itoa(job) && r.Result != api.Extend })
		return len(found) >= times
	})
	return found[len(found)-1]
}

func (s *script) settlements(matches func(received) bool) []received {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.received), func(r received) bool { return !matches(r) })
}

// started waits for n starts, and returns the jobs of all starts so far, sorted.
func (s *script) started(n int) string {
	s.Helper()
	var jobs []string
	for _, e := range s.worker.await(n, "start") {
		jobs = append(jobs, strconv.FormatUint(e.Seq, 10))
	}
	slices.Sort(jobs)
	return strings.Join(jobs, " ")
}
