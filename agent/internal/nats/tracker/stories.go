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
	// errorBytes is how much of an attempt's error is kept.
	errorBytes = 4 << 10
	// pastBytes bounds the memory for the failed attempts of unfinished jobs. Beyond it, the history and the journal tell them.
	pastBytes = 16 << 20
	// sweptPasts is how many of those one round of upkeep checks.
	sweptPasts = 1024
	// forgetAgent is how long the name of a silent agent is kept.
	forgetAgent = 10 * time.Minute
)

// origin is what only a job's message says. It is unknown while stored is zero.
type origin struct {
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

func originOf(m *queue.Message) origin {
	if m == nil {
		return origin{}
	}
	return origin{id: m.ID, kind: m.Kind, handle: m.Delayed, extras: newExtras(m.Lock, m.LockLimit, m.Attributes), stored: m.Stored}
}

// fill completes a job that lacks its origin. Of a job that is replaced unread, only the id is known.
func (o origin) fill(job *api.Job) {
	if job.EnqueuedAt.IsZero() && !o.stored.IsZero() {
		job.ID, job.Kind, job.Delayed, job.EnqueuedAt = o.id, o.kind, o.handle, o.stored.UTC()
		if e := o.extras; e != nil {
			job.Lock, job.LockLimit, job.Attributes = e.lock, e.lockLimit, e.attributes
		}
	}
	job.ID = cmp.Or(job.ID, o.id)
}

// run is the attempt that a job is in.
type run struct {
	origin
	started time.Time
	agent   string
}

// past is the attempts that an unfinished job has behind it.
type past struct {
	origin
	attempts []api.JobAttempt
	size     int
	snoozed  string // why
}

type agent struct {
	name  string
	heard time.Time
}

// stories holds what this leader has seen of unfinished jobs, beyond what the journal keeps.
type stories struct {
	running map[uint64]run
	pasts   map[uint64]past
	size    int              // of pasts
	agents  map[string]agent // by boot
}

func newStories() stories {
	return stories{running: map[uint64]run{}, pasts: map[uint64]past{}, agents: map[string]agent{}}
}

// remember keeps the story of a job that came back, if there is room.
func (s *stories) remember(job *api.Job) {
	s.forget(job.Seq)
	size := (&history.Entry{Job: *job}).Size() + len(job.SnoozeReason)
	if s.size+size > pastBytes {
		return
	}
	s.size += size
	e := newExtras(strings.Clone(job.Lock), job.LockLimit, job.Attributes)
	o := origin{strings.Clone(job.ID), strings.Clone(job.Kind), strings.Clone(job.Delayed), e, job.EnqueuedAt}
	s.pasts[job.Seq] = past{o, job.Attempts, size, job.SnoozeReason}
}

func (s *stories) forget(seq uint64) {
	delete(s.running, seq)
	s.size -= s.pasts[seq].size
	delete(s.pasts, seq)
}

// sweep forgets silent agents, and samples for jobs that left the stream without a decision.
func (s *stories) sweep(now time.Time, finished *journal.Set) {
	maps.DeleteFunc(s.agents, func(_ string, a agent) bool { return now.Sub(a.heard) > forgetAgent })
	left := sweptPasts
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
func (t *Tracker) Heard(now time.Time, boot, name string) { t.stories.agents[boot] = agent{name, now} }

// before returns a job as it was before a transition.
func (t *Tracker) before(c *queue.Transition) api.Job {
	job := t.story(c.Seq, c.From, cmp.Or(c.Out.Line, c.Back.Line, c.Op.Line), &c.Out, &c.Back)
	originOf(c.Message).fill(&job)
	return job
}

// story returns an unfinished job as memory has it. out and back are the journal's entries, or zero values.
func (t *Tracker) story(seq uint64, state jobs.State, line string, out *journal.Running, back *journal.Returned) api.Job {
	p, at := t.stories.pasts[seq], queue.AddressOf(t.q.Definition(), line)
	job := api.Job{Seq: seq, Key: at.Key, Priority: at.Level, State: api.JobWaiting, Attempts: slices.Clone(p.attempts)}
	p.fill(&job)
	switch {
	case out.Line != "":
		r := t.stories.running[seq]
		r.fill(&job)
		job.State, job.Attempt = api.JobRunning, out.Attempt
		agent := cmp.Or(r.agent, t.stories.agents[out.Token().Boot].name)
		job.Attempts = append(job.Attempts, api.JobAttempt{Attempt: out.Attempt, StartedAt: r.started.UTC(), Agent: agent})
		job.Attempts = job.Attempts[max(len(job.Attempts)-api.MaxJobAttempts, 0):]
	case back.Line != "":
		job.State, job.Attempt, job.Reason = shownState(state, back), back.Attempt, back.Final
		history.MergeAttempt(&job, api.JobAttempt{Attempt: back.Attempt, Error: back.Why})
		job.SnoozeReason = p.snoozed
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
	case state == jobs.BackingOff && !putOff(back):
		return api.JobRetrying
	default:
		return api.JobWaiting
	}
}

// putOff reports whether a job was set aside before it ever ran: for a plain NATS publisher's delay, or for its tenant's snooze.
func putOff(back *journal.Returned) bool {
	return back.Line != "" && back.Attempt == 0 && back.From.Boot == ""
}
