package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// keepSession keeps one session open after the other until ctx ends.
func (w *worker) keepSession(ctx context.Context) {
	for pause := time.Duration(0); ctx.Err() == nil; {
		s, err := w.client.openSession(ctx, processHeader)
		if err != nil {
			w.post(func() { w.recordAgentResult(err) })
			pause = nextBackoff(pause)
			sleep(ctx, jitter(pause))
			continue
		}
		pause = 0
		w.post(func() {
			w.recordAgentResult(nil)
			w.session = s
			w.sessions++
			w.announceStop(ctx)
			// This may be another agent than the one that delivered what still runs.
			w.extendLeases(ctx, time.Now(), 0)
		})
		w.readSession(s)
		s.Close()
		w.post(w.handleSessionEnd)
	}
}

// announceStop tells the agent of a worker that is stopping, so that a kill during the drain costs its jobs nothing.
func (w *worker) announceStop(ctx context.Context) {
	if s := w.session; s != nil && s.canAnnounceStop && w.stopping {
		w.calls.Go(func() { _ = s.AnnounceStop(ctx) }) // without it, the kill counts as a crash
	}
}

// readSession handles the events of a session until it ends.
func (w *worker) readSession(s *Session) {
	for {
		e, err := s.Next()
		if err != nil {
			return // the next request notices what it is about
		}
		if e.Event == "revoked" {
			w.post(func() { w.revoke(e.Token, e.Reason) })
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// extendLeases extends the leases that began at least age ago, and those of jobs with new progress.
func (w *worker) extendLeases(ctx context.Context, now time.Time, age time.Duration) {
	w.extendAt = now.Add(w.extendPeriod)
	var all []api.Settlement
	for token, j := range w.held {
		if j.running && j.revoked != "" || !j.progressed && now.Sub(j.extendedAt) < age {
			continue
		}
		s := api.Settlement{Token: token, Result: api.Extend}
		if w.lease > 0 {
			s.Lease = w.lease.String()
		}
		if !j.noProgress {
			s.Progress = j.report.takeProgress() // also when unchanged: a new leader does not have it
		}
		j.progressed = false
		all = append(all, s)
	}
	for list := range slices.Chunk(all, maxSettleBatch) {
		// Not longer than the time to the next extension: that should come before the lease is over.
		ctx, cancel := context.WithTimeout(ctx, w.extendPeriod)
		w.request(func() func() {
			defer cancel()
			answers, err := w.client.Settle(ctx, list)
			return func() {
				if isRefusal(err) {
					w.disableProgress(list, err)
				}
				w.handleExtendResults(now, answers, err)
			}
		})
	}
}

// disableProgress has the jobs of a refused list extended without progress from now on.
func (w *worker) disableProgress(list []api.Settlement, err error) {
	w.warnOfRefusal(err)
	for _, s := range list {
		if j := w.held[s.Token]; j != nil {
			j.noProgress = true
		}
	}
}

// handleExtendResults notes the answers to the extensions of then.
func (w *worker) handleExtendResults(sentAt time.Time, answers []api.SettleResult, err error) {
	again := err != nil && !errors.Is(err, context.DeadlineExceeded)
	for _, a := range answers {
		switch a.Status {
		case api.StatusOK:
			if j := w.held[a.Token]; j != nil {
				j.extendedAt = sentAt
			}
		case api.StatusUnavailable:
			again = true
		default:
			if j := w.held[a.Token]; j != nil && !j.running && a.Status == api.StatusAlreadySettled {
				delete(w.held, a.Token) // the pull that told it still waits
				continue
			}
			w.revoke(a.Token, string(a.Status))
		}
	}
	if at := time.Now().Add(min(w.extendPeriod/3, maxBackoff)); again && at.Before(w.extendAt) {
		w.extendAt = at
	}
}

// scheduleProgress schedules an extension that carries a job's progress. Changes within progressInterval share one request.
func (w *worker) scheduleProgress(token string) {
	j := w.held[token]
	if j == nil || j.noProgress {
		return
	}
	j.progressed = true
	if at := time.Now().Add(progressInterval); at.Before(w.extendAt) {
		w.extendAt = at
	}
}
