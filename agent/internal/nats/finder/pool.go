package finder

import "sync"

// maxQueryWorkers bounds the followers of one queue that have a goroutine to ask its leader.
const maxQueryWorkers = 256

// workerPool is where followers wait before they ask one queue's leader. A follower in the lobby has no goroutine. Otherwise ten thousand
// callers that arrive together would each hold a stack while they wait for their turn.
type workerPool struct {
	mu      sync.Mutex
	workers int
	pending []func()
}

// submit calls ask in the order of arrival, on a goroutine that other followers need too. It does not block.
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

// next returns the function of the oldest follower. If it returns nil, the calling goroutine must end.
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
