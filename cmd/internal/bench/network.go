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

// delayProxy listens on loopback and adds rtt to each round trip to target. A connection lasts until either end closes it.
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

// forward delays each chunk from the moment it was read. Delays overlap as on a wire, so they do not limit bandwidth.
func forward(from, to net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	timer, err := newPreciseTimer()
	if err != nil {
		_ = to.Close() // the other direction then closes from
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

// measurePing measures the actual round trip to the server: the proxy and the server add to the one that was asked for.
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
