package tracker

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/history"
	"github.com/fairlead/fairlead/agent/internal/core/jobs"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

const (
	// maxErrorBytes is how much of an attempt's error is kept.
	maxErrorBytes = 4 << 10
	// maxPastBytes bounds the memory for the failed attempts of unfinished jobs. Beyond it, the history and the journal tell them.
	maxPastBytes = 16 << 20
	// pastsPerSweep is how many of those one round of upkeep checks.
	pastsPerSweep = 1024
	// agentRetention is how long the name of a silent agent is kept.
	agentRetention = 10 * time.Minute
)

// jobInfo is what only a job's message says. It is unknown while stored is zero.
type jobInfo struct {
	id, kind, handle string
	extras           *extras // nil if the job has none. A pointer keeps a run small enough for a map to store it without allocating.
	stored           time.Time
}

// extras holds the properties that most jobs do not have.
type extras struct {
	attributes api.Attributes
	lock       string
	lockLimit  int
}

// newExtras returns nil if the job has neither a lock nor attributes.
func newExtras(lock string, lockLimit int, a api.Attributes) *extras {
	if lock == "" && a == (api.Attributes{}) {
		return nil
	}
	return &extras{a, lock, lockLimit}
}

func jobInfoOf(m *queue.Message) jobInfo {
	if m == nil {
		return jobInfo{}
	}
	return jobInfo{id: m.ID, kind: m.Kind, handle: m.Delayed, extras: newExtras(m.Lock, m.LockLimit, m.Attributes), stored: m.Stored}
}

// fill completes a job that lacks its origin. Of a job that is replaced unread, only the id is known.
func (o jobInfo) fill(job *api.Job) {
	if job.EnqueuedAt.IsZero() && !o.stored.IsZero() {
		job.ID, job.Kind, job.Delayed, job.EnqueuedAt = o.id, o.kind, o.handle, o.stored.UTC()
		if e := o.extras; e != nil {
			job.Lock, job.LockLimit, job.Attributes = e.lock, e.lockLimit, e.attributes
		}
	}
	job.ID = cmp.Or(job.ID, o.id)
}

// runningAttempt is the attempt that a job is in.
type runningAttempt struct {
	jobInfo
	started time.Time
	agent   string
}

// pastAttempts is the attempts that an unfinished job has behind it.
type pastAttempts struct {
	jobInfo
	attempts     []api.JobAttempt
	size         int
	snoozeReason string // why
}

type knownAgent struct {
	name     string
	lastSeen time.Time
}

// attemptHistory holds what this leader has seen of unfinished jobs, beyond what the journal keeps.
type attemptHistory struct {
	running map[uint64]runningAttempt
	pasts   map[uint64]pastAttempts
	size    int                   // of pasts
	agents  map[string]knownAgent // by boot
}

func newAttemptHistory() attemptHistory {
	return attemptHistory{running: map[uint64]runningAttempt{}, pasts: map[uint64]pastAttempts{}, agents: map[string]knownAgent{}}
}

// remember keeps the story of a job that came back, if there is room.
func (s *attemptHistory) remember(job *api.Job) {
	s.forget(job.Seq)
	size := (&history.Entry{Job: *job}).Size() + len(job.SnoozeReason)
	if s.size+size > maxPastBytes {
		return
	}
	s.size += size
	e := newExtras(strings.Clone(job.Lock), job.LockLimit, job.Attributes)
	o := jobInfo{strings.Clone(job.ID), strings.Clone(job.Kind), strings.Clone(job.Delayed), e, job.EnqueuedAt}
	s.pasts[job.Seq] = pastAttempts{o, job.Attempts, size, job.SnoozeReason}
}

func (s *attemptHistory) forget(seq uint64) {
	delete(s.running, seq)
	s.size -= s.pasts[seq].size
	delete(s.pasts, seq)
}

// sweep forgets silent agents, and samples for jobs that left the stream without a decision.
func (s *attemptHistory) sweep(now time.Time, finished *journal.Set) {
	maps.DeleteFunc(s.agents, func(_ string, a knownAgent) bool { return now.Sub(a.lastSeen) > agentRetention })
	left := pastsPerSweep
	for seq := range s.pasts {
		if finished.Has(seq) {
			s.forget(seq)
		}
		if left--; left == 0 {
			return
		}
	}
}

// Heard notes the name of an agent, which the journal knows only by its boot.
func (t *Tracker) Heard(now time.Time, boot, name string) {
	t.attempts.agents[boot] = knownAgent{name, now}
}

// jobBefore returns a job as it was before a transition.
func (t *Tracker) jobBefore(c *queue.Transition) api.Job {
	job := t.unfinishedJob(c.Seq, c.From, cmp.Or(c.Out.Line, c.Back.Line, c.Op.Line), &c.Out, &c.Back)
	jobInfoOf(c.Message).fill(&job)
	return job
}

// unfinishedJob returns an unfinished job as memory has it. out and back are the journal's entries, or zero values.
func (t *Tracker) unfinishedJob(seq uint64, state jobs.State, line string, out *journal.Running, back *journal.Returned) api.Job {
	p, at := t.attempts.pasts[seq], queue.AddressOf(t.q.Definition(), line)
	job := api.Job{Seq: seq, Key: at.Key, Priority: at.Level, State: api.JobWaiting, Attempts: slices.Clone(p.attempts)}
	p.fill(&job)
	switch {
	case out.Line != "":
		r := t.attempts.running[seq]
		r.fill(&job)
		job.State, job.Attempt = api.JobRunning, out.Attempt
		agent := cmp.Or(r.agent, t.attempts.agents[out.Token().Boot].name)
		job.Attempts = append(job.Attempts, api.JobAttempt{Attempt: out.Attempt, StartedAt: r.started.UTC(), Agent: agent})
		job.Attempts = job.Attempts[max(len(job.Attempts)-api.MaxJobAttempts, 0):]
	case back.Line != "":
		job.State, job.Attempt, job.Reason = shownState(state, back), back.Attempt, back.Final
		history.MergeAttempt(&job, api.JobAttempt{Attempt: back.Attempt, Error: back.Why})
		job.SnoozeReason = p.snoozeReason
		if job.State == api.JobRetrying {
			job.NextAt = back.Until.UTC()
		}
	}
	return job
}

// shownState returns the API's name for the state that the job table gives a job that came back.
func shownState(state jobs.State, back *journal.Returned) api.JobState {
	switch {
	case state == jobs.GivenUp:
		return api.JobDead
	case state == jobs.BackingOff && !isPostponed(back):
		return api.JobRetrying
	default:
		return api.JobWaiting
	}
}

// isPostponed reports whether a job was set aside before it ever ran: for a plain NATS publisher's delay, or for its tenant's snooze.
func isPostponed(back *journal.Returned) bool {
	return back.Line != "" && back.Attempt == 0 && back.From.Boot == ""
}
