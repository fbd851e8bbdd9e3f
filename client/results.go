package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Bounds of one list of results. Even if every byte of its reasons is escaped, it stays below the 4 MiB that an agent takes.
const (
	maxTold     = 512
	maxToldText = 512 << 10 // bytes of outputs and reasons; a larger output travels by itself
	// maxTelling bounds those bytes in all requests under way. A slow agent would otherwise get everything again before it has answered.
	maxTelling = 2 * maxToldText
)

// finished notes the result of a handler.
func (w *worker) finished(j *job) {
	j.cancel(nil)
	j.running = false
	w.running--
	if j.limit != nil {
		j.limit.Stop()
		delete(w.abandoned, j)
	}
	switch {
	case j.void:
		j.result = api.Settlement{Token: j.Token, Result: api.Nack, Reason: "revoked: " + j.revoked, Cost: j.result.Cost}
	case j.result.Result == api.Ack: // it can still count, also after a revocation
	case j.revoked == api.RevokedCancelled: // the job keeps its slot until the agent hears this
	case j.revoked != "":
		delete(w.held, j.Token)
		return
	case j.result.Result == api.Snooze:
		w.log.Info("client: a message was snoozed", "queue", j.Queue, "seq", j.Seq, "key", j.Key, "delay", j.result.Delay, "reason", j.result.Reason)
	default:
		w.log.Warn("client: a message failed", "queue", j.Queue, "seq", j.Seq, "attempt", j.Attempt, "max_attempts", j.MaxAttempts,
			"result", j.result.Result, "error", j.result.Reason)
	}
	w.tellSoon(j)
}

// tellSoon adds j to the open results.
func (w *worker) tellSoon(j *job) {
	if len(w.open) == 0 {
		w.openSince = time.Now()
	}
	w.open = append(w.open, j)
}

// tellAgain is for results that are not known to be heard.
func (w *worker) tellAgain(jobs []*job) {
	for _, j := range jobs {
		if w.taking.Err() != nil && j.pause == 0 { // the worker itself has ended the pull that told it
			j.pause = pauseFirst
			w.tellSoon(j)
			continue
		}
		j.pause = longer(j.pause)
		time.AfterFunc(jitter(j.pause), func() { w.post(func() { w.tellSoon(j) }) })
	}
}

// takeOpen takes results for one request.
func (w *worker) takeOpen() []*job {
	n, size := 0, 0
	for _, j := range w.open[:min(len(w.open), maxTold)] {
		size += j.textSize()
		if n > 0 && (size > maxToldText || j.alone || w.open[0].alone) {
			break
		}
		n++
	}
	open := w.open[:n:n]
	w.open = w.open[n:]
	return open
}

func (j *job) textSize() int { return len(j.result.Output) + len(j.result.Reason) }

func results(jobs []*job) []api.Settlement {
	all := make([]api.Settlement, len(jobs))
	for i, j := range jobs {
		all[i] = j.result
	}
	return all
}

// tell sends the open results.
func (w *worker) tell(ctx context.Context) {
	told, size := w.takeOpen(), 0
	for _, j := range told {
		size += j.textSize()
	}
	w.telling += size
	w.request(func() func() {
		answers, err := w.client.Settle(ctx, results(told))
		return func() {
			w.telling -= size
			if err == nil {
				w.told(told, answers)
			} else if w.resend(told, err) {
				return
			}
			w.answered(err)
		}
	})
}

// told notes the answers to settlements. Those without an answer are ok.
func (w *worker) told(jobs []*job, answers []api.SettleResult) {
	status := make(map[string]api.Status, len(answers))
	for _, a := range answers {
		status[a.Token] = a.Status
	}
	for _, j := range jobs {
		switch s := status[j.Token]; s {
		case api.StatusUnavailable:
			w.tellAgain([]*job{j})
			continue
		case "", api.StatusOK, api.StatusAlreadySettled, api.StatusCancelled:
		default:
			if j.revoked != "" {
				break // logged then
			}
			w.log.Warn("client: a result came too late, so the job may be delivered again", "queue", j.Queue, "seq", j.Seq, "result", j.result.Result, "status", s)
		}
		delete(w.held, j.Token)
	}
}

// resend schedules the results of a failed request again, and reports whether their content may explain err.
//
// An agent refuses a whole list for one entry: an older one knows no snooze, cost or output. Such entries are then sent one by one,
// and only an entry that is refused by itself is reduced to what every agent takes.
func (w *worker) resend(jobs []*job, err error) bool {
	reducible := func(j *job) bool { return basic(j.result) != j.result }
	if !isRefusal(err) || !slices.ContainsFunc(jobs, reducible) {
		w.tellAgain(jobs)
		return false
	}
	if len(jobs) == 1 {
		w.noteRefusal(err)
		jobs[0].result = basic(jobs[0].result)
	}
	for _, j := range jobs {
		j.alone = reducible(j)
		w.tellSoon(j)
	}
	return true
}

// basic reduces a result to what agents of every version take. The snooze of a queue first becomes that of a tenant, which still
// uses no attempt.
func basic(s api.Settlement) api.Settlement {
	if s.Scope == api.ScopeQueue {
		s.Scope = api.ScopeKey
		return s
	}
	if s.Result == api.Snooze {
		s.Result = api.Nack
	}
	return api.Settlement{Token: s.Token, Result: s.Result, Delay: s.Delay, Reason: s.Reason}
}

// isRefusal reports whether the agent refused a request for its content.
func isRefusal(err error) bool {
	var answered *api.Error
	return errors.As(err, &answered) && (answered.Code == api.CodeBadRequest || answered.Code == api.CodePayloadTooLarge)
}

func (w *worker) noteRefusal(err error) {
	if !w.degraded {
		w.degraded = true
		w.log.Warn("client: the agent refused a settlement and may need an upgrade; resending without cost, output and progress. A snooze gets a narrower scope or becomes a retry", "error", err)
	}
}
