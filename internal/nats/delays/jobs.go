package delays

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// Describe converts a delayed job's parsed subject and its headers into the description that the queue's leader uses.
func Describe(subj names.Delayed, h nats.Header) queue.DelayedJob {
	f := headers.ReadOwn(h)
	return queue.DelayedJob{
		Handle: subj.Handle, Line: subj.Class + "." + subj.Token, ID: f.ID, Published: f.PublishedAt, Stored: f.StoredAt, Due: subj.Due,
		Kind: f.Kind, Lock: f.Lock, LockLimit: f.LockLimit, Loose: !headers.HasWindow(h),
		Plan: f.Plan, Expires: f.ExpiresAt, Replaces: ParseReplacement(f.Replacement),
	}
}

// Job converts a message from the named queue's delay stream into the description that the queue's leader uses. It
// returns false if the message is not a job.
func (d *Delays) Job(name string, s *wire.Stored) (job queue.DelayedJob, ok bool) {
	subj, ok := names.ParseDelayed(strings.TrimPrefix(s.Subject, d.Names.DelayPrefix(name)))
	if !ok {
		return job, false
	}
	job = Describe(subj, s.Header)
	if job.Published.IsZero() && !subj.Due { // an early version has stored it
		job.Published = s.Time
	}
	return job, true
}

// Next returns the first job in the named queue's delay stream at or after the given sequence, or nil if there is none.
// The job must have the given token (its tenant's encoded key) and handle. Pass "*" for either to match any value.
func (d *Delays) Next(ctx context.Context, name, token, handle string, from uint64) (*wire.Stored, error) {
	return d.Wire.Read(ctx, d.Names.DelayStream(name), wire.Look{Seq: max(from, 1), Filter: d.Names.DelayPrefix(name) + "*.*." + token + "." + handle})
}

// Remove deletes a job from the queue's delay stream, whether it is still scheduled or already due. If the job has
// expired, or was cancelled or replaced, Remove counts it in the metrics, unless an earlier removal has done so. It is
// safe to retry after an error.
func (d *Delays) Remove(ctx context.Context, q config.Queue, r delayed.Removal) error {
	original, ok := names.ParseDelayed(names.DueToken + "." + r.Line + "." + r.Handle)
	if !ok {
		return nil // no message can have this subject
	}
	stream, found := d.Names.DelayStream(q.Name), false
	remove := d.Wire.Delete
	if r.Overwrite {
		remove = d.Wire.Overwrite
	}
	// Try the two subjects in the order in which a job passes through them. A wildcard would make the server search all
	// messages for each job of a flood.
	for _, original.Due = range []bool{false, true} {
		s, err := d.Wire.Read(ctx, stream, wire.Look{Seq: 1, Filter: d.Names.DelayPrefix(q.Name) + original.Subject()})
		if s != nil {
			found = true
			_, err = remove(ctx, stream, s.Seq)
		}
		if err != nil && !errors.Is(err, wire.ErrStreamMissing) {
			return err
		}
	}
	switch {
	case r.Removed || !found && !r.Entering: // the agent that removed the job has counted it
	case r.Why == journal.Expired:
		d.Counters.Expired.Add(q.Name, strconv.Itoa(levelOf(q, original)))
	case r.Why == journal.Cancelled || r.Why == journal.Replaced:
		d.Counters.Cancelled.Add(1)
	}
	return nil
}

// ParseReplacement parses the value of the [headers.Replace] header, by which a job asks to replace earlier jobs with
// its id. It returns nil if text is empty or invalid. Any publisher can write that header, so the leader checks it
// against the job's own tenant and id.
func ParseReplacement(text string) *queue.Replacement {
	if text == "" {
		return nil
	}
	r := new(queue.Replacement)
	if json.Unmarshal([]byte(text), r) != nil || r.ID == "" {
		return nil // a plain NATS publisher wrote it
	}
	return r
}

// Show converts a delayed job into the form that the API returns for a job lookup.
func Show(q *config.Queue, job *delayed.Job) api.Job {
	where := queue.AddressOf(q, job.Line)
	at, _ := names.ParseHandle(job.Handle)
	enqueued := job.Published
	if enqueued.IsZero() {
		enqueued = at
	}
	return api.Job{
		Queue: q.Name, Delayed: job.Handle, ID: job.ID, Kind: job.Kind, Key: where.Key, Priority: where.Level, State: api.JobDelayed,
		EnqueuedAt: enqueued.UTC(), NextAt: at, Lock: job.Lock, LockLimit: job.LockLimit,
	}
}
