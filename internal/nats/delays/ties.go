package delays

import (
	"context"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Jobs of one tenant that are due at the same time enter in the order of publishing. If one agent published them all,
// their handles sort in that order. Otherwise only their stream sequences give the order. A listing does not show
// sequences, so the mover reads those jobs.

const (
	// maxTied is the most jobs from several agents with one due time that are sorted by sequence. More than that enter
	// grouped by agent.
	maxTied = 256
	// timeDigits is the length of the time in a handle. processDigits also covers the high half of the handle's serial
	// number, which tells processes apart.
	timeDigits    = 11
	processDigits = timeDigits + 1 + 6
)

// tiedHandles returns the handles of the lane's earliest jobs if their order is ambiguous, because they have the same
// due time but were published by several agents. Only their stream sequences can order such jobs. It returns nil if
// there is no such tie, or if more than maxTied jobs have that due time.
func (l *lane) tiedHandles() []string {
	first, n := l.handles[0], 1
	if len(first) < processDigits { // Fairlead did not write this handle
		return nil
	}
	sameTime := func(i int) bool { return i < len(l.handles) && strings.HasPrefix(l.handles[i], first[:timeDigits]) }
	if sameTime(maxTied) {
		return nil
	}
	for sameTime(n) {
		n++
	}
	if strings.HasPrefix(l.handles[n-1], first[:processDigits]) {
		return nil
	}
	return l.handles[:n]
}

// takeFirst removes and returns the handle of the lane's next job. Among jobs of several agents with the same due time,
// it picks the lowest stream sequence.
func (l *lane) takeFirst() string {
	at := 0
	for i, handle := range l.tiedHandles() {
		if l.seqs[handle] < l.seqs[l.handles[at]] {
			at = i
		}
	}
	handle := l.handles[at]
	copy(l.handles[1:], l.handles[:at])
	l.handles = l.handles[1:]
	return handle
}

// readTied reads the stream sequences of the lane's earliest jobs if they have the same due time, so that takeFirst can
// break the tie. A job that cannot be read gets sequence 0. It therefore goes first, and the attempt to move it reports
// the error.
func (m *mover) readTied(ctx context.Context, l *lane) {
	tied := l.tiedHandles()
	if len(tied) == 0 {
		l.seqs = nil
		return
	}
	seqs := make([]uint64, len(tied))
	var reads errgroup.Group
	reads.SetLimit(batchSize)
	for i, handle := range tied {
		if seqs[i] = l.seqs[handle]; seqs[i] != 0 {
			continue
		}
		reads.Go(func() error {
			look := wire.Look{Seq: 1, Filter: m.Names.DelayPrefix(m.queue) + l.message(handle).Subject()}
			if s, _ := m.Wire.Read(ctx, m.Names.DelayStream(m.queue), look); s != nil {
				seqs[i] = s.Seq
			}
			return nil
		})
	}
	_ = reads.Wait() // no read returns an error
	l.seqs = make(map[string]uint64, len(tied))
	for i, handle := range tied {
		l.seqs[handle] = seqs[i]
	}
}
