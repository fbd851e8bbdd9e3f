package socket

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// openSession opens a session; events come out of the scanner.
func (r *rig) openSession() (id string, events *bufio.Scanner, end func()) {
	r.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	req, err := http.NewRequestWithContext(ctx, "GET", "http://fairlead/v1/session", nil)
	if err != nil {
		r.t.Fatal(err)
	}
	res, err := r.client.Do(req)
	if err != nil || res.StatusCode != 200 || res.Header.Get("Content-Type") != api.TypeNDJSON || res.Header.Get(api.HeaderState) == "" {
		r.t.Fatalf("session: %v, %v", res, err)
	}
	r.t.Cleanup(func() { cancel(); _ = res.Body.Close() })
	events = bufio.NewScanner(res.Body)
	first := r.event(events)
	if first.Session == "" || first.Event != "" {
		r.t.Fatalf("first line %+v", first)
	}
	return first.Session, events, func() { cancel(); _ = res.Body.Close() }
}

func (r *rig) event(s *bufio.Scanner) api.Event {
	r.t.Helper()
	var e api.Event
	if !s.Scan() {
		r.t.Fatalf("the session ended: %v", s.Err())
	}
	if err := json.Unmarshal(s.Bytes(), &e); err != nil {
		r.t.Fatalf("event %q: %v", s.Text(), err)
	}
	return e
}

func TestTheEndOfASessionReturnsWhatItHolds(t *testing.T) {
	bubble.Test(t, testTheEndOfASessionReturnsWhatItHolds)
}

func testTheEndOfASessionReturnsWhatItHolds(t *testing.T) {
	r := newRig(t)
	for i := range 1001 {
		r.add(message(uint64(i + 1)))
	}
	id, _, end := r.openSession()
	ds := lines(t, r.call("POST", pullPath+"?max=1000&session="+id, ""))
	outside := lines(t, r.call("POST", pullPath, ""))
	if len(ds) != 1000 || len(outside) != 1 {
		t.Fatalf("%d and %d came", len(ds), len(outside))
	}
	end()
	synctest.Wait() // no time passes, so no lease ends
	if n := len(r.returned()); n != 1000 {
		t.Errorf("%d jobs were given back, want 1000", n)
	}
	for i, got := range r.returned() {
		if got.seq != uint64(i+1) || got.how != queue.Lost {
			t.Fatalf("return %d: %+v", i, got)
		}
	}
	wantError(t, r.call("POST", pullPath+"?session="+id, ""), 409, api.CodeUnknownSession)
	wantError(t, r.call("POST", "/v1/messages/"+ds[0].Token+"/ack", ""), 409, "expired")
	if a := r.call("POST", "/v1/messages/"+outside[0].Token+"/ack", ""); a.StatusCode != 204 {
		t.Errorf("outside of the session: %d", a.StatusCode)
	}
}

// A pull waits when its session ends: it takes nothing, and its client is told.
func TestAPullEndsWithItsSession(t *testing.T) {
	r := newRig(t)
	id, _, end := r.openSession()
	got := make(chan answer)
	go func() { got <- r.call("POST", pullPath+"?wait=60s&session="+id, "") }()
	eventually(t, "the pull waits", func() bool { r.mu.Lock(); defer r.mu.Unlock(); return r.pulls == 1 })
	end()
	wantError(t, <-got, 409, api.CodeUnknownSession)
	// It had just got a message.
	id, _, end = r.openSession()
	r.mu.Lock()
	r.take = func(ctx context.Context, _ string, _ capsule.Request) ([]*broker.Message, delivery.Owner, error) {
		end()
		<-ctx.Done()
		return []*broker.Message{message(4)}, r.fakeAgent, nil
	}
	r.mu.Unlock()
	wantError(t, r.call("POST", pullPath+"?wait=60s&session="+id, ""), 409, api.CodeUnknownSession)
	eventually(t, "it is given back", func() bool { return len(r.returned()) == 1 })
	if got := r.returned()[0]; got.how != queue.Unused {
		t.Errorf("%+v", got)
	}
}

func TestEventsOfASession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) { o.limits.pingInterval = 20 * time.Millisecond })
		id, events, _ := r.openSession()
		for range 3 {
			if e := r.event(events); e != (api.Event{Event: "ping"}) {
				t.Fatalf("%+v, want a ping", e)
			}
		}
		next := func() api.Event { // that is no ping
			for {
				if e := r.event(events); e.Event != "ping" {
					return e
				}
			}
		}
		r.add(message(1))
		token := lines(t, r.call("POST", pullPath+"?lease=300ms&session="+id, ""))[0].Token
		if e := next(); e != (api.Event{Event: "revoked", Token: token, Reason: "expired"}) {
			t.Errorf("%+v, want revoked", e)
		}
		close(r.draining)
		if e := next(); e != (api.Event{Event: "draining"}) {
			t.Errorf("%+v, want draining", e)
		}
		for range 3 { // told once
			if e := r.event(events); e.Event != "ping" {
				t.Errorf("%+v after draining", e)
			}
		}
	})
}

func TestSessionIDsCannotBeGuessed(t *testing.T) {
	r := newRig(t)
	a, _, _ := r.openSession()
	b, _, _ := r.openSession()
	if a == b || len(a) < 26 {
		t.Errorf("sessions %q and %q", a, b)
	}
}

// session=connection: the pull's own connection is the session. Idle, it lasts; closed, it ends.
func TestTheConnectionAsSession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) {
			o.limits.headerTimeout, o.limits.bodyTimeout = 400*time.Millisecond, 400*time.Millisecond
		})
		r.add(message(1), message(2), message(3))
		c := r.dial()
		in := bufio.NewReader(c)
		for range 2 {
			fmt.Fprintf(c, "POST %s?session=connection HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n[]", pullPath)
			res, err := http.ReadResponse(in, nil)
			if err != nil || res.StatusCode != 200 {
				t.Fatalf("%v %v", res, err)
			}
			if _, err := io.Copy(io.Discard, res.Body); err != nil {
				t.Fatal(err)
			}
		}
		r.call("POST", pullPath+"?session=connection", "") // on another connection
		time.Sleep(1200 * time.Millisecond)                // three times longer than any timeout: an idle client is not slow
		if n := len(r.returned()); n != 0 {
			t.Fatalf("%d were given back while the connection was idle", n)
		}
		_ = c.Close()
		eventually(t, "both are given back", func() bool { return len(r.returned()) == 2 })
		if got := r.returned(); got[0] != (fakeReturn{1, queue.Lost}) || got[1] != (fakeReturn{2, queue.Lost}) {
			t.Errorf("given back %+v", got)
		}
		eventually(t, "only the other connection's is in flight", func() bool { return r.book.InFlight() == 1 })
	})
}
