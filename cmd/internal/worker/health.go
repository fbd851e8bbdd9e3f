package worker

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
)

const (
	// maxSilence is how long an answer shows that the app is up. Behind a proxy, a job that meets a stopped app looks like one
	// that has crashed it, so a later job waits for a ping.
	maxSilence = time.Second
	// pingPause is the time between the pings of an app that is down.
	pingPause = 500 * time.Millisecond
)

// appState is what the worker knows of its app. The worker pulls only in the state up.
type appState int

const (
	doubted appState = iota // no ping has ended since the start, or since a failure
	down                    // the latest ping has failed
	up
)

// health pings the app, and keeps the worker from taking jobs while it is down. It is safe for concurrent use.
type health struct {
	ping     func(context.Context) (status int, err error) // the status is 0 without an answer
	warnings io.Writer
	wanted   chan struct{} // signalled when verdict is made

	mu         sync.Mutex
	allowPulls func(bool)
	state      appState
	heardAt    time.Time     // when the handler last answered
	doubts     int           // counts the calls of doubt, so that a ping that began before one does not count
	verdict    chan struct{} // closed when a ping has decided the state; nil if no ping is wanted
}

func newHealth(ping func(context.Context) (int, error), warnings io.Writer) *health {
	return &health{ping: ping, warnings: warnings, wanted: make(chan struct{}, 1)}
}

// supervise pings the app whenever that is wanted, until ctx ends. It is a [workhook.Supervisor].
func (h *health) supervise(ctx context.Context, allowPulls func(bool)) {
	h.mu.Lock()
	h.allowPulls = allowPulls
	h.wantPingLocked()
	h.mu.Unlock()
	for {
		select {
		case <-h.wanted:
			h.pingUntilUp(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// pingUntilUp repeats a ping until it is done, or ctx ends. It reports each status of a failed ping once.
func (h *health) pingUntilUp(ctx context.Context) {
	reported := map[int]bool{}
	for {
		h.mu.Lock()
		doubts := h.doubts
		h.mu.Unlock()
		status, err := h.ping(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil && h.markUp(doubts):
			if len(reported) > 0 {
				fmt.Fprintln(h.warnings, "fairlead: the app answers, so the worker takes jobs")
			}
			return
		case err == nil:
			continue
		case !reported[status]:
			reported[status] = true
			fmt.Fprintf(h.warnings, "fairlead: the worker takes no jobs until the app answers a ping: %.300q\n", err)
		}
		h.markDown()
		select {
		case <-time.After(pingPause):
		case <-ctx.Done():
		}
	}
}

// markUp records that a ping is done. It returns false if a job has failed since the ping began, at that count of doubts.
func (h *health) markUp(doubts int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if doubts != h.doubts {
		return false
	}
	h.heardAt = time.Now()
	h.setStateLocked(up)
	close(h.verdict)
	h.verdict = nil
	return true
}

// markDown records that a ping has failed.
func (h *health) markDown() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.setStateLocked(down)
	close(h.verdict)
	h.verdict = make(chan struct{})
}

func (h *health) setStateLocked(s appState) {
	if (s == up) != (h.state == up) {
		h.allowPulls(s == up)
	}
	h.state = s
}

func (h *health) wantPingLocked() {
	if h.verdict == nil {
		h.verdict = make(chan struct{})
		loop.Signal(h.wanted)
	}
}

// hear records that the handler has answered.
func (h *health) hear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.heardAt = time.Now()
}

// doubt stops the pulls until a new ping is done.
func (h *health) doubt() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.doubts++
	if h.state == up {
		h.setStateLocked(doubted)
	}
	h.wantPingLocked()
}

// await reports whether the app is up. If that is not known, it waits for a ping, until ctx ends.
func (h *health) await(ctx context.Context) bool {
	for {
		isUp, verdict := h.ask()
		if verdict == nil {
			return isUp
		}
		select {
		case <-verdict:
		case <-ctx.Done():
			h.mu.Lock()
			defer h.mu.Unlock()
			if h.verdict != nil && h.state == up { // or the job would come back at once, and wait for the same ping
				h.setStateLocked(doubted)
			}
			return false
		}
	}
}

// ask returns whether the app is up, or else a channel that is closed when a ping has decided that.
func (h *health) ask() (isUp bool, verdict <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state == down || h.state == up && time.Since(h.heardAt) < maxSilence {
		return h.state == up, nil
	}
	h.wantPingLocked()
	return false, h.verdict
}
