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
	maxSettleBatch = 512
	maxSettleBytes = 512 << 10 // bytes of outputs and reasons; a larger output travels by itself
	// maxSettleBytesInFlight bounds those bytes in all requests under way. A slow agent would otherwise get everything again before it has answered.
	maxSettleBytesInFlight = 2 * maxSettleBytes
)

// finishJob notes the result of a handler.
func (w *worker) finishJob(j *job) {
	j.cancel(nil)
	j.running = false
	w.running--
	if j.timeoutTimer != nil {
		j.timeoutTimer.Stop()
		delete(w.abandoned, j)
	}
	switch {
	case j.ignoreAck:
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
	w.queueResult(j)
}

// queueResult adds j to the open results.
func (w *worker) queueResult(j *job) {
	if len(w.pending) == 0 {
		w.pendingSince = time.Now()
	}
	w.pending = append(w.pending, j)
}

// retryResults is for results that are not known to be heard.
func (w *worker) retryResults(jobs []*job) {
	for _, j := range jobs {
		if w.pullCtx.Err() != nil && j.backoff == 0 { // the worker itself has ended the pull that told it
			j.backoff = minBackoff
			w.queueResult(j)
			continue
		}
		j.backoff = nextBackoff(j.backoff)
		time.AfterFunc(jitter(j.backoff), func() { w.post(func() { w.queueResult(j) }) })
	}
}

// takePending takes results for one request.
func (w *worker) takePending() []*job {
	n, size := 0, 0
	for _, j := range w.pending[:min(len(w.pending), maxSettleBatch)] {
		size += j.textSize()
		if n > 0 && (size > maxSettleBytes || j.sendAlone || w.pending[0].sendAlone) {
			break
		}
		n++
	}
	jobs := w.pending[:n:n]
	w.pending = w.pending[n:]
	return jobs
}

func (j *job) textSize() int { return len(j.result.Output) + len(j.result.Reason) }

func settlementsOf(jobs []*job) []api.Settlement {
	all := make([]api.Settlement, len(jobs))
	for i, j := range jobs {
		all[i] = j.result
	}
	return all
}

// sendResults sends the open results.
func (w *worker) sendResults(ctx context.Context) {
	jobs, size := w.takePending(), 0
	for _, j := range jobs {
		size += j.textSize()
	}
	w.settleBytes += size
	w.request(func() func() {
		answers, err := w.client.Settle(ctx, settlementsOf(jobs))
		return func() {
			w.settleBytes -= size
			if err == nil {
				w.handleSettleResults(jobs, answers)
			} else if w.resend(jobs, err) {
				return
			}
			w.recordAgentResult(err)
		}
	})
}

// handleSettleResults notes the answers to settlements. Those without an answer are ok.
func (w *worker) handleSettleResults(jobs []*job, answers []api.SettleResult) {
	status := make(map[string]api.Status, len(answers))
	for _, a := range answers {
		status[a.Token] = a.Status
	}
	for _, j := range jobs {
		switch s := status[j.Token]; s {
		case api.StatusUnavailable:
			w.retryResults([]*job{j})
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
	reducible := func(j *job) bool { return downgrade(j.result) != j.result }
	if !isRefusal(err) || !slices.ContainsFunc(jobs, reducible) {
		w.retryResults(jobs)
		return false
	}
	if len(jobs) == 1 {
		w.warnOfRefusal(err)
		jobs[0].result = downgrade(jobs[0].result)
	}
	for _, j := range jobs {
		j.sendAlone = reducible(j)
		w.queueResult(j)
	}
	return true
}

// downgrade reduces a result to what agents of every version take. The snooze of a queue first becomes that of a tenant, which still
// uses no attempt.
func downgrade(s api.Settlement) api.Settlement {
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

func (w *worker) warnOfRefusal(err error) {
	if !w.warnedOfRefusal {
		w.warnedOfRefusal = true
		w.log.Warn("client: the agent refused a settlement and may need an upgrade; resending without cost, output and progress. A snooze gets a narrower scope or becomes a retry", "error", err)
	}
}
