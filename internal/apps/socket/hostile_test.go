package socket

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/capsule"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/running"
)

// status reads the status line of what is left of a connection; 0 if it was closed without an answer.
func status(c net.Conn) int {
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, res.Body)
	return res.StatusCode
}

// checkAlive checks that the agent still works, and that nothing hangs on.
func (r *rig) checkAlive() {
	r.t.Helper()
	if a := r.call("POST", ordersPath, "x"); a.StatusCode != 201 {
		r.t.Errorf("afterwards: %d %s", a.StatusCode, a.body)
	}
	r.client.CloseIdleConnections()
	eventually(r.t, "all connections are gone", func() bool { return r.server.Connections() == 0 })
}

func TestMalformedHTTP(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) {
			o.limits.headerTimeout, o.limits.bodyTimeout = 100*time.Millisecond, 100*time.Millisecond
		})
		clock := running.Start()
		defer clock.Stop()
		for _, raw := range []string{
			"\x00\x01\x02\x03\r\n\r\n", "GET\r\n\r\n", "GET / HTTP/9.9\r\n\r\n", "GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
			"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n",
			"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nxx",
			"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip\r\n\r\n",
			"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
			"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nBad Header: 1\r\n\r\n",
			"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nX: a\x00b\r\n\r\n",
			"POST /%zz HTTP/1.1\r\nHost: x\r\n\r\n",
			"GET /v1/status HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("y", 100_000) + "\r\n\r\n",
			"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
			strings.Repeat("A", 200_000),
		} {
			c := r.dial()
			_, _ = io.WriteString(c, raw)
			if s := status(c); s != 0 && s < 400 {
				t.Errorf("%.60q: status %d", raw, s)
			}
			// Whatever it was, this connection is over soon.
			_ = c.SetReadDeadline(time.Now().Add(30 * time.Second))
			begin := clock.Now()
			if _, _ = io.Copy(io.Discard, c); clock.Now()-begin > 5*time.Second {
				t.Errorf("%.60q: the connection stays open", raw)
			}
			_ = c.Close()
		}
		if n := len(r.stored()); n != 0 {
			t.Errorf("%d were stored", n)
		}
		r.checkAlive()
	})
}

func TestSlowClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit = 1500 * time.Millisecond // a client that stands still for a moment before it has said a word is not tried here
		r := newRig(t, func(o *Options) { o.limits.headerTimeout, o.limits.bodyTimeout = limit, limit })
		clock := running.Start()
		defer clock.Stop()
		var all sync.WaitGroup // side by side: each waits for the limit
		for _, c := range []struct {
			name, begin string
			status      int
		}{
			{"nothing", "", 0},
			{"half a head", "POST " + ordersPath + " HT", 400}, // in net/http's words
			{"no body", "POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n", 400},
			{"half a body", "POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc", 400},
			{"half a chunk", "POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nab", 400},
			{"half a list", "POST /v1/settle HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n[", 400},
			{"half a pull", "POST " + pullPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n[", 400},
			{"a body nobody reads", "POST /nope HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n[", 404},
		} {
			conn := r.dial()
			_, _ = io.WriteString(conn, c.begin)
			all.Go(func() {
				defer conn.Close()
				begin := clock.Now()
				got := status(conn)
				_, _ = io.Copy(io.Discard, conn) // until it is closed
				if took := clock.Now() - begin; got != c.status || took > 5*time.Second {
					t.Errorf("%s: status %d after %v, want %d", c.name, got, took, c.status)
				}
			})
		}
		all.Wait()
		r.checkAlive()
	})
}

// A body that comes in drops, each within its time, is not slow as a whole.
func TestASteadyTrickleIsServed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) { o.limits.bodyTimeout = time.Second })
		c := r.dial()
		defer c.Close()
		fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: 30\r\n\r\n", ordersPath)
		for range 30 {
			time.Sleep(40 * time.Millisecond) // longer than the timeout together
			if _, err := c.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		if s := status(c); s != 201 {
			t.Errorf("status %d", s)
		}
	})
}

