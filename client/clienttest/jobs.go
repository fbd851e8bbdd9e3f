package clienttest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

const defaultPage = 100

var errEmptyKind = errors.New("the kind is empty: give the kind that the jobs were published with, or leave it out")

// history holds a job's time limit, attempts, progress, steps and outcome.
type history struct {
	timeout  time.Duration
	outcome  api.JobState // set when the job has finished
	revoked  string       // why the running attempt was revoked; it keeps its slot until it is settled
	attempts []api.JobAttempt
	progress api.JSON
	steps    []api.Step
	output   api.JSON
	dropped  bool // the worker could not send the output

	original   uint64 // of a rerun's copy: the sequence of the first job
	rerunToken string

	deadReason string
	endedAt    time.Time

	paused      api.PauseReason // why the job has paused, until it starts again
	pausedUntil time.Time
	waits       []api.AwaitedSignal // those that have no outcome
	woken       bool                // a wait or a sleep has ended since the job last started
}

// setCostAndTimeout parses and validates the cost and timeout options of a publish, and sets them on m. An empty string
// selects the default.
func (m *Message) setCostAndTimeout(cost, timeout string) *api.Error {
	var err error
	m.Cost, err = parse.Int(cmp.Or(cost, "1"))
	if err != nil || m.Cost < 0 || m.Cost > api.MaxCost {
		return badRequest(fmt.Errorf("the cost %q is not valid: use a whole number from 0 to %d", cost, api.MaxCost))
	}
	m.timeout, err = parse.Duration(cmp.Or(timeout, "0s"))
	if err != nil || m.timeout < 0 {
		return badRequest(fmt.Errorf("the timeout %q is not valid: use a duration with a unit, such as 10m", timeout))
	}
	return nil
}

// setKindAndDedup validates the kind and dedup options of a publish, and sets them on m. An empty string means that the
// option is not set.
func (m *Message) setKindAndDedup(kind, dedup string) *api.Error {
	m.Kind, m.dedup = strings.TrimSpace(kind), api.Dedup(strings.ToLower(dedup))
	switch {
	case len(m.Kind) > api.MaxKind:
		return &api.Error{Code: api.CodeInvalidHeader, Message: fmt.Sprintf("the job's kind has %d bytes, but the limit is %d", len(m.Kind), api.MaxKind)}
	case !slices.Contains([]api.Dedup{"", api.DedupWindow, api.DedupUnfinished, api.DedupNone}, m.dedup):
		return badRequest(fmt.Errorf(`the dedup option %q is not valid: use "window", "unfinished" or "none"`, dedup))
	case m.dedup == api.DedupUnfinished && m.ID == "":
		return badRequest(errors.New(`a job with dedup set to "unfinished" needs an id: add an id`))
	}
	return nil
}

// startAttemptLocked records the start of an attempt of m. If the job has a time limit, it starts a timer that revokes
// the attempt.
func (a *Agent) startAttemptLocked(m *Message) {
	m.revoked = ""
	if m.paused == "" {
		m.progress = ""
	}
	m.paused, m.pausedUntil, m.woken = "", time.Time{}, false
	m.attempts = append(m.attempts, api.JobAttempt{Attempt: m.Attempt, StartedAt: time.Now(), Agent: "test-1"})
	limit := cmp.Or(m.timeout, a.Timeout)
	if limit == 0 {
		return
	}
	m.TimeoutAt = time.Now().Add(limit)
	token := m.Token
	time.AfterFunc(limit, func() {
		a.update(func() {
			if m.Token == token && m.taken && !m.finished {
				a.revokeLocked(m, api.RevokedTimeout)
			}
		})
	})
}

// revokeLocked marks the running attempt of m as revoked, and notifies its session without blocking.
func (a *Agent) revokeLocked(m *Message, reason string) {
	m.revoked = reason
	select {
	case a.sessions[m.session] <- api.Event{Event: "revoked", Token: m.Token, Reason: reason}:
	default: // the worker finds out at its next lease extension
	}
}

