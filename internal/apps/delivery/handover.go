package delivery

import (
	"maps"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// minOutage is the shortest time without an agent after which the clients revoke a job by themselves.
	minOutage = 30 * time.Second
	// reconnectPatience is how long an inherited job keeps its capsule's slot for a worker that has not reconnected. The
	// clients try at least once a second.
	reconnectPatience = 3 * time.Second
)

// ExpectStop tells the registry that the agent has been told to stop. A session that ends from now on has ended with the
// agent, so its jobs use no attempt.
func (b *Book) ExpectStop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expectsStop = true
}

// ExpectAdoption makes [Book.ReturnAll] leave running jobs with their workers, for the next agent to adopt. Unless that
// agent follows at once, the jobs of a worker without a session are still returned, except for those that hold a lock.
func (b *Book) ExpectAdoption(atOnce bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expectsAdoption, b.restarts = true, atOnce
}

// Running describes the jobs that apps are running.
type Running struct {
	// MayBeOrphaned is true if the worker of a job may not reach the next agent: it has no session, or may have stopped by then.
	MayBeOrphaned bool
	// UnderLease is true if a single active consumer runs a job.
	UnderLease bool
}

// Running describes the jobs that apps are running now. needsLease reports whether a queue has a single active consumer,
// which an adopted job does not show.
func (b *Book) Running(needsLease func(queue string) bool) (r Running) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.byToken { // order does not matter: any job decides
		if e.state == live {
			r.MayBeOrphaned = r.MayBeOrphaned || e.lacksSession() || e.session != nil && e.session.stopping && !b.restarts
			r.UnderLease = r.UnderLease || e.m.Tenure != nil || needsLease(e.m.Queue)
		}
	}
	return r
}

// lacksSession reports whether the job's worker has no session that it could open again at the next agent.
func (e *entry) lacksSession() bool { return !e.detached() && (e.session == nil || e.session.ID == "") }

// ReturnAll tells apps to stop their running jobs, and returns those jobs to their queues. It is the last step of a
// drain. After [Book.ExpectAdoption], it leaves most of them running instead; see [Book.Left].
//
// The handlers of these jobs have started, so each run counts as an attempt, but not towards max_attempts. A job that
// is delivered after this call does not count as an attempt at all. Acks and nacks that are already in progress are
// completed.
func (b *Book) ReturnAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leaving = true
	var returns []pendingReturn
	for _, e := range b.byToken { // returnJobsLocked sorts them
		switch {
		case e.state != live:
			if b.restarts && e.written { // the leader may never confirm its result
				b.noteLeftLocked(e, nil)
			}
		case b.expectsAdoption && e.written && e.revoked != api.RevokedTimeout && (b.restarts || !e.lacksSession() || e.m.Lock != ""):
			b.leaveLocked(e)
		default:
			reason := queue.CutOff
			if b.expectsAdoption && e.lacksSession() {
				reason = queue.CutOffWithoutSession
			}
			b.notifyRevokedLocked(e, api.RevokedExpired)
			returns = append(returns, b.markLostLocked(e, outcomeExpired, Drained, reason))
		}
	}
	b.returnJobsLocked(returns)
}

// leaveLocked stops tracking a running job without telling its worker.
func (b *Book) leaveLocked(e *entry) {
	b.noteLeftLocked(e, e.m)
	b.closeLocked(e, outcomeExpired, b.now())
	b.outcomes.forget(e.id) // only the leader knows it
	b.decrementInFlightLocked(1)
}

// noteLeftLocked lists a delivery for the next agent. running is its job, or nil if the delivery is ending.
func (b *Book) noteLeftLocked(e *entry, running *broker.Message) {
	b.left.Jobs = append(b.left.Jobs, NoteJob{Token: e.token, Deadline: b.start.Add(e.deadline).Round(0), Stored: storedPartOf(e.m)})
	if running != nil {
		b.leftRunning = append(b.leftRunning, running)
	}
}

// notedHeaders are the app's headers that the agent reads while a job runs. The others stay out of the note, because they
// may be large or secret.
var notedHeaders = []string{api.RetryHeader, "traceparent", "tracestate"}

// storedPartOf returns what the next agent would otherwise read from the stream, or the zero value if m lacks that too.
func storedPartOf(m *broker.Message) StoredNote {
	if m.EnqueuedAt.IsZero() {
		return StoredNote{}
	}
	s := StoredNote{At: m.EnqueuedAt, Level: m.Level, Key: m.Key, ID: m.ID, Kind: m.Kind, Lock: m.Lock, StepsOf: m.StepsOf, Headers: map[string]string{}}
	for _, name := range notedHeaders {
		if value := m.Headers[name]; value != "" {
			s.Headers[name] = value
		}
	}
	return s
}

// restoreStoredPart is the reverse of storedPartOf.
func restoreStoredPart(m *broker.Message, s *StoredNote) {
	m.EnqueuedAt, m.Level, m.Key, m.ID, m.Kind, m.Lock, m.StepsOf = s.At, s.Level, s.Key, s.ID, s.Kind, s.Lock, s.StepsOf
	maps.Copy(m.Headers, s.Headers)
}

// Left returns the note that lists the deliveries that [Book.ReturnAll] has left for the next agent. It also returns the
// running jobs that were left since the last call.
func (b *Book) Left() (Note, []*broker.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	running := b.leftRunning
	b.left.Stopped, b.leftRunning = time.Now().Round(0), nil
	return b.left, running
}

// Inherit adopts the jobs in the note of the previous agent, so that they have their slots before any worker pulls. Call it
// before the first pull. A job whose worker does not extend it within its queue's ack_wait returns, and uses no attempt.
// A worker without a session keeps the rest of its lease, if that is longer.
func (b *Book) Inherit(note Note, ackWait func(queue string) time.Duration) {
	for _, job := range note.Jobs {
		m, ok := referredBy(job.Token)
		if !ok {
			continue
		}
		from, patience := originOf(job.Token, m.Queue), ackWait(m.Queue)
		if from.process == "" {
			patience = max(patience, min(time.Until(job.Deadline), MaxLease))
		}
		restoreStoredPart(m, &job.Stored)
		b.mu.Lock()
		if time.Since(note.Stopped) >= max(from.lease, minOutage) {
			b.lapsed[job.Token] = true
		}
		a, start := b.adoptLocked(job.Token, m)
		a.inherited = func(e *entry) {
			if e.unclaimed {
				e.deadline = b.now() + patience
				b.scheduleExpiryLocked(e.deadline)
				time.AfterFunc(reconnectPatience, func() { b.freeSlotIfAbandoned(e) })
			}
		}
		b.mu.Unlock()
		start()
	}
}

// freeSlotIfAbandoned keeps the inherited job of a worker that has not reconnected from holding up its capsule. That worker
// has probably ended. The job itself still waits for ack_wait, because it must not run twice.
func (b *Book) freeSlotIfAbandoned(e *entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e.state == live && e.unclaimed && e.detached() && b.processes[e.mark] == nil && !b.closed {
		m := e.m
		m.Job.Vacate()
		b.loops.Go(func() { b.leaders.WakeCapsules(m.Queue) })
	}
}
