package bench

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"time"
)

const (
	chunkSize      = 64 << 10 // bytes
	chunksInFlight = 1024
	pings          = 50
)

// delayProxy starts a TCP proxy to target on a loopback port. The proxy adds rtt to each round trip. A proxied
// connection stays open until either end closes it.
func delayProxy(target string, rtt time.Duration) (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				_ = near.Close()
				continue
			}
			go forward(near, far, rtt/2)
			go forward(far, near, rtt/2)
		}
	}()
	return l, nil
}

// forward copies data from one connection to the other, and writes each chunk delay after it was read. The delays
// overlap as on a real network, so they do not limit the bandwidth.
func forward(from, to net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	timer, err := newPreciseTimer()
	if err != nil {
		_ = to.Close() // the goroutine for the other direction then closes from
		return
	}
	wire := make(chan chunk, chunksInFlight)
	defer close(wire)
	go func() {
		defer to.Close()
		defer timer.close()
		for c := range wire {
			err := timer.sleepUntil(c.due)
			if err == nil {
				_, err = to.Write(c.data)
			}
			if err != nil {
				_ = from.Close()
			}
		}
	}()
	buffer := make([]byte, chunkSize)
	for {
		n, err := from.Read(buffer)
		wire <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		if err != nil {
			return
		}
	}
}

// measurePing measures the actual round-trip time to the NATS server. It exceeds the configured RTT by the overhead of
// the proxy and the server.
func (b *bench) measurePing(ctx context.Context, c Case) (Result, error) {
	s, err := b.serversFor(ctx, c)
	if err != nil {
		return Result{}, err
	}
	all := make([]time.Duration, pings)
	for i := range all {
		if all[i], err = s.js.Conn().RTT(); err != nil {
			return Result{}, fmt.Errorf("bench: %w", err)
		}
	}
	return b.recordLatencies(c, all), nil
}
