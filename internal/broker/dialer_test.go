package broker

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
)

func TestAWriteFailsOnlyWhenItStallsOrPassesItsDeadline(t *testing.T) {
	const message, pause = "0123456789", 4900 * time.Millisecond
	for name, x := range map[string]struct {
		reads          int // of one byte each, with a pause before each
		deadline, took time.Duration
		err            error
	}{
		"a slow link":          {10, time.Minute, 10 * pause, nil},
		"nothing is sent":      {0, time.Minute, 5 * time.Second, nats.ErrTimeout},
		"a stall half way":     {2, time.Minute, 15 * time.Second, nats.ErrTimeout},
		"the deadline arrives": {2, 11 * time.Second, 11 * time.Second, nats.ErrTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			agent, server := net.Pipe()
			defer server.Close()
			got := make([]byte, x.reads)
			go func() {
				for i := range got {
					time.Sleep(pause)
					server.Read(got[i : i+1])
				}
			}()
			c, began := &stallConn{Conn: agent}, time.Now()
			c.SetDeadline(began.Add(x.deadline))
			n, err := c.Write([]byte(message))
			synctest.Wait()
			if n != x.reads || string(got) != message[:n] || !errors.Is(err, x.err) {
				t.Errorf("%s: wrote %d bytes (%v), and %q arrived", name, n, err, got)
			}
			if x.err != nil {
				_, writeErr := c.Write([]byte("more"))
				_, readErr := c.Read(make([]byte, 1))
				if !errors.Is(writeErr, errStalled) || !errors.Is(readErr, errStalled) {
					t.Errorf("%s: the next write returns %v, and the next read %v", name, writeErr, readErr)
				}
			}
			if took := time.Since(began); took != x.took {
				t.Errorf("%s: took %v, want %v", name, took, x.took)
			}
		})
	}
}

func TestDialFindsAServerByNameOrAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, host := range []string{"127.0.0.1", "localhost"} {
		c, err := stallDialer{Timeout: time.Minute}.Dial("tcp", net.JoinHostPort(host, port))
		if _, watched := c.(*stallConn); !watched {
			t.Fatalf("%s: got %T, %v", host, c, err)
		}
		c.Close()
	}
}
