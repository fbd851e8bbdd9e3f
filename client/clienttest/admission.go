package clienttest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// setTiming parses the delay, at and replace options of a publish, and sets them on m. An empty string means that the
// option is not set.
func (m *Message) setTiming(delay, at, replace string) *api.Error {
	var err error
	if m.delay, err = parse.Duration(cmp.Or(delay, "0s")); err != nil {
		return badRequest(fmt.Errorf("the delay %q is not valid: use a duration with a unit, such as 10m", delay))
	}
	if at != "" {
		due, err := parse.Time(at)
		if err != nil {
			return badRequest(fmt.Errorf("the time %q is not valid: write it as in 2026-01-02T15:04:05Z", at))
		}
		m.delay = time.Until(due)
	}
	if m.replaces, err = parse.Bool(cmp.Or(replace, "false")); err != nil {
		if within, err := parse.Duration(replace); err != nil || within <= 0 {
			return badRequest(errors.New("the replace option is not valid: use true, or a duration such as 5m"))
		}
		m.replaces = true
	}
	return nil
}

// originalLocked returns the sequence, or else the handle, of the earlier job whose tenant and ID m repeats under its dedup
// mode. Both are zero if m is no duplicate.
func (q *queue) originalLocked(m *Message) (seq uint64, handle string) {
	if m.ID == "" || m.dedup == api.DedupNone || m.replaces {
		return 0, ""
	}
	seq = q.ids[m.Key+"\x00"+m.ID]
	if i := slices.IndexFunc(q.delayed, m.sharesID); i >= 0 {
		handle = q.delayed[i].Handle
	}
	switch {
	case m.dedup == api.DedupUnfinished:
		seq = 0
		if i := slices.IndexFunc(q.messages, func(o *Message) bool { return o.Key == m.Key && o.ID == m.ID && !o.finished }); i >= 0 {
			seq = q.messages[i].Seq
		}
	case m.dedup == api.DedupWindow:
	case m.delay > 0: // By default, delayed and immediate jobs are never duplicates of each other.
		return 0, handle
	default:
		return seq, ""
	}
	if seq > 0 {
		return seq, ""
	}
	return 0, handle
}

func (m *Message) sharesID(d api.Delayed) bool { return d.Key == m.Key && d.ID == m.ID }

// replaceLocked ends the delayed, waiting and sleeping jobs that have m's tenant and ID.
func (q *queue) replaceLocked(m *Message) {
	q.endDelayedLocked(api.JobReplaced, m.sharesID)
	for _, o := range q.messages {
		if o.Key == m.Key && o.ID == m.ID && !o.finished && !o.taken && (o.paused == "" || o.paused == api.PauseSleep || o.paused == api.PauseSignal) {
			o.end(api.JobReplaced)
		}
	}
}

// endDelayedLocked moves the matching delayed jobs to the history, and returns their number.
func (q *queue) endDelayedLocked(outcome api.JobState, match func(api.Delayed) bool) (ended int) {
	for _, d := range q.delayed {
		if match(d) {
			ended++
			q.endedDelayed = append(q.endedDelayed, api.Job{
				Queue: q.name(), Delayed: d.Handle, ID: d.ID, Kind: d.Kind, Key: d.Key, Priority: d.Priority, State: outcome,
			})
		}
	}
	q.delayed = slices.DeleteFunc(q.delayed, match)
	return ended
}
