package backup

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// shortDelay is the longest delay with which a job can plausibly be published and fall due within one round.
const shortDelay = time.Minute

// supersedesItself reports whether the stream removes a message when a newer message in the same stream replaces it.
func (c *copier) supersedesItself() bool {
	return c.role == roleBucket || c.role == roleSchedules || c.role == roleDelayed
}

// mustBeGapless reports whether the backup must count as incomplete if it misses a message of this stream. It returns
// false for a job history, which only records past jobs, and for a stream that Fairlead does not know.
func (c *copier) mustBeGapless() bool {
	return c.role != roleHistory && (c.role != roleOther || c.name == c.in.names.EventStream())
}

// findSuccessors checks whether the messages that the copier missed were merely replaced by newer ones, and subtracts
// those from c.missed. To do so, it copies the stream to its very end.
//
// Once the copier is at the end, it has passed the newest message of every subject. Nothing had replaced that message,
// so it was copied. This accounts for every gap in the coordination bucket and in the stream of schedules.
//
// In the stream of delayed jobs, a missing job might instead have moved to its queue. There, a gap is accounted for
// only if the copier saw a job's "due" message without the "scheduled" message that it replaced.
func (c *copier) findSuccessors(ctx context.Context) error {
	for began, drained := time.Now(), false; !drained; {
		if time.Since(began) > retryTimeout {
			return nil // the writers are faster than the backup, so the gaps still count
		}
		err := retry(ctx, func() error {
			m, err := c.in.wire.Read(ctx, c.name, wire.Look{Seq: c.position + 1, Filter: ">"})
			if m == nil {
				drained = err == nil
				return err
			}
			if err := c.add(m, math.MaxUint64); err != nil {
				return err
			}
			drained, err = c.consume(ctx, math.MaxUint64, began.Add(retryTimeout))
			return err
		})
		if err != nil {
			return err
		}
	}
	switch {
	case c.role != roleDelayed:
		c.missed = 0
	case c.passes > 0: // in the first pass, a due message may have been scheduled before the stream's first sequence
		c.missed -= min(c.missed, c.dueMatcher.unmatched)
	}
	return nil
}

// dueMatcher counts the gaps in the copy of a stream of delayed jobs that are harmless. Each delayed job is first
// stored as a "scheduled" message, which a "due" message later replaces. If only the due message was copied, the missed
// scheduled message accounts for one gap.
type dueMatcher struct {
	scheduled map[string]bool // the handles of copied jobs that are not due yet
	unmatched uint64          // due messages in this pass whose scheduled message was missed
}

// record matches the next copied message of a delayed job with the job's earlier message, or remembers it for a later
// match. It ignores jobs with a long delay, so that memory use depends on the traffic and not on the backlog.
func (d *dueMatcher) record(prefix string, m *wire.Stored) {
	job, ok := names.ParseDelayed(strings.TrimPrefix(m.Subject, prefix))
	published, err := time.Parse(time.RFC3339Nano, m.Header.Get(headers.Published))
	switch {
	case !ok || err != nil || job.At.Sub(published) > shortDelay:
	case !job.Due:
		if d.scheduled == nil {
			d.scheduled = map[string]bool{}
		}
		d.scheduled[strings.Clone(job.Handle)] = true
	case d.scheduled[job.Handle]:
		delete(d.scheduled, job.Handle)
	default:
		d.unmatched++
	}
}
