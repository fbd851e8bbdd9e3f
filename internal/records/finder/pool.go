package finder

import "sync"

// maxQueryWorkers is the maximum number of goroutines that run asynchronous queries for one queue.
const maxQueryWorkers = 256

// workerPool runs the asynchronous queries of one queue on a bounded number of goroutines. A pending query has no
// goroutine. Without the pool, ten thousand callers that arrive together would each hold a stack while they wait.
type workerPool struct {
	mu      sync.Mutex
	workers int
	pending []func()
}

// submit queues a function to run on one of the pool's shared goroutines, and does not block. Functions start in the
// order in which they were submitted.
func (l *workerPool) submit(ask func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, ask)
	if l.workers < maxQueryWorkers {
		l.workers++
		go l.serve()
	}
}

func (l *workerPool) serve() {
	for ask := l.next(); ask != nil; ask = l.next() {
		ask()
	}
}

// next removes and returns the oldest pending function. If there is none, it returns nil and the calling worker must
// exit.
func (l *workerPool) next() (ask func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) == 0 {
		l.workers, l.pending = l.workers-1, nil
		return nil
	}
	ask, l.pending[0] = l.pending[0], nil
	l.pending = l.pending[1:]
	return ask
}
