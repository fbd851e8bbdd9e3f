package stepstore

import (
	"context"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// OutcomeGrace is how long after a job's end no sweep deletes the outcome of one of its waits. Until then, only the job's
// ack deletes it, and that happens once. The sender of a signal relies on this if the job ends during its call.
const OutcomeGrace = 2 * time.Second

var encodedOutcomeMark = url.PathEscape(outcomeMark)

// grace makes one sweep keep to [OutcomeGrace]. The sweep waits at most once, and only if it has an outcome to delete.
type grace struct {
	hasOutcome  map[Owner]bool
	lastScanned uint64
	ends        time.Time

	waiting sync.Once
	waited  time.Duration
}

// note records a message of the owner. One that the scan has missed has no sequence, and may be an outcome.
func (g *grace) note(o Owner, m *wire.Stored) {
	g.lastScanned = max(g.lastScanned, m.Seq)
	if m.Seq == 0 || strings.HasPrefix(m.Header.Get(nameHeader), encodedOutcomeMark) {
		g.hasOutcome[o] = true
	}
}

// begin must be called once the sweep knows which jobs have ended.
func (g *grace) begin() { g.ends = time.Now().Add(OutcomeGrace) }

// protects reports whether the owner's deletion must wait.
func (g *grace) protects(o Owner) bool { return g.hasOutcome[o] && time.Now().Before(g.ends) }

// wait returns when the grace or ctx has ended.
func (g *grace) wait(ctx context.Context) error {
	g.waiting.Do(func() { g.waited = max(time.Until(g.ends), 0) })
	select {
	case <-time.After(time.Until(g.ends)):
		return nil
	case <-ctx.Done():
		return wire.Translate(ctx.Err())
	}
}

// limit returns the sequence from which messages must stay, or 0 if none must. A message that is newer than the scan may
// be an outcome.
func (g *grace) limit() uint64 {
	if time.Now().Before(g.ends) {
		return g.lastScanned + 1
	}
	return 0
}
