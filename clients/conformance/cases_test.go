package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

// A scene is a client's program, with a queue of its own and a capsule of the same name.
type scene struct {
	*testing.T
	program
	*agent
	queue string
}

func (s *scene) worker(concurrency int) *worker {
	s.Helper()
	return s.program.start(s.T, s.socket, s.queue, concurrency)
}

func (s *scene) put(payloads ...string) {
	s.Helper()
	s.publish(s.T, s.queue, payloads...)
}

// finished waits until the queue is empty.
func (s *scene) finished() {
	s.Helper()
	if s.fake {
		await(s.T, "all jobs end", s.allEnded)
		return
	}
	s.holds(s.T, s.queue, 0)
}

const (
	quick = `{}`
	slow  = `{"ms":60000}` // ends only with its worker
)

// A testCase is one promise, with more lines for its queue and capsule.
type testCase struct {
	name           string
	queue, capsule string
	run            func(*scene)
	pool           bool // Python's process pool is held against it too
}

func (c testCase) programs() []program {
	if c.pool {
		return append(slices.Clone(programs), pool)
	}
	return programs
}

// cases are what every client is held against.
var cases = []testCase{
	{name: "slow and quick jobs", run: mixed},
	{name: "ten quick jobs behind a slow one", run: behind},
	{name: "an idle worker beside a busy one", run: idle},
	{name: "longer than the lease", capsule: ", lease: 2s", run: long},
	{name: "a killed worker", run: killed, pool: true},
	{name: "SIGTERM while jobs run", run: terminated},
	{name: "payloads and metadata", queue: ", priority_levels: [high, low], fair_share: {enabled: true}", run: payloads},
	{name: "a revoked message", capsule: ", lease: 1s", run: revoked},
	{name: "a delay that has passed", queue: ", history: 1h, retry: {max_attempts: 2, backoff: [1h]}", run: pastDelays},
	{name: "retry, reject, retry after", queue: ", retry: {max_attempts: 1000, backoff: [1h]}", run: verdicts},
}

func TestClients(t *testing.T) {
	t.Parallel()
	runCases(t, longtest.Size(cases[len(cases)-1:], cases))
}

// TestFlood runs by itself: it keeps the processors busy, and other cases have leases of a second.
func TestFlood(t *testing.T) {
	longtest.Only(t)
	runCases(t, []testCase{{name: "10,000 quick jobs", run: flood}})
}

// runCases runs each case with each client. A subtest starts its agent only when its turn has come, because hundreds of
// idle queues would keep the processors busy.
func runCases(t *testing.T, cases []testCase, options ...func(*agent)) {
	for i, c := range cases {
		for _, p := range c.programs() {
			t.Run(c.name+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				p.check(t)
				results.note(t, c.name, p)
				queue := fmt.Sprintf("%s-%d", p.name, i)
				lines := c.queue
				if !strings.Contains(lines, onDisk) {
					lines = ", storage: {type: memory}" + lines
				}
				a := newAgent(t, "", map[string][2]string{queue: {lines, c.capsule}}, options...)
				c.run(&scene{t, p, a, queue})
			})
		}
	}
}

// A delay is often computed as a date minus now.
func pastDelays(s *scene) {
	if answers := s.send(payload{Data: []byte(quick), DelayMS: -1500}); len(answers) != 1 || answers[0].Seq == 0 {
		s.Fatalf("want a job that is due: %+v", answers)
	}
	s.worker(1)
	if job := s.result(s.T, s.queue, `{"fail":"snooze","after_ms":-1500}`); job.State != api.JobDone || job.Attempt != 1 {
		s.Errorf("want a snooze that ends at once: %+v", job)
	}
	if job := s.result(s.T, s.queue, `{"fail":"later","after_ms":-1500}`); job.Attempt != 2 {
		s.Errorf("want a retry without the backoff: %+v", job)
	}
}

func mixed(s *scene) {
	for i := range 60 {
		payload := quick
		if i%15 == 0 {
			payload = `{"ms":1500}`
		}
		s.put(payload)
	}
	w := s.worker(6)
	w.await(60, "end")
	s.finished()
	running, most := 0, 0
	for _, e := range w.seen() {
		switch e.Event {
		case "start":
			running++
		case "end":
			running--
		}
		most = max(most, running)
	}
	if most < 2 || most > 6 {
		s.Errorf("%d ran at a time, want more than one and at most 6", most)
	}
	if n := len(w.all("start")); n != 60 {
		s.Errorf("%d starts of 60 messages", n)
	}
	if n := w.stop(); n != 60 {
		s.Errorf("it says that it handled %d", n)
	}
}

