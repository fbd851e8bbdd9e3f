package client

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// These constants limit the results in one request. They keep it below the agent's limit of 4 MiB, even if every byte
// of the error messages has to be escaped.
const (
	maxSettleBatch = 512
	maxSettleBytes = 512 << 10 // bytes of outputs and error messages; a larger output is sent alone
	// maxSettleBytesInFlight limits the bytes of outputs and error messages in all settle requests in flight. Without
	// it, a slow agent would get all results again before it has responded.
	maxSettleBytesInFlight = 2 * maxSettleBytes
	// maxSettleRequests limits the settle requests in flight. Each takes a connection, and lasts through a failover.
	maxSettleRequests = 2
)

// finishJob frees the slot of a job whose handler has returned, and queues the job's result for the agent. It drops the
// result if the job was revoked and the agent has no more use for it.
func (w *worker) finishJob(j *job) {
	j.cancel(nil)
	j.running = false
	w.running--
	w.lastEnd = time.Now()
	w.buffer.noteEnd(j, w.lastEnd)
	if j.unstarted {
		w.remaining++
	}
	if j.session == w.session {
		w.runningInSession--
	}
	if j.timeoutTimer != nil {
		j.timeoutTimer.Stop()
		delete(w.abandoned, j)
	}
	switch {
	case j.cutOff:
		delete(w.held, j.Token)
		return
	case j.ignoreAck:
		j.result = api.Settlement{Token: j.Token, Result: api.Nack, Reason: "revoked: " + j.revoked, Cost: j.result.Cost}
	case j.result.Result == api.Ack: // an ack can still count after a revocation
	case j.revoked == api.RevokedCancelled: // the job occupies its slot until the agent gets this result
	case j.revoked != "":
		delete(w.held, j.Token)
		return
	case j.result.Result == api.Snooze:
		w.log.Info("client: a message was snoozed", j.facts("delay", j.result.Delay, "reason", j.result.Reason)...)
	default:
		w.logFailure(j)
	}
	w.queueResult(j)
}

// queueResult adds a job to the list of results that are waiting to be sent.
func (w *worker) queueResult(j *job) {
	if w.forgetIfStale(j) {
		return
	}
	if len(w.pending) == 0 {
		w.pendingSince = time.Now()
	}
	w.pending = append(w.pending, j)
}

// retryResults queues the results of jobs again after a backoff, because the agent has not confirmed them.
func (w *worker) retryResults(jobs []*job) {
	for _, j := range jobs {
		if w.pullCtx.Err() != nil && j.backoff == 0 { // no backoff: the worker ended the pull itself
			j.backoff = minBackoff
			w.queueResult(j)
			continue
		}
		j.backoff = nextBackoff(j.backoff)
		time.AfterFunc(jitter(j.backoff), func() { w.post(func() { w.queueResult(j) }) })
	}
}

// takePending removes and returns the next batch of jobs whose results are waiting to be sent. The batch fits into one
// request.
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

func (w *worker) maySendResults() bool {
	return len(w.pending) > 0 && w.settleBytes < maxSettleBytesInFlight && w.settleRequests < maxSettleRequests
}

// sendResults sends the next batch of pending results to the agent in a settle request. It does not wait for the
// response.
func (w *worker) sendResults(ctx context.Context) {
	jobs, size := w.takePending(), 0
	for _, j := range jobs {
		size += j.textSize()
	}
	w.settleBytes += size
	w.settleRequests++
	w.request(func() func() {
		answers, err := w.client.Settle(ctx, settlementsOf(jobs))
		return func() {
			w.settleBytes -= size
			w.settleRequests--
			if err == nil {
				w.handleSettleResults(jobs, answers)
			} else if w.resend(jobs, err) {
				return
			}
			w.recordAgentResult(err)
		}
	})
}

// handleSettleResults processes the agent's response to the results of jobs. It retries a result whose status is
// unavailable or invalid, and stops tracking the other jobs. A job that is missing from answers was settled successfully.
func (w *worker) handleSettleResults(jobs []*job, answers []api.SettleResult) {
	status := make(map[string]api.Status, len(answers))
	for _, a := range answers {
		status[a.Token] = a.Status
	}
	for _, j := range jobs {
		switch s := status[j.Token]; s {
		case api.StatusUnavailable, api.StatusInvalid:
			j.sendAlone = j.sendAlone || s == api.StatusInvalid // the agent then refuses it; see resend
			w.retryResults([]*job{j})
			continue
		case "", api.StatusOK, api.StatusAlreadySettled, api.StatusCancelled:
		default:
			if j.revoked != "" || j.result.Result == api.Unstarted {
				break // the revocation was already logged, or nothing has run
			}
			w.log.Warn("client: a result came too late, so the job may be delivered again", j.facts("result", j.result.Result, "status", s)...)
		}
		delete(w.held, j.Token)
	}
}

// resend queues the results of a failed request again. It returns true if one of them may have caused err.
//
// If the agent refuses a whole request, each result is then sent alone. An ack that is refused alone loses its
// output, because the job is done all the same.
func (w *worker) resend(jobs []*job, err error) bool {
	switch {
	case isRefusal(err) && len(jobs) > 1:
		for _, j := range jobs {
			j.sendAlone = true
			w.queueResult(j)
		}
	case isRefusal(err) && len(jobs) == 1 && jobs[0].result.Result == api.Unstarted: // an older agent has taken the socket
		delete(w.held, jobs[0].Token)
	case isRefusal(err) && len(jobs) == 1 && jobs[0].result.Output != "":
		j := jobs[0]
		w.log.Warn("client: a job's output is dropped, because the agent has refused it", j.facts("error", err)...)
		j.result.Output, j.result.OutputDropped = "", true
		w.queueResult(j)
	default:
		w.retryResults(jobs)
		return false
	}
	return true
}

// isRefusal reports whether err means that the agent refused a request as invalid or too large.
func isRefusal(err error) bool {
	var answered *api.Error
	return errors.As(err, &answered) && (answered.Code == api.CodeBadRequest || answered.Code == api.CodePayloadTooLarge)
}
