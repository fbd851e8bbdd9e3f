package delays

import (
	"context"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/broker/wire"
)

// Jobs of one tenant that are due at the same time enter in the order of publishing. Their handles have that order if one agent has
// published them all. Otherwise only their sequences in the stream have it, and a list does not show those, so the mover reads them.

const (
	// maxTied bounds the jobs of several agents that are put in order. More than that enter agent by agent.
	maxTied = 256
	// timeDigits is the length of a handle's time. processDigits also covers the high half of its number, which tells processes apart.
	timeDigits    = 11
	processDigits = timeDigits + 1 + 6
)

// tiedHandles returns the first handles of a line if they have the same time, and need their sequences for their order.
func (l *lane) tiedHandles() []string {
	first, n := l.handles[0], 1
	if len(first) < processDigits { // Fairlead did not write it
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

// takeFirst removes the handle of the job that is to enter next.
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

// readTied reads the sequences that takeFirst needs. A job that cannot be read gets 0: it goes first, and its transfer reports the error.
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