func behind(s *scene) {
	w := s.worker(10)
	s.put(slow)
	w.await(1, "start")
	s.put(slices.Repeat([]string{quick}, 10)...)
	w.await(10, "end")
	// They are settled too, although the slow one still runs.
	await(s.T, "only the slow one is left", func() bool {
		q, err := s.app.Queue(s.Context(), s.queue, 0)
		return err == nil && q.Waiting == 0 && q.InFlight == 1
	})
}

func idle(s *scene) {
	busy := s.worker(1)
	s.put(slow)
	busy.await(1, "start")
	s.put(slices.Repeat([]string{quick}, 10)...)
	s.worker(1).await(10, "end")
	if n := len(busy.all("start")); n != 1 {
		s.Errorf("the busy worker with concurrency 1 has started %d", n)
	}
}

// A machine that stands still for a lease makes nobody's client wrong, but it does not do so three times.
func long(s *scene) {
	w := s.worker(2)
	for try := 1; ; try++ {
		before := len(w.all("start"))
		s.put(`{"ms":5000}`)
		w.await(before+1, "end")
		s.finished()
		if len(w.all("start")) == before+1 && len(w.all("revoked")) == 0 {
			return
		}
		if try == 3 {
			s.Fatalf("jobs of two and a half leases are started more than once: %v", w)
		}
		w.kill()
		w = s.worker(2)
	}
}

// A killed worker's messages go to others at once, and not when their leases end, a minute later.
func killed(s *scene) {
	first := s.worker(2)
	s.put(slow, slow)
	first.await(2, "start")
	began := time.Now()
	first.kill()
	for _, e := range s.worker(2).await(2, "start") {
		if e.Attempt != 2 {
			s.Errorf("attempt %d of a message that was lost once", e.Attempt)
		}
	}
	if took := time.Since(began); took > 50*time.Second {
		s.Errorf("it took %v", took)
	}
}

func terminated(s *scene) {
	s.put(slices.Repeat([]string{`{"ms":4000}`}, 3)...)
	s.put(slices.Repeat([]string{quick}, 5)...)
	w := s.worker(3)
	w.await(3, "start")
	if n := w.stop(); n != 3 || len(w.all("end")) != 3 {
		s.Errorf("handled %d, want the 3 that ran: %+v", n, w)
	}
	s.holds(s.T, s.queue, 5)
	next := s.worker(3)
	for _, e := range next.await(5, "start") {
		if e.Attempt != 1 {
			s.Errorf("attempt %d of a message that nobody had", e.Attempt)
		}
	}
	s.finished()
	if n := next.stop(); n != 5 { // while it only waits
		s.Errorf("the next worker handled %d, want 5", n)
	}
}

