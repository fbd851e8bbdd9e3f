package backup

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

// shortDelay is the longest delay with which a job can plausibly be published and fall due within one round.
const shortDelay = time.Minute

// supersedesItself reports whether the stream removes a message when a later one of the stream takes its place.
func (c *copier) supersedesItself() bool {
	return c.role == roleBucket || c.role == roleSchedules || c.role == roleDelayed
}

// mustBeGapless reports whether a round is inexact if it misses a message of the stream. A history is no more than a record, and a
// stream that Fairlead does not know follows its own rules.
func (c *copier) mustBeGapless() bool {
	return c.role != roleHistory && (c.role != roleOther || c.name == c.in.names.EventStream())
}

// findSuccessors reads on after a gap until the stream has no more messages, and discounts the gaps that this explains.
//
// At that moment, each subject's newest message lies at or before the position. It was not yet superseded when the copier passed it, so it
// is copied. That explains every gap in the bucket and among the schedules. A delayed job can also have left for its queue, so there a
// gap counts as explained only if a due message has turned up whose scheduled one was never seen.
func (c *copier) findSuccessors(ctx context.Context) error {
	for began, drained := time.Now(), false; !drained; {
		if time.Since(began) > retryTimeout {
			return nil // the writers are faster than the backup, and the gaps stand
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

// dueMatcher matches the due messages of a stream of delayed jobs with the scheduled ones that came before them.
type dueMatcher struct {
	scheduled map[string]bool // the handles of those that were copied, and are not yet due
	unmatched uint64          // the due messages of the present pass whose scheduled one was missed
}

// record takes the stream's next message. It ignores jobs with a long delay, so that its memory follows the traffic and not the backlog.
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
