package conformance

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

const (
	oneAttempt = ", retry: {max_attempts: 1}"
	ordered    = ", fair_share: true, ordered_keys: true"
	hung       = `{"hang":true}`
)

// A worker survives whatever its handlers do.
func TestHandlers(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	runCases(t, []testCase{
		{name: "busy handlers", queue: oneAttempt, capsule: ", lease: 6s", run: busy},
		{name: "settled between handlers", run: settledBetween},
		{name: "whatever a handler throws", queue: oneAttempt, run: oddEnds, pool: true},
		{name: "one stop as two signals", run: echoedSignal, pool: true},
		{name: "a time limit", queue: ordered + oneAttempt, capsule: ", lease: 1h", run: timedOut},
		{name: "a hung job frees its key", queue: ordered + oneAttempt, capsule: ", lease: 3s", run: hungJob, pool: true},
		{name: "abandoned handlers", queue: oneAttempt + ", timeout: 5s", run: abandoned(hung)},
		{name: "a handler blocks for ever", queue: oneAttempt + ", timeout: 5s", run: abandoned(`{"busy_ms":600000}`)},
		{name: "a cancelled job cleans up", queue: ordered, capsule: ", lease: 1h", run: cancelled, pool: true},
	})
}

func (s *scene) putFor(key string, payloads ...string) {
	s.Helper()
	for _, p := range payloads {
		if _, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: []byte(p), Key: key}); err != nil {
			s.Fatal(err)
		}
	}
}

// putLimited stores a job with a time limit, and a quick one behind it. The quick one has no limit that a busy machine could overrun.
func (s *scene) putLimited(payload string) {
	s.Helper()
	if _, err := s.app.Publish(s.Context(), s.queue, client.Message{Data: []byte(payload), Key: "acme", Timeout: 2 * time.Second}); err != nil {
		s.Fatal(err)
	}
	s.putFor("acme", quick)
}

// dead waits for exactly n dead letters.
func (s *scene) dead(n int) (found []api.DeadLetter) {
	s.Helper()
	await(s.T, fmt.Sprint(n, " dead letters"), func() bool {
		var err error
		found, err = s.deadLetters()
		return err == nil && len(found) >= n
	})
	if len(found) > n {
		s.Fatalf("want %d dead letters: %+v", n, found)
	}
	return found
}

// printed checks that the kinds of all events so far are one of these series.
func (w *worker) printed(want ...string) {
	w.t.Helper()
	var kinds []string
	for _, e := range w.seen() {
		kinds = append(kinds, e.Event)
	}
	if got := strings.Join(kinds, " "); !slices.Contains(want, got) {
		w.t.Errorf("events %q, want %q", got, want)
	}
}

// One job blocks for longer than the lease, one waits behind it, and one arrives meanwhile.
func busy(s *scene) {
	s.put(`{"busy_ms":7000}`, quick)
	w := s.worker(10)
	w.await(1, "start")
	s.put(quick)
	w.await(3, "end")
	s.finished()
	s.dead(0)
}

func settledBetween(s *scene) {
	s.put(`{"busy_ms":100}`, `{"busy_ms":600000}`)
	concurrency := 2
	if s.name == "python" || s.name == "ruby" {
		concurrency = 1 // the second thread could take the interpreter's lock before the first handler has ended
	}
	s.worker(concurrency).await(2, "start")
	await(s.T, "only the blocking job is left", func() bool {
		q, err := s.app.Queue(s.Context(), s.queue, 0)
		return err == nil && q.Waiting == 0 && q.InFlight == 1
	})
}

func oddEnds(s *scene) {
	const kinds = 8
	for i := range kinds {
		s.put(fmt.Sprintf(`{"odd":%d}`, i))
	}
	s.put(quick)
	w := s.worker(1)
	w.await(1, "end")
	for _, letter := range s.dead(kinds) {
		if letter.LastError == "" || strings.Contains(letter.LastError, "lease") {
			s.Errorf("its worker gave no reason: %+v", letter)
		}
	}
	s.finished()
	w.stop()
}

func echoedSignal(s *scene) {
	s.put(`{"ms":1500}`)
	w := s.worker(1)
	w.await(1, "start")
	w.signal(syscall.SIGINT)
	time.Sleep(20 * time.Millisecond) // the kernel would merge two at once
	w.signal(syscall.SIGINT)
	w.await(1, "stopped")
	w.printed("start end stopped")
	s.finished()
}

// The handler returns without an error when it is told. That frees the key long before the lease ends, but is no success.
func timedOut(s *scene) {
	s.putLimited(slow)
	w := s.worker(4)
	w.await(2, "end")
	w.printed("start revoked end start end")
	s.diedOfTimeout()
}

func (s *scene) diedOfTimeout() {
	s.Helper()
	if letter := s.dead(1)[0]; !strings.Contains(letter.LastError, "timeout") {
		s.Errorf("the dead letter is %+v", letter)
	}
}

func hungJob(s *scene) {
	s.putLimited(hung)
	w := s.worker(4)
	w.await(1, "end")
	s.diedOfTimeout()
	s.finished()
	w.stop() // without waiting for the hung handler
}

func abandoned(payload string) func(*scene) {
	return func(s *scene) {
		s.putFor("acme", payload)
		w := s.worker(2)
		name := fmt.Sprintf("job %d of %s", w.await(1, "start")[0].Seq, s.queue)
		await(s.T, "the worker ends by itself", func() bool { return !w.runs() })
		names := func(line string) bool { return strings.Contains(line, "handlers") && strings.Contains(line, name) }
		if w.cmd.ProcessState.Success() || !slices.ContainsFunc(strings.Split(w.errs.String(), "\n"), names) {
			s.Errorf("it ended with %v; want an error that names %s", w.cmd.ProcessState, name)
		}
		s.finished()
	}
}

func cancelled(s *scene) {
	s.putFor("acme", `{"ms":600000,"cleanup_ms":1500}`, quick)
	w := s.worker(2)
	if _, err := s.admin.Cancel(s.Context(), s.queue, api.CancelRequest{Seq: w.await(1, "start")[0].Seq}); err != nil {
		s.Fatal(err)
	}
	w.await(2, "end")
	w.printed("start revoked end start end")
	s.finished()
	w.stop()
}