// payload is a line for "publish".
type payload struct {
	Data        []byte            `json:"data_base64"`
	Key         string            `json:"key,omitempty"`
	Priority    any               `json:"priority,omitempty"`
	ID          string            `json:"id,omitempty"`
	Kind        string            `json:"kind,omitempty"`
	Dedup       api.Dedup         `json:"dedup,omitempty"`
	Lock        string            `json:"lock,omitempty"`
	LockLimit   int               `json:"lock_limit,omitempty"`
	DelayMS     int               `json:"delay_ms,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	ContentType string            `json:"content_type,omitempty"`
}

// answer is what "publish" prints for it.
type answer struct {
	Seq       uint64
	Duplicate bool
	Error     string
}

// send has the program publish, and returns its answers.
func (s *scene) send(sent ...payload) []answer {
	s.Helper()
	var lines bytes.Buffer
	for _, p := range sent {
		_ = json.NewEncoder(&lines).Encode(p)
	}
	cmd := exec.Command(s.command[0], append(s.command[1:len(s.command):len(s.command)], "publish", s.queue)...)
	var errs testbinary.Output
	cmd.Env, cmd.Stdin, cmd.Stderr = environ(s.socket), &lines, &errs
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("publish: %v\n%s", err, errs.String())
	}
	var answers []answer
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var a answer
		if err := d.Decode(&a); err != nil {
			s.Fatalf("publish printed %q: %v", out, err)
		}
		answers = append(answers, a)
	}
	return answers
}

func payloads(s *scene) {
	every := make([]byte, 256)
	for i := range every {
		every[i] = byte(i)
	}
	sent := []payload{
		{Data: every, Key: "Käse & Brot/100%", Priority: "low", ID: "id 1", Headers: map[string]string{"X-Region": "eu"}, ContentType: "image/png"},
		{Data: []byte{}, Priority: 0},
		{Data: bytes.Repeat(every, 4096), DelayMS: 100},
		{Data: []byte("again"), Key: "Käse & Brot/100%", ID: "id 1"},
		{Data: []byte("no such level"), Priority: 7},
	}
	answers := s.send(sent...)
	if len(answers) != 5 || answers[0].Seq == 0 || answers[0].Duplicate || answers[1].Seq == 0 || answers[2].Error != "" || !answers[3].Duplicate ||
		answers[4].Error != string(api.CodePriority) {
		s.Fatalf("publish printed %+v", answers)
	}

	w := s.worker(2)
	got := w.await(3, "start")
	s.finished()
	for i, want := range sent[:3] {
		at := slices.IndexFunc(got, func(e event) bool { return bytes.Equal(e.Data, want.Data) })
		if at < 0 {
			s.Errorf("payload %d of %d bytes did not arrive as it was", i, len(want.Data))
			continue
		}
		e := got[at]
		level := map[any]int{"low": 1, 0: 0, nil: 0}[want.Priority]
		if e.Key != want.Key || e.ID != want.ID || e.Queue != s.queue || e.Priority != level || e.Attempt != 1 || e.Seq == 0 || e.Headers["x-region"] != want.Headers["X-Region"] {
			e.Data = nil
			s.Errorf("payload %d came with %+v", i, e)
		}
		if want.ContentType != "" && e.ContentType != want.ContentType {
			s.Errorf("content type %q, want %q", e.ContentType, want.ContentType)
		}
	}
}

// A worker that stands still for longer than a lease loses its message, and its handler is told.
func revoked(s *scene) {
	w := s.worker(1)
	s.put(slow)
	seq := w.await(1, "start")[0].Seq
	w.signal(syscall.SIGSTOP)
	got, err := s.app.Pull(s.Context(), client.PullRequest{Capsule: s.queue, Wait: patience, Lease: time.Hour})
	if err != nil || len(got.Deliveries) != 1 {
		s.Fatalf("nobody else gets the message: %+v, %v", got, err)
	}
	w.signal(syscall.SIGCONT)
	w.await(1, "revoked")
	if e := w.await(1, "end")[0]; e.Seq != seq || !e.Revoked {
		s.Errorf("it ended with %+v, want revoked", e)
	}
	w.stop()
	// The one who has it now can still finish it.
	answers, err := s.app.Settle(s.Context(), []api.Settlement{{Token: got.Deliveries[0].Token, Result: api.Ack}})
	if err != nil || answers[0].Status != api.StatusOK {
		s.Errorf("the next one's ack: %+v, %v", answers, err)
	}
}

// The queue's own backoff is an hour.
func verdicts(s *scene) {
	w := s.worker(4)
	began := time.Now()
	s.put(`{"fail":"later","after_ms":700}`, `{"fail":"reject"}`, `{"fail":"error"}`)
	second := func(e event) bool { return e.Attempt == 2 }
	await(s.T, "a second attempt, and the first of all", func() bool {
		starts := w.all("start")
		return len(starts) >= 4 && slices.ContainsFunc(starts, second)
	})
	if took := time.Since(began); took < 700*time.Millisecond {
		s.Errorf("what was to be tried again after 700 ms came %v after it was published", took)
	}
	for _, e := range w.all("start") {
		if e.Attempt > 1 && !strings.Contains(string(e.Data), "later") {
			s.Errorf("tried again: %s", e.Data)
		}
	}
	await(s.T, "a dead letter with the reason", func() bool {
		dead, err := s.admin.Dead(s.Context(), s.queue, 0)
		return err == nil && len(dead.Dead) == 1 && dead.Dead[0].Reason == "rejected" && dead.Dead[0].LastError == "bad"
	})
	if n := w.stop(); n != 0 {
		s.Errorf("it says that it handled %d", n)
	}
	if len(w.all("end")) > 0 {
		s.Errorf("a failed handler ended well: %v", w)
	}
}

func flood(s *scene) {
	const n = 10_000
	s.flood(s.T, s.queue, n, `{"quiet":true}`)
	w := s.worker(64)
	s.finished()
	if handled := w.stop(); handled != n {
		s.Errorf("it handled %d, want each of %d once", handled, n)
	}
}
