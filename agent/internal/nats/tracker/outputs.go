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

// attachOutput copies the output of the ack s into job. It marks the output as dropped if the queue has no history or
// the output exceeds max_output. The leader checks that again because the agent that received the ack may have an older
// queue definition.
func (t *Tracker) attachOutput(job *api.Job, s *queue.Settlement) {
	switch h := t.q.Definition().History; {
	case s == nil || s.Output == "" && !s.OutputDropped:
	case s.OutputDropped || h == nil || int64(len(s.Output)) > h.MaxOutput:
		job.OutputDropped = true
	default:
		job.Output = json.RawMessage(s.Output)
	}
}

// Settle calls [queue.Queue.Settle]. It exists only because the released interface [leader.Tracker] requires it.
func (t *Tracker) Settle(now time.Time, s *queue.Settlement) queue.Status { return t.q.Settle(now, s) }

// recordOutput adds a history entry with the output of the repeated ack s. The entry has no other details, because the
// leader that finished the job may have died with them.
func (t *Tracker) recordOutput(now time.Time, s *queue.Settlement) {
	job := api.Job{Seq: s.Seq, State: api.JobDone, EndedAt: now.UTC()}
	t.attachOutput(&job, s)
	t.record(history.Entry{Job: job})
}

// Secure delays the response to a list of settlements until the history has stored their outputs. It returns a function
// that waits for the outputs and then calls answer. If an output is not stored in time, that ack's entry in statuses
// becomes unavailable, so the app sends it again. Call Secure right after the queue has processed the settlements.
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

// isRepeatedAck reports whether the settlement s is an ack from the same delivery whose ack finished the job.
func (t *Tracker) isRepeatedAck(s *queue.Settlement) bool {
	by, why := t.q.State().FinishedBy(s.Seq)
	return s.Result == queue.Ack && why == journal.Acked && by == s.Delivery
}

// restoreOutputs stores the outputs of repeated acks whose jobs are missing from the history, because the first output
// may have been lost with its leader. It never replaces a stored output. repeated has the indexes of those acks in
// list.
//
// It calls finish once, at the deadline at the latest. unstored has the indexes of the acks whose outputs may not be
// stored.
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