// A long pull and an open session outlive every timeout, though the client sends nothing.
func TestWaitingIsNotSlow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) {
			o.limits.headerTimeout, o.limits.bodyTimeout, o.limits.writeTimeout = 400*time.Millisecond, 400*time.Millisecond, 400*time.Millisecond
			o.limits.pingInterval = 1200 * time.Millisecond
		})
		_, events, _ := r.openSession()
		begin := time.Now()
		if a := r.call("POST", pullPath+"?wait=1200ms", "[]"); a.StatusCode != 204 || time.Since(begin) < 1200*time.Millisecond {
			t.Errorf("pull: %d after %v", a.StatusCode, time.Since(begin))
		}
		if e := r.event(events); e.Event != "ping" {
			t.Errorf("%+v", e)
		}
	})
}

func TestClientsThatBreakOff(t *testing.T) {
	r := newRig(t)
	for _, raw := range []string{
		"", "POST", "POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\nabc",
		"POST " + ordersPath + " HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nab",
		"POST " + batchPath + " HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n{\"data\":",
		"POST /v1/settle HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n[{",
		"POST " + pullPath + "?wait=60s HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET /v1/session HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		for range 5 {
			c := r.dial()
			_, _ = io.WriteString(c, raw)
			_ = c.Close()
		}
	}
	if n := len(r.stored()); n != 0 {
		t.Errorf("%d were stored", n)
	}
	r.checkAlive()
	eventually(t, "no session is left", func() bool { return r.book.Stats().Sessions == 0 })
}

// A thousand clients at once are served; beyond the cap a new one is told so.
func TestThousandConnections(t *testing.T) {
	r := newRig(t, func(o *Options) { o.limits.connections, o.limits.reclaimAfter = 1000, time.Hour })
	conns := make([]net.Conn, 1000)
	for i := range conns {
		conns[i] = r.dial()
		defer conns[i].Close()
	}
	var wg sync.WaitGroup
	for _, c := range conns {
		wg.Go(func() {
			fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx", ordersPath)
			if s := status(c); s != 201 {
				t.Errorf("status %d", s)
			}
		})
	}
	wg.Wait()
	if len(r.stored()) != 1000 {
		t.Errorf("%d were stored", len(r.stored()))
	}
	a := r.call("POST", ordersPath, "x")
	wantError(t, a, 503, api.CodeOverloaded)
	if a.Header.Get("Retry-After") == "" || !a.Close {
		t.Errorf("beyond the cap: %v", a.Header)
	}
	for range 3 * maxRefusals { // who says nothing there keeps nobody out
		defer r.dial().Close()
	}
	fmt.Fprint(conns[0], "GET /v1/status HTTP/1.1\r\nHost: x\r\n\r\n")
	if s := status(conns[0]); s != 200 || r.server.Connections() != 1000 {
		t.Errorf("status %d with %d connections", s, r.server.Connections())
	}
}

// When there is no room, the connection that was idle for longest makes room, but none whose messages are worked on.
func TestAnIdleConnectionMakesRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(o *Options) { o.limits.connections, o.limits.reclaimAfter = 3, 0 })
		r.add(message(1))
		conns := make([]net.Conn, 3)
		for i, call := range []string{"POST " + pullPath + "?session=connection", "GET /v1/status", "GET /v1/status"} {
			conns[i] = r.dial()
			defer conns[i].Close()
			fmt.Fprintf(conns[i], "%s HTTP/1.1\r\nHost: x\r\n\r\n", call)
			if s := status(conns[i]); s != 200 {
				t.Fatalf("status %d", s)
			}
			eventually(t, "it is idle, before the next one is", func() bool {
				r.server.mu.Lock()
				defer r.server.mu.Unlock()
				for c := range r.server.conns {
					if c.idle.IsZero() {
						return false
					}
				}
				return true
			})
			time.Sleep(time.Millisecond) // otherwise two connections can become idle at the same virtual instant
		}
		if a := r.call("POST", ordersPath, "x"); a.StatusCode != 201 {
			t.Errorf("with three idle ones: %d", a.StatusCode)
		}
		for i, want := range []int{200, 0, 200} {
			fmt.Fprint(conns[i], "GET /v1/status HTTP/1.1\r\nHost: x\r\n\r\n")
			if s := status(conns[i]); s != want {
				t.Errorf("connection %d: status %d, want %d", i, s, want)
			}
		}
		if len(r.returned()) != 0 {
			t.Errorf("given back: %v", r.returned())
		}
	})
}

