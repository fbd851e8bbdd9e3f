package tracker

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/delays"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

// read returns the job at the location r, or nil if there is none.
func (s *search) read(r ref) (*Found, error) {
	var job *api.Job
	var err error
	switch {
	case r.unwritten != nil:
		job = r.unwritten
	case r.source == fromDelayed:
		return s.readDelayed(r.Pos)
	case r.source == fromQueue:
		return s.readQueued(r.Place)
	case r.source == fromDead:
		job, err = s.readDead(r.Pos)
	case r.Seq == 0:
		job, err = s.readEntry(r.Pos)
	default:
		job, err = s.readHistory(r.Seq, r.Pos)
	}
	return foundEnded(job), err
}

// foundEnded wraps a job that has ended in a [Found], for use in a query's result. It returns nil if the job is nil.
func foundEnded(job *api.Job) *Found {
	if job == nil {
		return nil
	}
	return &Found{Job: *job}
}

// readDelayed returns the job at the given sequence in the stream of delayed jobs. The message can still be there after
// the job has entered the queue or ended. So readDelayed also checks the journal, and returns the job's current state.
func (s *search) readDelayed(pos uint64) (*Found, error) {
	job, err := s.index.DelayedAt(pos)
	if err != nil {
		return nil, err
	}
	var d journal.Delayed
	if err := s.loop.Call(func() { d = s.q.Delayed(time.Now()).Get(job.Handle) }); err != nil {
		return nil, err
	}
	switch {
	case d.Seq != 0:
		return s.readQueued(idkeeper.Place{Seq: d.Seq})
	case d.Why == journal.Superfluous:
		return nil, nil
	case d.Why != "":
		return foundEnded(new(endedDelayedJob(&s.def, job.Handle, &d))), s.awaitStored()
	}
	return &Found{Job: delays.Show(&s.def, &job.Job), Open: true}, nil
}

// fillFromMessage sets the job's tenant and priority from its message m, and fills in missing details such as the id
// and the kind.
func fillFromMessage(def *config.Queue, job *api.Job, m *queue.Message) {
	jobInfoOf(m).fill(job)
	at := queue.AddressOf(def, m.Line)
	job.Key, job.Priority = at.Key, at.Level
}

// readQueued returns the job with the sequence p.Seq. It looks in the queue first, and then in the history and the dead
// letters. It returns nil if the job is not found.
func (s *search) readQueued(p idkeeper.Place) (*Found, error) {
	var expiresIn time.Duration
	job, err := s.inspect(p.Seq, nil)
	// Only the job's message shows whether a waiting job is delayed or has expired.
	if job != nil && (job.EnqueuedAt.IsZero() || job.State == api.JobWaiting || job.State == api.JobRetrying) {
		job, expiresIn, err = s.inspectStored(p)
	}
	if err != nil {
		return nil, err
	}
	if job == nil {
		job, err = s.readEnded(p.Seq)
		return foundEnded(job), err
	}
	switch job.State {
	case api.JobWaiting:
		var ahead int
		ahead, err = s.index.CountAhead(job.Key, job.Priority, job.Seq, s.deadline)
		job.Ahead = &ahead
		if err == nil {
			err = s.addForecast(job)
		}
	case api.JobDead:
		err = s.awaitStored()
	}
	if err == nil {
		err = s.addEarlierAttempts(job)
	}
	return &Found{Job: *job, Open: job.State != api.JobExpired, ExpiresIn: expiresIn}, err
}

// addForecast adds the place and the expected start to a waiting job, if a worker serves the queue. It does nothing for
// a list, because it runs on the leader's event loop and a list has many jobs.
func (s *search) addForecast(job *api.Job) error {
	if s.Seq == 0 && s.ID == "" {
		return nil
	}
	return s.loop.Call(func() {
		if s.term.HasWorkers != nil && s.term.HasWorkers() {
			s.q.Forecast(time.Now(), job)
		}
	})
}

// inspectStored reads the message at p, and returns the current state of its job, or nil if the job is finished.
// expiresIn is the job's remaining TTL, or 0 if it has none.
func (s *search) inspectStored(p idkeeper.Place) (job *api.Job, expiresIn time.Duration, err error) {
	m, err := s.index.MessageAt(p)
	if m == nil {
		return nil, 0, err
	}
	expiresIn = max(time.Until(m.Expires), 0)
	job, err = s.inspect(p.Seq, m)
	return job, expiresIn, err
}

// inspect returns the current state of the job with the given sequence, or nil if the job is finished. m is the job's
// message, or nil if it was not read.
//
// If the query waits for jobs to end, inspect also subscribes it to this job's end. It reads the state and subscribes
// in one step on the leader's event loop, so the job cannot end unnoticed in between.
//
// inspect does not change the job. A job whose TTL has passed is shown as expired, and the queue ends it later.
func (s *search) inspect(seq uint64, m *queue.Message) (*api.Job, error) {
	var found *api.Job
	err := s.loop.Call(func() {
		now, line, end := time.Now(), "", ""
		s.watches.follow(s.watch, seq)
		state := s.q.StateOf(now, seq)
		if m != nil {
			line, end = m.Line, s.q.WouldEnd(now, m) // the queue may not have read the message yet
		}
		if s.q.State().Finished.Has(seq) || end == journal.Superfluous {
			return
		}
		out, back := s.q.State().Out[seq], s.q.State().Back[seq]
		line = cmp.Or(out.Line, back.Line, line)
		job := s.unfinishedJob(seq, state, line, &out, &back)
		if progress := s.term.Progress(seq); progress != "" {
			job.Progress = json.RawMessage(progress)
		}
		jobInfoOf(m).fill(&job)
		if s.ID != "" && job.ID != "" && job.ID != s.ID { // only the hashes of the ids are equal
			s.watches.unfollow(s.watch, seq)
		}
		if end == journal.Expired {
			job.State, job.EndedAt, job.NextAt = api.JobExpired, m.Expires.UTC(), time.Time{}
			job.Paused, job.PausedUntil = "", time.Time{}
		}
		if job.State == api.JobWaiting && m != nil && m.Delay > 0 && m.Stored.Add(m.Delay).After(now) {
			job.State, job.NextAt = api.JobDelayed, m.Stored.Add(m.Delay).UTC()
		}
		if job.State == api.JobWaiting && line != "" {
			job.HeldBack = s.heldBack(now, seq, line, m)
		}
		found = &job
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// heldBack returns the reason why a waiting job cannot start, or nil if there is none. It checks the kind and the lock
// only if the job's message m is not nil.
func (s *search) heldBack(now time.Time, seq uint64, line string, m *queue.Message) *api.HeldBack {
	if m == nil {
		return s.q.HeldBackFor(now, seq, line)
	}
	return s.q.HeldBackOf(now, m)
}