// apply updates the job with a settlement of its running attempt, and returns the settlement's status. After a timeout,
// any result counts as a failed attempt.
func (m *Message) apply(s api.Settlement) api.Status {
	status := api.StatusOK
	if m.revoked == api.RevokedTimeout {
		status = api.StatusExpired
	}
	if s.Result == api.Extend {
		m.progress = cmp.Or(s.Progress, m.progress)
		return status
	}
	if status == api.StatusExpired {
		s = api.Settlement{Result: api.Nack, Reason: api.RevokedTimeout}
	}
	m.recordPause(s)
	last := &m.attempts[len(m.attempts)-1]
	last.EndedAt = time.Now()
	last.Error = s.Reason
	switch s.Result {
	case api.Ack:
		m.output, m.dropped = s.Output, s.OutputDropped
		m.end(api.JobDone)
	case api.Reject:
		m.end(api.JobDead)
		m.deadReason = "rejected"
	case api.Snooze:
		m.Attempt--
		m.Snoozes++
		m.skipSleep(s.Reason)
		m.attempts = m.attempts[:len(m.attempts)-1]
		m.taken = false
	default:
		m.taken = false
		if m.MaxAttempts > 0 && m.Attempt >= m.MaxAttempts {
			m.end(api.JobDead)
			m.deadReason = "max_attempts"
		}
	}
	return status
}

func (m *Message) end(outcome api.JobState) {
	m.finished = true
	m.outcome, m.endedAt = outcome, time.Now()
}

// withdrawLocked ends a cancelled or purged job, and frees its id for reuse.
func (q *queue) withdrawLocked(m *Message, outcome api.JobState) {
	m.end(outcome)
	delete(q.ids, m.Key+"\x00"+m.ID)
}

// snapshot returns the jobs that ended while they were delayed, the queue's jobs in sequence order, and then the delayed
// jobs. If payloads is true, the jobs include their content if an agent would still have it.
func (q *queue) snapshot(payloads bool) []api.Job {
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	all := append([]api.Job{}, q.endedDelayed...)
	ahead := map[string]int{}
	for _, m := range q.messages {
		if m.erased {
			continue
		}
		j := api.Job{
			Queue: q.name(), Seq: m.Seq, ID: m.ID, Kind: m.Kind, Key: m.Key, Priority: m.Priority, Attempt: m.Attempt, EnqueuedAt: m.EnqueuedAt,
			Attempts: append([]api.JobAttempt{}, m.attempts...),
			Progress: json.RawMessage(m.progress), Output: json.RawMessage(m.output), OutputDropped: m.dropped,
			Lock: m.Lock, LockLimit: m.LockLimit,
		}
		j.Attempts = slices.DeleteFunc(j.Attempts, func(a api.JobAttempt) bool { return !j.KeepsAttempt(a.Attempt) })
		m.showSteps(&j, payloads)
		switch {
		case m.finished:
			j.State, j.EndedAt = m.outcome, m.endedAt
			j.Reason = m.deadReason
		case m.taken:
			j.State = api.JobRunning
		case m.paused != "":
			j.State, j.Paused, j.PausedUntil = api.JobRetrying, m.paused, m.pausedUntil
		default:
			j.State = api.JobWaiting
			j.Ahead = new(ahead[m.shareKey()])
			ahead[m.shareKey()]++
		}
		if payloads && (!m.finished || m.outcome == api.JobDead) {
			j.SetContent(encodeContent(m.Content))
		} else if payloads {
			if j.PayloadNote = q.agent.whyNoPayload(m); j.PayloadNote == "" {
				j.SetContent(encodeContent(m.Content))
			}
		}
		all = append(all, j)
	}
	for _, d := range q.delayed {
		j := api.Job{Queue: q.name(), Delayed: d.Handle, ID: d.ID, Kind: d.Kind, Key: d.Key, Priority: d.Priority, State: api.JobDelayed, NextAt: d.At}
		j.Lock, j.LockLimit, j.Retry = d.Lock, d.LockLimit, d.Retry
		if payloads {
			j.SetContent(encodeContent(q.delayedContent[d.Handle]))
		}
		all = append(all, j)
	}
	return all
}

// whyNoPayload says why the history lacks the payload of an ended job. It returns "" if the payload is kept.
func (a *Agent) whyNoPayload(m *Message) string {
	switch {
	case m.outcome != api.JobDone:
		return fmt.Sprintf("the job has ended as %s, and the history keeps only the payloads of done jobs", m.outcome)
	case a.KeptPayload == 0:
		return "the payloads of done jobs are not kept: to keep them, set KeptPayload on the fake agent"
	case len(m.DataBase64) > a.KeptPayload:
		return fmt.Sprintf("the payload had %d bytes, which was more than history.max_payload", len(m.DataBase64))
	}
	return ""
}

