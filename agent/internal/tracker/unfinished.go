package tracker

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/delays"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// read returns the job at a place; nil if there is none.
func (s *search) read(r ref) (*Found, error) {
	var job *api.Job
	var err error
	switch {
	case r.source == fromDelayed:
		return s.readDelayed(r.pos)
	case r.source == fromQueue:
		return s.readQueued(r)
	case r.source == fromDead:
		job, err = s.readDead(r.pos)
	case r.seq == 0:
		job, err = s.entry(r.pos)
	default:
		job, err = s.fromHistory(r.seq, r.pos)
	}
	return ended(job), err
}

func ended(job *api.Job) *Found {
	if job == nil {
		return nil
	}
	return &Found{Job: *job}
}

// readSide reads a delayed job or a dead letter. If it is gone, its row goes too, and the error is errMoved.
func (t *Tracker) readSide(stream string, rows *sideIndex, pos uint64) (*wire.Stored, error) {
	stored, err := t.Wire.Read(t.ctx, stream, wire.Look{Seq: pos})
	if stored == nil && err == nil {
		t.post(func() { rows.Delete(pos) })
		return nil, errMoved
	}
	return stored, err
}

// delayedAt reads a delayed job; see readSide.
func (t *Tracker) delayedAt(pos uint64) (queue.DelayedJob, error) {
	stored, err := t.readSide(t.delayed.stream, &t.delayedRows, pos)
	if err != nil {
		return queue.DelayedJob{}, err
	}
	job, _ := t.Delays.Job(t.name, stored)
	return job, nil
}

// readDelayed returns a job that is stored among the delayed ones. The leader may have decided more, and not carried it out yet.
func (s *search) readDelayed(pos uint64) (*Found, error) {
	job, err := s.delayedAt(pos)
	if err != nil {
		return nil, err
	}
	var d journal.Delayed
	if err := s.on(func() { d = s.q.Delayed(time.Now()).Get(job.Handle) }); err != nil {
		return nil, err
	}
	switch {
	case d.Seq != 0:
		return s.readQueued(ref{seq: d.Seq})
	case d.Why == journal.Superfluous:
		return nil, nil
	case d.Why != "":
		return ended(new(endedDelayed(&s.def, job.Handle, &d))), s.settled()
	}
	return &Found{Job: delays.Show(&s.def, &job.Job), Open: true}, nil
}

// message reads a message of the queue, without its content; nil if there is none.
func (t *Tracker) message(ctx context.Context, seq uint64) (*queue.Message, error) {
	s, err := t.Wire.Read(ctx, t.queued.stream, wire.Look{Seq: seq})
	if s == nil {
		return nil, err
	}
	return t.Parse(s), nil
}

// describe completes a job from its message.
func describe(def *config.Queue, job *api.Job, m *queue.Message) {
	originOf(m).fill(job)
	at := queue.AddressOf(def, m.Line)
	job.Key, job.Priority = at.Key, at.Level
}

// readQueued returns the job with a sequence, wherever it is.
func (s *search) readQueued(r ref) (*Found, error) {
	var expiresIn time.Duration
	job, err := s.inspect(r.seq, nil)
	// Only its message says whether a job that waits is delayed, or has expired.
	if job != nil && (job.EnqueuedAt.IsZero() || job.State == api.JobWaiting || job.State == api.JobRetrying) {
		job, expiresIn, err = s.inspectStored(r)
	}
	if err != nil {
		return nil, err
	}
	if job == nil {
		job, err = s.readEnded(r.seq)
		return ended(job), err
	}
	switch job.State {
	case api.JobWaiting:
		err = s.countAhead(job)
	case api.JobDead:
		err = s.settled()
	}
	if err == nil {
		err = s.complete(job)
	}
	return &Found{Job: *job, Open: true, ExpiresIn: expiresIn}, err
}

// inspectStored is inspect for a job whose message is needed.
func (s *search) inspectStored(r ref) (job *api.Job, expiresIn time.Duration, err error) {
	m, err := s.messageAt(r)
	if m == nil {
		return nil, 0, err
	}
	expiresIn = max(time.Until(m.Expires), 0)
	job, err = s.inspect(r.seq, m)
	return job, expiresIn, err
}

// inspect asks the loop about a job, and has the query's watch follow it; nil if it is finished. m may be nil.
func (s *search) inspect(seq uint64, m *queue.Message) (*api.Job, error) {
	var found *api.Job
	err := s.on(func() {
		now, line := time.Now(), ""
		s.watches.follow(s.watch, seq)
		if m != nil {
			line = m.Line
			s.q.Admit(now, m) // the queue may not have read it yet
			s.term.Commit(nil)
		}
		if s.q.State().Finished.Has(seq) {
			return
		}
		out, back := s.q.State().Out[seq], s.q.State().Back[seq]
		line = cmp.Or(out.Line, back.Line, line)
		job := s.story(seq, s.q.StateOf(now, seq), line, &out, &back)
		if progress := s.term.Progress(seq); progress != "" {
			job.Progress = json.RawMessage(progress)
		}
		originOf(m).fill(&job)
		if job.State == api.JobWaiting && m != nil && m.Delay > 0 && m.Stored.Add(m.Delay).After(now) {
			job.State, job.NextAt = api.JobDelayed, m.Stored.Add(m.Delay).UTC()
		}
		if job.State == api.JobWaiting && line != "" {
			job.HeldBack = s.q.HeldBackFor(now, seq, line)
		}
		found = &job
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}
