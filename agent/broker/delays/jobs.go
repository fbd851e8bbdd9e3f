package delays

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/delayed"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// Describe returns a delayed message as its queue's leader sees it.
func Describe(subj names.Delayed, h nats.Header) queue.DelayedJob {
	f := headers.ReadOwn(h)
	return queue.DelayedJob{
		Job: delayed.Job{
			Handle: subj.Handle, Line: subj.Class + "." + subj.Token, ID: f.ID, Published: f.PublishedAt, Due: subj.Due,
			Kind: f.Kind, Lock: f.Lock, LockLimit: f.LockLimit, Loose: !headers.HasWindow(h),
		},
		Plan: f.Plan, Expires: f.ExpiresAt, Replaces: ParseReplacement(f.Replacement),
	}
}

// Job describes a message of a queue's stream of delayed ones. ok is false if it is no job.
func (d *Delays) Job(name string, s *wire.Stored) (job queue.DelayedJob, ok bool) {
	subj, ok := names.ParseDelayed(strings.TrimPrefix(s.Subject, d.Names.DelayPrefix(name)))
	if !ok {
		return job, false
	}
	job = Describe(subj, s.Header)
	if job.Published.IsZero() && !subj.Due { // of an older agent
		job.Published = s.Time
	}
	return job, true
}

// Next returns the first job from a position of the stream on; nil if there is none. token and handle are those of its subject, or "*".
func (d *Delays) Next(ctx context.Context, name, token, handle string, from uint64) (*wire.Stored, error) {
	return d.Wire.Read(ctx, d.Names.DelayStream(name), wire.Look{Seq: max(from, 1), Filter: d.Names.DelayPrefix(name) + "*.*." + token + "." + handle})
}

// Remove deletes the original of a job, wherever JetStream has it now. After an error, asking again is safe.
func (d *Delays) Remove(ctx context.Context, q config.Queue, r delayed.Removal) error {
	original, ok := names.ParseDelayed(names.DueToken + "." + r.Line + "." + r.Handle)
	if !ok {
		return nil // nothing can have this subject
	}
	stream, found := d.Names.DelayStream(q.Name), false
	remove := d.Wire.Delete
	if r.Overwrite {
		remove = d.Wire.Overwrite
	}
	// In the order in which it passes them, and without a wildcard: the server would search all messages for each job of a flood.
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
	case r.Removed || !found && !r.Entering: // whoever removed it has counted it
	case r.Why == journal.Expired:
		d.Counters.Expired.Add(q.Name, strconv.Itoa(levelOf(q, original)))
	case r.Why == journal.Cancelled || r.Why == journal.Replaced:
		d.Counters.Cancelled.Add(1)
	}
	return nil
}

// ReplacementOf returns what a message's header says of replacing others; nil if it says nothing. Anybody can have written that: the
// leader checks it against the message's own tenant and id.
func ReplacementOf(h nats.Header) *queue.Replacement { return ParseReplacement(h.Get(headers.Replace)) }

// ParseReplacement is [ReplacementOf] for the header's value.
func ParseReplacement(text string) *queue.Replacement {
	if text == "" {
		return nil
	}
	r := new(queue.Replacement)
	if json.Unmarshal([]byte(text), r) != nil || r.ID == "" {
		return nil // of a raw publisher
	}
	return r
}

// Show returns a delayed job as a lookup shows it.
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