func TestPeerCredentials(t *testing.T) {
	uid, gid := uint32(os.Getuid()), uint32(os.Getgid())
	for _, c := range []struct {
		name       string
		uids, gids []uint32
		status     int
	}{
		{"empty lists", nil, nil, 200},
		{"user is listed", []uint32{uid + 1, uid}, nil, 200},
		{"group is listed", []uint32{uid + 1}, []uint32{gid}, 200},
		{"user is not listed", []uint32{uid + 1}, nil, 403},
		{"neither is listed", []uint32{uid + 1}, []uint32{gid + 1}, 403},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, func(o *Options) { o.Allow = AllowList{UIDs: c.uids, GIDs: c.gids} })
			a := r.call("GET", "/v1/status", "")
			if c.status == 403 {
				wantError(t, a, 403, api.CodeForbidden)
				if !strings.Contains(a.body, fmt.Sprintf("user %d with group %d", uid, gid)) {
					t.Errorf("%s does not say who", a.body)
				}
			} else if a.StatusCode != c.status {
				t.Errorf("%d %s", a.StatusCode, a.body)
			}
		})
	}
}

func TestABugIsOneRequests(t *testing.T) {
	r := newRig(t)
	r.store = func(broker.Publication) (broker.Receipt, error) { panic("a bug") }
	wantError(t, r.call("POST", ordersPath, "x"), 500, api.CodeInternal)
	r.store = nil
	r.checkAlive()
}

func TestStop(t *testing.T) {
	r := newRig(t)
	_, events, _ := r.openSession()
	pulled := make(chan answer)
	go func() { pulled <- r.call("POST", pullPath+"?wait=60s", "") }()
	published := make(chan answer)
	release := make(chan struct{})
	r.mu.Lock()
	r.store = func(broker.Publication) (broker.Receipt, error) { <-release; return broker.Receipt{Seq: 5}, nil }
	r.mu.Unlock()
	go func() { published <- r.call("POST", ordersPath, "x") }()
	silent := r.dial() // says nothing
	defer silent.Close()
	eventually(t, "all are there", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.pulls == 1 && len(r.published) == 1 && r.server.Connections() >= 4
	})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		r.stop()
	}()
	if a := <-pulled; a.StatusCode != 204 {
		t.Errorf("the waiting pull: %d %s", a.StatusCode, a.body)
	}
	for events.Scan() { // until the session ends
	}
	if _, err := os.Lstat(r.path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket file is there while stopping: %v", err)
	}
	select {
	case <-stopped:
		t.Error("Stop did not wait for the publish")
	default:
	}
	close(release)
	if a := <-published; a.StatusCode != 201 {
		t.Errorf("the publish in work: %d %s", a.StatusCode, a.body)
	}
	<-stopped
	r.stop() // once more
	if r.server.Connections() != 0 {
		t.Errorf("%d connections are left", r.server.Connections())
	}
	if _, err := net.Dial("unix", r.path); err == nil {
		t.Error("somebody still answers")
	}
}

// Who does not end in time is cut.
func TestStopLosesPatience(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		begun := make(chan struct{})
		r.take = func(ctx context.Context, _ string, _ capsule.Request) ([]*broker.Message, delivery.Owner, error) {
			close(begun)
			<-r.server.workCtx.Done() // deaf to everything but the end
			return nil, nil, ctx.Err()
		}
		c := r.dial()
		defer c.Close()
		fmt.Fprintf(c, "POST %s?wait=60s HTTP/1.1\r\nHost: x\r\n\r\n", pullPath)
		<-begun
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		if err := r.server.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Stop: %v", err)
		}
		if err := r.server.Stop(context.Background()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Stop again: %v", err)
		}
		r.server.stopErr = nil // the rig stops it a third time
	})
}
