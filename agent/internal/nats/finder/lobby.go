package finder

import "sync"

// followersAtATime bounds the followers of one queue that have a goroutine to ask its leader.
const followersAtATime = 256

// lobby is where followers wait before they ask one queue's leader. A follower in the lobby has no goroutine. Otherwise ten thousand
// callers that arrive together would each hold a stack while they wait for their turn.
type lobby struct {
	mu     sync.Mutex
	asking int
	line   []func()
}

// enter calls ask in the order of arrival, on a goroutine that other followers need too. It does not block.
func (l *lobby) enter(ask func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.line = append(l.line, ask)
	if l.asking < followersAtATime {
		l.asking++
		go l.serve()
	}
}

func (l *lobby) serve() {
	for ask := l.next(); ask != nil; ask = l.next() {
		ask()
	}
}

// next returns the function of the oldest follower. If it returns nil, the calling goroutine must end.
func (l *lobby) next() (ask func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.line) == 0 {
		l.asking, l.line = l.asking-1, nil
		return nil
	}
	ask, l.line[0] = l.line[0], nil
	l.line = l.line[1:]
	return ask
}
