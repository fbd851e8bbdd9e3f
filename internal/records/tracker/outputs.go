package tracker

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// attachOutput copies the output that a worker sent with its ack into the job. It marks the output as dropped if the
// queue has no history, or if the output exceeds max_output. The agent that received the ack has checked this already,
// but it might have used an older queue definition.
func (t *Tracker) attachOutput(job *api.Job, s *queue.Settlement) {
	switch h := t.q.Definition().History; {
	case s == nil || s.Output == "" && !s.OutputDropped:
	case s.OutputDropped || h == nil || int64(len(s.Output)) > h.MaxOutput:
		job.OutputDropped = true
	default:
		job.Output = json.RawMessage(s.Output)
	}
}

// recordOutput adds a history entry with the output of an ack that a worker has sent a second time. The entry has no
// other details of the job, because they might have been lost with the leader that handled the first ack.
func (t *Tracker) recordOutput(now time.Time, s *queue.Settlement) {
	job := api.Job{Seq: s.Seq, State: api.JobDone, EndedAt: now.UTC()}
	t.attachOutput(&job, s)
	t.record(history.Entry{Job: job})
}

// Secure delays the response to a list of settlements (acks, nacks, rejects and snoozes) until the history has stored
// the outputs of the acks. Call it right after the queue has processed the settlements.
//
// It returns a function that waits for the outputs, and then calls the answer callback. If an output is not stored in
// time, the status of its ack is changed to unavailable, so that the app sends the ack again. The answer to a plain ack waits
// for its entry too, but only as long as a delivery would, and keeps its status.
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
		return t.AfterStarts(answer)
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

// isRepeatedAck reports whether s repeats the ack that finished its job. Both acks must belong to the same delivery.
func (t *Tracker) isRepeatedAck(s *queue.Settlement) bool {
	by, why := t.q.State().FinishedBy(s.Seq)
	return s.Result == queue.Ack && why == journal.Acked && by == s.Delivery
}

// restoreOutputs stores the outputs of acks that workers have sent a second time, because the output of the first ack
// might have been lost with an earlier leader. It does so only for the jobs that the history does not show as done, so
// it never replaces a stored output. The second argument holds the indexes of the repeated acks in the list.
//
// It calls the callback exactly once, no later than the deadline. The callback receives the indexes of the acks whose
// outputs might not have been stored.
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
