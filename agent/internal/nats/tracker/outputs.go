package tracker

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// attachOutput gives a job the output of its ack. The agent that took the ack may know an older definition.
func (t *Tracker) attachOutput(job *api.Job, s *queue.Settlement) {
	switch h := t.q.Definition().History; {
	case s == nil || s.Output == "" && !s.OutputDropped:
	case s.OutputDropped || h == nil || int64(len(s.Output)) > h.MaxOutput:
		job.OutputDropped = true
	default:
		job.Output = json.RawMessage(s.Output)
	}
}

// Settle calls [queue.Queue.Settle]. It exists only because the released [leader.Tracker] has it.
func (t *Tracker) Settle(now time.Time, s *queue.Settlement) queue.Status { return t.q.Settle(now, s) }

// recordOutput records the end of a job of which only the repeated ack is known.
func (t *Tracker) recordOutput(now time.Time, s *queue.Settlement) {
	job := api.Job{Seq: s.Seq, State: api.JobDone, EndedAt: now.UTC()}
	t.attachOutput(&job, s)
	t.record(history.Entry{Job: job})
}

// Secure returns a function that calls answer once the outputs of the settlements are stored. If they are not stored in time, it
// first changes the statuses of those acks to unavailable. Call Secure right after the settlements were decided.
func (t *Tracker) Secure(list []queue.Settlement, statuses []queue.Status, answer func()) func() {
	defer clear(t.outputs)
	if t.q.Definition().History == nil {
		return answer
	}
	var accepted, repeated []int
	for i := range list {
		s := &list[i]
		switch recorded, finishedNow := t.outputs[s]; {
		case s.Output == "":
		case finishedNow && recorded:
			accepted = append(accepted, i)
		case finishedNow:
			statuses[i] = queue.Unavailable
		case (statuses[i] == queue.OK || statuses[i] == queue.AlreadySettled) && t.isRepeatedAck(s):
			repeated = append(repeated, i)
		}
	}
	if len(accepted)+len(repeated) == 0 {
		return answer
	}
	finish := func(unstored []int) {
		for _, i := range unstored {
			statuses[i] = queue.Unavailable
		}
		answer()
	}
	mark := t.recorder.recorded
	return func() {
		deadline := time.Now().Add(writeTimeout)
		t.whenWritten(mark, func(written bool) {
			switch {
			case !written:
				finish(slices.Concat(accepted, repeated))
			case len(repeated) > 0:
				t.restoreOutputs(list, repeated, deadline, finish)
			default:
				finish(nil)
			}
		})
	}
}

// isRepeatedAck reports whether a settlement repeats the ack that finished its job.
func (t *Tracker) isRepeatedAck(s *queue.Settlement) bool {
	by, why := t.q.State().FinishedBy(s.Seq)
	return s.Result == queue.Ack && why == journal.Acked && by == s.Delivery
}

// restoreOutputs stores the outputs of the acks that an app or its agent has repeated, if the history lacks their jobs: the first output may have
// died with its leader. A stored output is never replaced. It calls finish once, by the deadline, with the acks that remain in doubt.
func (t *Tracker) restoreOutputs(list []queue.Settlement, repeated []int, deadline time.Time, finish func(unstored []int)) {
	unstored := repeated
	end := sync.OnceFunc(func() { finish(unstored) })
	t.loop.After(time.Until(deadline), end)
	restore := func() {
		dropped := t.recorder.dropped
		for _, i := range repeated {
			if !t.catalog.HasDone(list[i].Seq) {
				t.recordOutput(time.Now(), &list[i])
			}
		}
		t.whenRecorded(func(written bool) {
			if written && t.recorder.dropped == dropped {
				unstored = nil
			}
			end()
		})
	}
	go func() {
		if t.syncHistory(deadline) == nil {
			t.loop.Post(restore)
		} else {
			t.loop.Post(end)
		}
	}()
}
