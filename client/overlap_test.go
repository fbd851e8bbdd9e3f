package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// heldPull is a pull that waits for the test to answer it.
type heldPull struct {
	number, max string
	answer      chan func(http.ResponseWriter)
}

// pullingWorker is a worker with three handlers, whose pulls the test answers. A handler runs until the test ends its job.
type pullingWorker struct {
	t       *testing.T
	pulls   chan heldPull
	started chan string
	settled chan string // the tokens that were not sent with a pull
	ends    map[string]chan struct{}
}

func startPullingWorker(t *testing.T) *pullingWorker {
	t.Helper()
	w := &pullingWorker{t: t, pulls: make(chan heldPull, 9), started: make(chan string, 9), settled: make(chan string, 9), ends: map[string]chan struct{}{}}
	for name := range strings.FieldsSeq("a b c d e") {
		w.ends[name] = make(chan struct{})
	}
	c, _ := serve(t, w.serve)
	startWorker(t, c, 3, func(_ context.Context, m *client.Message) error {
		w.started <- m.ID
		select {
		case <-w.ends[m.ID]:
		case <-t.Context().Done():
		}
		return nil
	})
	return w
}

func (w *pullingWorker) serve(out http.ResponseWriter, r *http.Request) {
	var results []api.Settlement
	_ = json.NewDecoder(r.Body).Decode(&results)
	switch {
	case r.URL.Path == "/v1/session":
		_, _ = fmt.Fprintln(out, `{"session":"s"}`)
		_ = http.NewResponseController(out).Flush()
		<-r.Context().Done()
	case strings.HasSuffix(r.URL.Path, "/pull"):
		p := heldPull{r.Header.Get(api.HeaderPullNumber), r.URL.Query().Get("max"), make(chan func(http.ResponseWriter))}
		w.pulls <- p
		select {
		case answer := <-p.answer:
			answer(out)
		case <-r.Context().Done():
			out.WriteHeader(http.StatusNoContent)
		}
	default:
		var answers []api.SettleResult
		for _, s := range results {
			w.settled <- s.Token
			answers = append(answers, api.SettleResult{Token: s.Token, Status: api.StatusOK})
		}
		_ = json.NewEncoder(out).Encode(api.SettleResponse{Results: answers})
	}
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(30 * time.Second):
		t.Fatalf("waited in vain for a %T", v)
	}
	return v
}

// nextPull waits for a pull, and compares its number and its size.
func (w *pullingWorker) nextPull(number, most string) heldPull {
	w.t.Helper()
	p := receive(w.t, w.pulls)
	expect.Equal(w.t, "the number and the size of the pull", p.number+" "+p.max, number+" "+most)
	return p
}

func (p heldPull) deliver(overlap bool, ids ...string) {
	p.answer <- func(out http.ResponseWriter) {
		if overlap {
			out.Header().Set(api.HeaderOverlap, "backlog")
		}
		for _, id := range ids {
			meta, _ := json.Marshal(api.Delivery{Token: id, ID: id, Deadline: time.Now().Add(time.Hour)})
			_, _ = out.Write(frame(uint32(len(meta))+4, uint32(len(meta)), string(meta)))
		}
	}
}

// fill gives the worker the jobs a, b and c. It then ends a, and returns the pull for that handler.
func (w *pullingWorker) fill(overlap bool) heldPull {
	w.nextPull("1", "3").deliver(overlap, "a", "b", "c")
	for range 3 {
		receive(w.t, w.started)
	}
	close(w.ends["a"])
	return w.nextPull("2", "1")
}

func TestAWorkerStartsSwappedResponsesInOrder(t *testing.T) {
	w := startPullingWorker(t)
	second := w.fill(true)
	close(w.ends["b"])
	w.nextPull("3", "1").deliver(false, "e")
	// Without an invitation, c's result needs a request of its own. That shows that the worker has read the third response.
	close(w.ends["c"])
	select {
	case <-w.settled:
	case fourth := <-w.pulls: // it had not read it yet
		fourth.deliver(false)
	}
	expect.Equal(t, "jobs that have overtaken the second pull", len(w.started), 0)
	second.deliver(false, "d")
	expect.Equal(t, "started jobs", len(receive(t, w.started)+receive(t, w.started)), 2)
}

func TestAFailedPullHoldsNoLaterResponseBack(t *testing.T) {
	w := startPullingWorker(t)
	second := w.fill(true)
	close(w.ends["b"])
	w.nextPull("3", "1").deliver(true, "d")
	second.answer <- func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	expect.Equal(t, "the next job", receive(t, w.started), "d")
}

func TestAWorkerOverlapsPullsOnlyByInvitation(t *testing.T) {
	w := startPullingWorker(t)
	second := w.fill(false)
	close(w.ends["b"])
	expect.Equal(t, "the result that goes alone", receive(t, w.settled), "b")
	expect.Equal(t, "further pulls", len(w.pulls), 0)
	second.deliver(false)
	w.nextPull("3", "2")
}
