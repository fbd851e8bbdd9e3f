package wire

import (
	"errors"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// A slowLink connects to a server. Once it is slow, it receives minBytesPerSecond.
type slowLink struct {
	net.Conn
	server nats.InProcessConnProvider
	isSlow atomic.Bool
}

func (l *slowLink) InProcessConn() (_ net.Conn, err error) {
	l.Conn, err = l.server.InProcessConn()
	return l, err
}

func (l *slowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if l.isSlow.Load() {
		time.Sleep(time.Duration(n) * time.Second / minBytesPerSecond)
	}
	return n, err
}

// fillBehindASlowLink stores n messages with 1 KB of headers in the stream S. A full batch of them needs over 5 s.
func fillBehindASlowLink(t *testing.T, n int) (*Wire, *bubble.NATS) {
	server := bubble.StartNATS(t)
	link := &slowLink{server: server}
	nc, err := nats.Connect("", nats.InProcessServer(link))
	expect.Equal(t, "connecting", err, nil)
	t.Cleanup(nc.Close)
	w := newWire(t, nc)
	_, err = w.JS.CreateStream(t.Context(), jetstream.StreamConfig{Name: "S", Storage: jetstream.MemoryStorage})
	expect.Equal(t, "creating the stream", err, nil)
	for range n {
		_, err := w.JS.PublishMsg(t.Context(), &nats.Msg{Subject: "S", Header: nats.Header{"Error": {strings.Repeat("x", 1000)}}})
		expect.Equal(t, "publishing", err, nil)
	}
	link.isSlow.Store(true)
	return w, server
}

func TestAScanReadsEverythingOverASlowLink(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const stored = scanBatchSize + 100
		w, _ := fillBehindASlowLink(t, stored)
		var last uint64
		err := w.Scan(t.Context(), "S", jetstream.ConsumerConfig{}, math.MaxInt, func(s *Stored) {
			last++
			expect.Equal(t, "the next sequence", s.Seq, last)
		})
		expect.Equal(t, "the error", err, nil)
		expect.Equal(t, "the messages", last, stored)
	})
}

func TestAScanFailsIfTheRestNeverComes(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*testing.T, *bubble.NATS)
		after time.Duration
	}{
		"the server freezes": {func(_ *testing.T, server *bubble.NATS) { server.Freeze() }, AnswerWait + time.Second},
		"the messages are removed": {func(t *testing.T, server *bubble.NATS) {
			_, err := server.Connect().Request("$JS.API.STREAM.PURGE.S", nil, patience)
			expect.Equal(t, "purging", err, nil)
		}, AnswerWait},
		"the stream is deleted during the wait": {func(t *testing.T, server *bubble.NATS) {
			_, err := server.Connect().Request("$JS.API.STREAM.PURGE.S", nil, patience)
			expect.Equal(t, "purging", err, nil)
			nc := server.Connect()
			time.AfterFunc(time.Second, func() { _ = nc.PublishRequest("$JS.API.STREAM.DELETE.S", "nobody", nil) })
		}, time.Second},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			w, server := fillBehindASlowLink(t, 3)
			consumer, err := w.createScanConsumer(t.Context(), "S", jetstream.ConsumerConfig{})
			expect.Equal(t, "creating the consumer", err, nil)
			c.fault(t, server)
			began := time.Now()
			err = w.scan(t.Context(), consumer, math.MaxInt, func(s *Stored) { t.Errorf("message %d came", s.Seq) })
			expect.Equal(t, "the scan fails as unavailable", errors.Is(err, ErrUnavailable), true)
			expect.Equal(t, "the wait", time.Since(began).Round(100*time.Millisecond), c.after)
			server.Thaw()
		})
	}
}
