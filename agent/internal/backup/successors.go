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

// supersedesItself reports whether the stream removes a message when a newer message in the same stream replaces it.
func (c *copier) supersedesItself() bool {
	return c.role == roleBucket || c.role == roleSchedules || c.role == roleDelayed
}

// mustBeGapless reports whether a missed message in this stream makes a round inexact. That is not so for a history,
// which only records past jobs, or for a stream that Fairlead does not know.
func (c *copier) mustBeGapless() bool {
	return c.role != roleHistory && (c.role != roleOther || c.name == c.in.names.EventStream())
}

// findSuccessors reads the stream to its very end after a pass has found gaps. It then subtracts from c.missed the
// messages that were only superseded by newer ones.
//
// At the end of the stream, each subject's newest message lies at or before the position. That message was not
// superseded when the copier passed it, so it was copied. This explains every gap in the bucket and in the schedules. A
// delayed job may instead have moved to its queue. So in that stream, a gap is explained only by a due message whose
// scheduled message was never seen.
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

// dueMatcher pairs the two messages of a delayed job: the scheduled message, and the due message that replaces it. A
// due message without a partner explains one gap in the stream.
type dueMatcher struct {
	scheduled map[string]bool // the handles of copied jobs that are not due yet
	unmatched uint64          // due messages in this pass whose scheduled message was missed
}

// record processes m, the next message in the stream of delayed jobs. It ignores jobs with a long delay, so that memory
// use depends on the traffic and not on the backlog.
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
