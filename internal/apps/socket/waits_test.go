package socket

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// slowJobs has jobs with odd sequences end at once, and the others never.
type slowJobs struct {
	Administration
	waiting, asked atomic.Int64
}

func (s *slowJobs) Job(ctx context.Context, _ string, seq uint64, wait time.Duration) (*api.Job, error) {
	s.asked.Add(1)
	if seq%2 == 1 {
		return &api.Job{Seq: seq, State: api.JobDone}, nil
	}
	if wait > 0 {
		s.waiting.Add(1)
		defer s.waiting.Add(-1)
		<-ctx.Done()
	}
	return &api.Job{Seq: seq, State: api.JobRunning, Attempts: []api.JobAttempt{{Error: "a long story"}}}, nil
}

func (s *slowJobs) FollowJob(ctx context.Context, def *config.Queue, w *api.JobWait, wait time.Duration, done func(*api.Job, error)) {
	if w.Seq == 0 {
		go done(nil, &api.Error{Code: api.CodeUnknownJob})
		return
	}
	go func() { done(s.Job(ctx, def.Name, w.Seq, wait)) }()
}

func slowRig(t *testing.T, change func(*limits)) (*rig, *slowJobs) {
	jobs := &slowJobs{}
	return newRig(t, func(o *Options) {
		jobs.Administration, o.Admin = o.Admin, jobs
		change(o.limits)
	}), jobs
}

func TestManyWaitsShareAConnection(t *testing.T) {
	r, jobs := slowRig(t, func(l *limits) { l.waits, l.unreadBytes = 3, 1 })
	body, send := io.Pipe()
	defer send.Close()
	go fmt.Fprintln(send, `{"ref":1,"seq":2,"wait":"1m"}`)
	res, err := r.client.Post("http://agent/v1/queues/orders/jobs/wait", api.TypeNDJSON, body)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	eventually(t, "the first wait", func() bool { return jobs.waiting.Load() == 1 })
	answers := bufio.NewScanner(res.Body)
	ask := func(line string, ref uint64, says string) {
		t.Helper()
		fmt.Fprintln(send, line)
		var got api.JobWaited
		if !answers.Scan() || json.Unmarshal(answers.Bytes(), &got) != nil || got.Ref != ref || !strings.Contains(answers.Text(), says) {
			t.Fatalf("%s: got %s, want ref %d with %q", line, answers.Text(), ref, says)
		}
	}
	ask(`{"ref":2,"seq":3,"wait":"1m"}`, 2, `"state":"done"`)
	ask(`{"ref":1,"seq":3}`, 1, "ref 1 is still waiting for its job")
	ask(`{"ref":3,"id":"nobody"}`, 3, `"status":404`)
	ask(`{"ref":4,"seq":1,"id":"a"}`, 4, "name one job")
	ask(`{"ref":5,"seq":1,"wait":"6m"}`, 5, "at most 5m")
	ask(`{"ref":6,"sequence":1}`, 6, "cannot be read")
	ask(`{"ref":7,"seq":4}`, 7, "a long story")
	if got := jobs.asked.Load(); got != 4 {
		t.Errorf("%d lookups; want 4, because the last job is over the budget and is found again", got)
	}

	eventually(t, "the answered waits are over", func() bool { return r.server.waits.TryAcquire(2) })
	r.server.waits.Release(2)
	fmt.Fprintln(send, `{"ref":8,"seq":2,"wait":"1m"}`+"\n"+`{"ref":9,"seq":2,"wait":"1m"}`)
	ask(`{"ref":10,"seq":1}`, 10, "overloaded")
	eventually(t, "three waits", func() bool { return jobs.waiting.Load() == 3 })
	fmt.Fprintln(send, `{"ref":8,"cancel":true}`)
	eventually(t, "the end of the cancelled wait", func() bool { return r.server.waits.TryAcquire(1) })

	r.stop() // it answers the other two as they are
	for range 2 {
		if !answers.Scan() || !strings.Contains(answers.Text(), "running") || strings.Contains(answers.Text(), `"ref":8`) {
			t.Errorf("at the stop: %s", answers.Text())
		}
	}
}

func TestWaitsEndWithTheirClient(t *testing.T) {
	r, jobs := slowRig(t, func(*limits) {})
	const line = `{"ref":1,"seq":2,"wait":"1m"}` + "\n"
	for _, request := range []string{
		fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n", len(line), line), fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(line), line),
	} {
		c := r.dial()
		fmt.Fprint(c, "POST /v1/queues/orders/jobs/wait HTTP/1.1\r\nHost: x\r\n"+request)
		eventually(t, "the wait", func() bool { return jobs.waiting.Load() == 1 })
		c.Close()
		eventually(t, "its end", func() bool { return jobs.waiting.Load() == 0 })
	}
}

// Beyond the readers' allowance, a job that has ended is still shown.
func TestAReaderWithoutASeatDoesNotWait(t *testing.T) {
	r, jobs := slowRig(t, func(l *limits) { l.readers = 1 })
	c := r.dial()
	defer c.Close()
	fmt.Fprint(c, "GET /v1/queues/orders/jobs/2?wait=1m HTTP/1.1\r\nHost: x\r\n\r\n")
	eventually(t, "the wait", func() bool { return jobs.waiting.Load() == 1 })
	wantError(t, r.call("GET", "/v1/queues/orders/jobs/2?wait=1m", ""), http.StatusServiceUnavailable, api.CodeOverloaded)
	for _, path := range []string{"1?wait=1m", "2"} {
		if a := r.call("GET", "/v1/queues/orders/jobs/"+path, ""); a.StatusCode != http.StatusOK || !a.Close {
			t.Errorf("%s: %d, closed: %v", path, a.StatusCode, a.Close)
		}
	}
}
