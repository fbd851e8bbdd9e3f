package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// keepSession keeps a session with the agent open until ctx ends. It reopens a lost session, with backoff after
// failures.
func (w *worker) keepSession(ctx context.Context) {
	for pause := time.Duration(0); ctx.Err() == nil; {
		s, err := w.client.openSession(ctx, processName)
		if err != nil {
			w.post(func() { w.recordAgentResult(err) })
			pause = nextBackoff(pause)
			sleep(ctx, jitter(pause))
			continue
		}
		pause = 0
		w.post(func() {
			w.recordAgentResult(nil)
			w.session, w.agentDrained, w.agentStopped = s, false, false
			w.sessions++
			w.announceStop(ctx)
			// Extend all leases now, because this may not be the agent that delivered the running jobs.
			w.extendLeases(ctx, time.Now(), 0)
		})
		w.readSession(s)
		s.Close()
		w.post(w.handleSessionEnd)
	}
}

// announceStop tells the agent that the worker is shutting down, if it is. The agent then does not count it as a crash
// of the running jobs if the worker is killed while it drains.
func (w *worker) announceStop(ctx context.Context) {
	if s := w.session; s != nil && s.canAnnounceStop && w.stopping {
		w.calls.Go(func() { _ = s.AnnounceStop(ctx) }) // if this fails, a kill counts as a crash
	}
}

// readSession passes a session's events to the worker's loop until the session ends.
func (w *worker) readSession(s *Session) {
	for {
		e, err := s.Next()
		if err != nil {
			return // the next request will report the cause
		}
		switch e.Event {
		case "revoked":
			w.post(func() { w.revoke(e.Token, e.Reason) })
		case "draining":
			w.post(func() { w.agentDrained = true })
		}
	}
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// extendLeases asks the agent to extend each lease that was last extended at least age ago. It also includes the jobs
// that have new progress to report.
func (w *worker) extendLeases(ctx context.Context, now time.Time, age time.Duration) {
	w.extendAt = now.Add(w.extendPeriod)
	var all []api.Settlement
	for token, j := range w.held {
		if !j.running && j.result.Result == api.Unstarted { // another agent would adopt it
			continue
		}
		if j.running && j.revoked != "" || !j.progressed && now.Sub(j.extendedAt) < age {
			continue
		}
		s := api.Settlement{Token: token, Result: api.Extend}
		if w.lease > 0 {
			s.Lease = w.lease.String()
		}
		s.Progress = j.report.takeProgress() // resend unchanged progress too, for a new leader
		j.progressed = false
		all = append(all, s)
	}
	for list := range slices.Chunk(all, maxSettleBatch) {
		// Time out when the next extension is due, so that the next one is still sent before the lease expires.
		ctx, cancel := context.WithTimeout(ctx, w.extendPeriod)
		w.request(func() func() {
			defer cancel()
			answers, err := w.client.Settle(ctx, list)
			return func() {
				w.handleExtendResults(now, answers, err)
			}
		})
	}
}

// handleExtendResults processes the response to the lease extensions that were sent at sentAt. It revokes the jobs
// whose lease is lost, and schedules an early retry after a temporary failure.
func (w *worker) handleExtendResults(sentAt time.Time, answers []api.SettleResult, err error) {
	again := err != nil && !errors.Is(err, context.DeadlineExceeded)
	for _, a := range answers {
		switch a.Status {
		case api.StatusOK:
			if j := w.held[a.Token]; j != nil {
				j.extendedAt = sentAt
			}
		case api.StatusUnavailable, api.StatusInvalid:
			again = true
		default:
			if j := w.held[a.Token]; j != nil && !j.running && a.Status == api.StatusAlreadySettled {
				delete(w.held, a.Token) // the pull that carried its result has not returned yet
				continue
			}
			w.revoke(a.Token, string(a.Status))
		}
	}
	if at := time.Now().Add(min(w.extendPeriod/3, maxBackoff)); again && at.Before(w.extendAt) {
		w.extendAt = at
	}
}

// scheduleProgress schedules a lease extension that carries a job's new progress. Updates within progressInterval share
// one request.
func (w *worker) scheduleProgress(token string) {
	j := w.held[token]
	if j == nil {
		return
	}
	j.progressed = true
	if at := time.Now().Add(progressInterval); at.Before(w.extendAt) {
		w.extendAt = at
	}
}
