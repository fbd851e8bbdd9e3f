package tracker

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

const (
	// maxErrorBytes is the length to which an attempt's error is truncated.
	maxErrorBytes = 4 << 10
	// maxPastBytes limits the memory for the failed attempts of unfinished jobs. Attempts that do not fit are looked up
	// in the history and the journal.
	maxPastBytes = 16 << 20
	// pastsPerSweep is how many jobs with failed attempts one round of upkeep checks for removal.
	pastsPerSweep = 1024
	// agentRetention is how long an agent's name is remembered after the leader last heard from it.
	agentRetention = 10 * time.Minute
)

// jobInfo holds the details of a job that are in its stored message but not in the journal. If the stored field is the
// zero time, the details are unknown.
type jobInfo struct {
	id, kind, handle string
	// extras is nil if the job has none. The pointer keeps a runningAttempt small enough for a map to store it without
	// allocating.
	extras *extras
	stored time.Time
}

// extras holds a job's lock, which most jobs do not have.
type extras struct {
	lock      string
	lockLimit int
}

// newExtras bundles a job's lock and its limit. It returns nil if the job has no lock.
func newExtras(lock string, lockLimit int) *extras {
	if lock == "" {
		return nil
	}
	return &extras{lock, lockLimit}
}

func jobInfoOf(m *queue.Message) jobInfo {
	if m == nil {
		return jobInfo{}
	}
	return jobInfo{id: m.ID, kind: m.Kind, handle: m.Delayed, extras: newExtras(m.Lock, m.LockLimit), stored: m.Stored}
}

// fill copies the details from a job's message into the job, unless the job already has them or they are unknown. It
// fills in a missing id even if the other details are unknown. That case occurs when a job was replaced before its
// message was read, so that only its id is known.
func (o jobInfo) fill(job *api.Job) {
	if job.EnqueuedAt.IsZero() && !o.stored.IsZero() {
		job.ID, job.Kind, job.Delayed, job.EnqueuedAt = o.id, o.kind, o.handle, o.stored.UTC()
		if e := o.extras; e != nil {
			job.Lock, job.LockLimit = e.lock, e.lockLimit
		}
	}
	job.ID = cmp.Or(job.ID, o.id)
}

// runningAttempt describes the current attempt of a running job.
type runningAttempt struct {
	jobInfo
	started time.Time
	agent   string
}

// pastAttempts holds the earlier attempts of an unfinished job. size is their estimated memory use in bytes.
type pastAttempts struct {
	jobInfo
	attempts     []api.JobAttempt
	size         int
	snoozeReason string // the reason that the app gave for its snooze
}

type knownAgent struct {
	name     string
	lastSeen time.Time
}

// attemptHistory holds details about the attempts of unfinished jobs, such as start times and agent names. The journal
// does not keep these details, so they cover only the attempts that this leader has seen. Jobs are keyed by sequence.
type attemptHistory struct {
	running map[uint64]runningAttempt
	pasts   map[uint64]pastAttempts
	size    int                   // estimated bytes of pasts
	agents  map[string]knownAgent // by incarnation id (boot)
	inputs  runningInputs
}

func newAttemptHistory() attemptHistory {
	return attemptHistory{running: map[uint64]runningAttempt{}, pasts: map[uint64]pastAttempts{}, agents: map[string]knownAgent{}}
}

// remember saves the attempts of a job that has returned to the queue, in place of any earlier record of the job. It
// saves nothing if that would exceed maxPastBytes.
func (s *attemptHistory) remember(job *api.Job) {
	s.forget(job.Seq)
	size := (&history.Entry{Job: *job}).Size() + len(job.SnoozeReason)
	if s.size+size > maxPastBytes {
		return
	}
	s.size += size
	e := newExtras(strings.Clone(job.Lock), job.LockLimit)
	o := jobInfo{strings.Clone(job.ID), strings.Clone(job.Kind), strings.Clone(job.Delayed), e, job.EnqueuedAt}
	s.pasts[job.Seq] = pastAttempts{o, job.Attempts, size, job.SnoozeReason}
}

func (s *attemptHistory) forget(seq uint64) {
	delete(s.running, seq)
	s.inputs.forget(seq)
	s.size -= s.pasts[seq].size
	delete(s.pasts, seq)
}

// sweep frees memory by forgetting the agents that have not been heard from for agentRetention. It also checks a sample
// of the saved jobs, and forgets those that are finished. Finished jobs can be left over, because a job can leave the
// stream without the leader ending it.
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

// Heard tells the tracker the name of the agent process with the given incarnation id. The tracker needs the name
// because the API shows it in a job's attempts, and the journal stores only the id.
func (t *Tracker) Heard(now time.Time, boot, name string) {
	t.attempts.agents[boot] = knownAgent{name, now}
}

// jobBefore returns the job as it was before the transition c.
func (t *Tracker) jobBefore(c *queue.Transition) api.Job {
	job := t.unfinishedJob(c.Seq, c.From, cmp.Or(c.Out.Line, c.Back.Line, c.Op.Line), &c.Out, &c.Back)
	jobInfoOf(c.Message).fill(&job)
	return job
}

// unfinishedJob builds the API's view of an unfinished job from the leader's memory. The line argument is the job's
// subject without the queue's prefix. The last two arguments are the journal's entries for a running job and for a job
// that was put back into the queue. An entry that does not apply is the zero value.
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
		job.Attempts = slices.DeleteFunc(job.Attempts, func(a api.JobAttempt) bool { return !job.KeepsAttempt(a.Attempt) })
	case back.Line != "":
		job.State, job.Attempt, job.Reason = shownState(state, back), back.Attempt, back.Final
		history.MergeAttempt(&job, api.JobAttempt{Attempt: back.Attempt, Error: back.Why})
		job.SnoozeReason, job.Paused = p.snoozeReason, back.Past.Pause.Reason()
		if back.Past.Pause.Waits() {
			job.PausedUntil = back.Until.UTC()
		}
		if job.State == api.JobRetrying {
			job.NextAt = back.Until.UTC()
		}
	}
	return job
}

// shownState returns the state that the API shows for a job that was put back into the queue. The arguments are the
// job's state in the job table, and its entry in the journal.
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

// isPostponed reports whether a job was told to wait before its first attempt, rather than after a failed one. That
// happens if the job was published directly to NATS with a delay, or if its tenant is snoozed.
func isPostponed(back *journal.Returned) bool {
	return back.Line != "" && back.Attempt == 0 && back.From.Boot == ""
}