// encodeContent returns a copy of c for a JSON response, with the payload as text or as base64.
func encodeContent(c api.Content) *api.Content {
	c.Data, c.DataBase64 = api.Text(c.DataBase64)
	return &c
}

// find returns the jobs for which match is true. If the request has a wait parameter, find first waits up to that long
// for all of them to end.
func (q *queue) find(r *http.Request, match func(api.Job) bool) (found []api.Job) {
	wait, _ := time.ParseDuration(r.URL.Query().Get("wait"))
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	q.agent.waitUntil(ctx, func() bool {
		found = slices.DeleteFunc(q.snapshot(r.URL.Query().Get("payload") == "true"), func(j api.Job) bool { return !match(j) })
		return !slices.ContainsFunc(found, func(j api.Job) bool { return !j.State.Ended() })
	})
	return found
}

func (q *queue) job(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	found := q.find(r, func(j api.Job) bool { return strconv.FormatUint(j.Seq, 10) == names[1] })
	if len(found) == 0 {
		return nil, &api.Error{Code: api.CodeUnknownJob, Message: "there is no job " + names[1]}
	}
	return found[0], nil
}

// changeJobs handles the jobs/purge, jobs/search and jobs/cancel routes. An app cancels one job, so an id without a key means the
// job without a tenant.
func (q *queue) changeJobs(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	switch names[1] {
	case "purge":
		return q.purge(w, r, names[:1])
	case "search":
		return q.jobs(w, r, names[:1])
	}
	var in api.CancelRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, badRequest(err)
	}
	if (in.ID == "") == (in.Seq == 0) || in.Seq > 0 && in.Key != nil && *in.Key != "" {
		return nil, badRequest(errors.New("the request must name one job: send an id and its key, or a seq"))
	}
	one := api.CancelRequest{Seq: in.Seq, ID: in.ID}
	if in.ID != "" {
		one.Key = cmp.Or(in.Key, new(""))
	}
	var out api.Cancelled
	q.agent.update(func() { out = q.cancelLocked(one) })
	return out, nil
}

// cancelJobs handles a cancel request from an operator. An id without a key matches in every tenant.
func (q *queue) cancelJobs(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	var in api.CancelRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, badRequest(err)
	}
	switch {
	case in.Seq == 0 && in.ID == "" && in.Key == nil && in.Kind == nil:
		return nil, badRequest(errors.New("name a seq, an id, a key or a kind"))
	case in.Kind != nil && strings.TrimSpace(*in.Kind) == "":
		return nil, badRequest(errEmptyKind)
	case in.Kind != nil && (in.Seq > 0 || in.ID != ""):
		return nil, badRequest(errors.New(`"kind" cannot be combined with "id" or "seq"`))
	}
	var out api.Cancelled
	q.agent.update(func() { out = q.cancelLocked(in) })
	return out, nil
}

// wake only validates the request, because the fake never keeps a job in a backoff or a snooze.
func (q *queue) wake(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	var in api.WakeRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, badRequest(err)
	}
	if bySeq, byName := in.Seq > 0, in.ID != "" || in.Key != nil; bySeq && byName || in.All == (bySeq || byName) {
		return nil, badRequest(errors.New("the request must say which jobs to wake: send a seq, an id, a key, or all"))
	}
	return api.Woken{Note: "No selected job is in a backoff or a snooze."}, nil
}

// cancelLocked removes the waiting and delayed jobs that match the request, and revokes the running ones. It returns
// their numbers.
func (q *queue) cancelLocked(in api.CancelRequest) (out api.Cancelled) {
	matches := func(seq uint64, id, key, kind string) bool {
		return (in.Seq == 0 || in.Seq == seq) && (in.ID == "" || textproto.TrimString(in.ID) == id) && (in.Key == nil || *in.Key == key) &&
			(in.Kind == nil || strings.TrimSpace(*in.Kind) == kind)
	}
	out.Waiting = q.endDelayedLocked(api.JobCancelled, func(d api.Delayed) bool { return matches(0, d.ID, d.Key, d.Kind) })
	for _, m := range q.messages {
		if m.finished || !matches(m.Seq, m.ID, m.Key, m.Kind) {
			continue
		}
		q.withdrawLocked(m, api.JobCancelled)
		if m.taken {
			q.agent.revokeLocked(m, api.RevokedCancelled)
			out.Running++
		} else {
			out.Waiting++
		}
	}
	return out
}
