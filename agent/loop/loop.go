// Package loop runs functions one after the other, so that what they change needs no lock.
package loop

import (
	"sync"
	"time"
)

// Loop runs functions one after the other on a goroutine of its own. Its methods are safe for several
// goroutines.
type Loop struct {
	mu      sync.Mutex
	pending []func()
	woken   bool // a signal was sent for the mail
	closed  bool
	wake    chan struct{} // written by Post, read by run
	soon    []func()      // owned by run
	done    chan struct{}
}

// New starts a loop. Close ends it.
func New() *Loop {
	l := &Loop{wake: make(chan struct{}, 1), done: make(chan struct{})}
	go l.run()
	return l
}

// Post has f called soon. It does not block. After Close it does nothing, and returns false.
func (l *Loop) Post(f func()) bool { return l.post(f, true) }

// Leave has f called before whatever is posted next, and does not wake the loop for it. After Close it does nothing.
func (l *Loop) Leave(f func()) { l.post(f, false) }

func (l *Loop) post(f func(), wake bool) bool {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return false
	}
	l.pending = append(l.pending, f)
	wake = wake && !l.woken
	l.woken = l.woken || wake
	l.mu.Unlock()
	if wake {
		Signal(l.wake)
	}
	return true
}

// After has f called after a while.
func (l *Loop) After(d time.Duration, f func()) {
	if d <= 0 {
		l.Post(f)
		return
	}
	time.AfterFunc(d, func() { l.Post(f) })
}

// Soon has f called when everything that was posted by now, and what comes meanwhile, has been called. It is for functions of the loop.
func (l *Loop) Soon(f func()) { l.soon = append(l.soon, f) }

// Close ends the loop when everything that was posted has been called, and waits for that. It can be called twice, but not on the
// loop itself.
func (l *Loop) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	Signal(l.wake)
	<-l.done
}

// Done returns a channel that is closed when the loop has ended.
func (l *Loop) Done() <-chan struct{} { return l.done }

func (l *Loop) run() {
	defer close(l.done)
	var reusable []func()
	for range l.wake {
		for late := false; ; {
			l.mu.Lock()
			batch, closed := l.pending, l.closed
			if len(batch) > 0 {
				l.pending, l.woken = reusable[:0], false
			}
			l.mu.Unlock()
			if len(batch) == 0 && len(l.soon) == 0 {
				if closed {
					return
				}
				break
			}
			if len(batch) > 0 {
				for i, f := range batch {
					f()
					batch[i] = nil
				}
				reusable = batch
				if late = !late; late {
					continue // what came meanwhile goes first, once: more may come for ever
				}
			}
			late = false
			soon := l.soon
			l.soon = nil
			for _, f := range soon {
				f()
			}
		}
	}
}

// Signal wakes the goroutine that reads c, which has one place, unless a signal is waiting for it already.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
