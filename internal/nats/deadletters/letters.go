package deadletters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/counters"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/shares"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// ErrNotFound means that a queue has no dead letter with the given sequence. The dead letter was retried, purged or
// expired, or it never existed.
var ErrNotFound = errors.New("there is no such dead letter")

// Letters stores, reads, retries and deletes the dead letters of an agent's queues. Its exported fields must not change
// once it is in use. It is safe for concurrent use.
type Letters struct {
	Wire     *wire.Wire
	Names    names.Names
	Counters *counters.Counters
	Agent    string // this agent's id
	// Enter stores a message in a queue, and waits for the outcome.
	Enter func(ctx context.Context, q config.Queue, m *nats.Msg) (wire.PubAck, error)
	// PassSteps records that the job with the given sequence continues the steps of the dead letter d. It is called
	// only if d.StepsOf is set, before the dead letter is deleted.
	PassSteps func(ctx context.Context, d *Letter, seq uint64) error
	// Died is called when a failed job of a queue with fair_share.storage has become a dead letter, or waits for room. It must
	// not block, and may be nil.
	Died func(queue string)
	// Meter returns the meter of a queue's dead-letter stream. If it is nil, fair_share.storage does not apply.
	Meter func(queue string) *shares.Meter
	// Warn logs a problem that is not returned to any caller.
	Warn func(sentence string, details ...any)

	trimmer trimmer
	rings   sync.Map // queue name -> *ring
}

// Letter is a stored dead letter: a job that its queue has given up on, with the details of its failure.
type Letter struct {
	api.DeadLetter
	Position uint64 // its sequence in the dead-letter stream
	// FailedAt is when its job last failed. That is before DiedAt, which is when the dead letter was stored.
	FailedAt time.Time
	// Standing is the status of the job's id, as reported by the queue's leader. Set it before calling Retry.
	queue.Standing
	// StepsOf names the job whose steps a retry continues, or is "" for a retry without steps. It starts as the value
	// of the job's own header. Set it before calling Retry.
	StepsOf string

	subject      string
	class, token string // the priority and tenant tokens of the job's subject
	header       nats.Header
	data         []byte // as stored
}

// parse converts a message from the dead-letter stream into a Letter, without decoding the payload. ok is false if the
// message is not a valid dead letter, as when another client has published to these subjects.
func (l *Letters) parse(queue string, s *wire.Stored) (d *Letter, ok bool) {
	d = &Letter{Position: s.Seq, subject: s.Subject, header: s.Header, data: s.Data}
	parts := strings.Split(strings.TrimPrefix(s.Subject, l.Names.DeadPrefix(queue)), ".")
	if len(parts) != 3 {
		return nil, false
	}
	class, text := splitClassAndRecord(parts[0], s.Header.Get(headerRecord))
	d.class, d.token = class, parts[1]
	level, isClass := names.ClassLevel(d.class)
	key, isKey := names.DecodeKey(d.token)
	seq, err := strconv.ParseUint(parts[2], 10, 64)
	r, isRecord := parseRecord(text)
	if !isClass || !isKey || err != nil || !isRecord {
		return nil, false
	}
	f := headers.Read(s.Header)
	d.StepsOf, d.FailedAt = f.StepsOf, r.FailedAt
	if d.FailedAt.IsZero() {
		d.FailedAt = s.Time
	}
	d.DeadLetter = api.DeadLetter{
		Queue: queue, Seq: seq, Priority: r.Level, Unprioritised: level < 0, Key: key, Reason: r.Reason, Attempts: r.Attempts, LastError: r.Error,
		EnqueuedAt: r.EnqueuedAt.UTC(), DiedAt: s.Time.UTC(), Agent: r.Agent, ID: f.ID, Kind: f.Kind, Weight: float64(f.Weight) / 1000,
		Lock: f.Lock, LockLimit: f.LockLimit,
		Size: int64(len(s.Data)), ContentType: f.ContentType, Headers: f.Headers,
	}
	if n, err := strconv.ParseInt(s.Header.Get("Nats-Msg-Size"), 10, 64); err == nil && len(s.Data) == 0 {
		d.Size = n // the server left the payload out
	}
	if f.Compressed && f.Size > 0 {
		d.Size = f.Size
	}
	return d, true
}

// Latest returns up to limit of a queue's most recent dead letters, the newest first and without payloads. It searches
// only the last 4*limit sequences of the dead-letter stream. If many dead letters in that range were removed, the
// result can be short although older dead letters exist. Errors wrap [wire.ErrUnavailable].
func (l *Letters) Latest(ctx context.Context, queue string, limit int) ([]api.DeadLetter, error) {
	last, err := l.Last(ctx, queue)
	if err != nil || last == 0 {
		return nil, err
	}
	back := 4 * limit
	list, err := l.list(ctx, queue, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: last + 1 - min(last, uint64(back)),
	}, back)
	slices.Reverse(list)
	return list[:min(len(list), limit)], err
}

// list scans up to limit messages of a queue's dead-letter stream, and returns the dead letters without payloads. The
// consumer configuration says where the scan starts. A missing stream counts as empty.
func (l *Letters) list(ctx context.Context, queue string, from jetstream.ConsumerConfig, limit int) (list []api.DeadLetter, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err = l.Wire.Scan(ctx, l.Names.DeadStream(queue), from, limit, func(s *wire.Stored) {
		if d, ok := l.parse(queue, s); ok {
			list = append(list, d.DeadLetter)
		}
	})
	if errors.Is(err, wire.ErrStreamMissing) {
		err = nil
	}
	return list, err
}

// Get returns the dead letter of the job with the sequence seq, including its payload as published. If a compressed
// payload is damaged, Get returns the stored bytes with a content-encoding header. Errors wrap [ErrNotFound] or
// [wire.ErrUnavailable].
func (l *Letters) Get(ctx context.Context, queue string, seq uint64) (*Letter, error) {
	d, err := l.findFirst(ctx, queue, wire.Look{Seq: 1, Filter: l.Names.DeadPrefix(queue) + "*.*." + strconv.FormatUint(seq, 10)})
	if err == nil && d == nil {
		err = fmt.Errorf("%w (sequence %d in queue %s)", ErrNotFound, seq, queue)
	}
	if err != nil {
		return nil, err
	}
	d.Content = headers.Show(d.data, headers.Read(d.header), 0)
	d.Size = int64(len(d.Payload()))
	return d, nil
}

// findFirst returns the first valid dead letter that matches the given query, or nil if there is none. It skips
// messages that are not dead letters.
func (l *Letters) findFirst(ctx context.Context, queue string, at wire.Look) (*Letter, error) {
	for {
		s, err := l.Wire.Read(ctx, l.Names.DeadStream(queue), at)
		if errors.Is(err, wire.ErrStreamMissing) {
			return nil, nil
		}
		if err != nil || s == nil {
			return nil, err
		}
		if d, ok := l.parse(queue, s); ok {
			return d, nil
		}
		at.Seq = s.Seq + 1
	}
}

// Last returns the last sequence of a queue's dead-letter stream, which is the position of the most recently stored
// dead letter. It returns 0 if there never was one. Errors wrap [wire.ErrUnavailable].
func (l *Letters) Last(ctx context.Context, queue string) (uint64, error) {
	info, err := l.info(ctx, queue)
	return info.State.LastSeq, err
}

// Count returns how many dead letters a queue has; 0 when their stream does not exist. Errors wrap [wire.ErrUnavailable].
func (l *Letters) Count(ctx context.Context, queue string) (uint64, error) {
	info, err := wire.Roughly(l.info(ctx, queue))
	return info.State.Messages, err
}

// info returns the info of a queue's dead-letter stream. The result is never nil, and a missing stream counts as empty.
func (l *Letters) info(ctx context.Context, queue string) (*wire.StreamInfo, error) {
	info, err := l.Wire.Info(ctx, l.Names.DeadStream(queue), "", 0)
	if errors.Is(err, wire.ErrStreamMissing) {
		err = nil
	}
	if info == nil {
		info = new(wire.StreamInfo)
	}
	return info, err
}

// Drop deletes the dead letter of the job with the sequence seq. Errors wrap [ErrNotFound], [wire.ErrUnavailable] or
// [wire.ErrOutcomeUnknown].
func (l *Letters) Drop(ctx context.Context, queue string, seq uint64) error {
	d, err := l.Get(ctx, queue, seq)
	if err != nil {
		return err
	}
	_, err = l.DropAt(ctx, queue, d.Position)
	return err
}

// DropAt deletes the dead letter at a position, which is its sequence in the dead-letter stream. removed is false if it
// was already gone. It is safe to retry after an error.
func (l *Letters) DropAt(ctx context.Context, queue string, position uint64) (removed bool, err error) {
	removed, err = l.Wire.Delete(ctx, l.Names.DeadStream(queue), position)
	if removed {
		l.Counters.DeadPurged.Add(1)
	}
	return removed, err
}

// Purge deletes all dead letters of a queue and returns how many. Errors wrap [wire.ErrUnavailable].
func (l *Letters) Purge(ctx context.Context, queue string) (uint64, error) {
	return l.purge(ctx, queue, "")
}

// PurgeOf deletes all of one tenant's dead letters in a queue, and returns how many it deleted. Errors wrap
// [wire.ErrUnavailable] or [names.ErrInvalidKey].
func (l *Letters) PurgeOf(ctx context.Context, queue, key string) (uint64, error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return 0, err
	}
	return l.purge(ctx, queue, l.tenantFilter(queue, token))
}

func (l *Letters) purge(ctx context.Context, queue, filter string) (uint64, error) {
	n, err := l.Wire.Purge(ctx, l.Names.DeadStream(queue), 0, filter)
	if errors.Is(err, wire.ErrStreamMissing) {
		return 0, nil
	}
	l.Counters.DeadPurged.Add(n)
	return n, err
}

// CountOf returns how many dead letters the given tenant has in a queue.
func (l *Letters) CountOf(ctx context.Context, queue, key string) (uint64, error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return 0, err
	}
	n, err := l.Wire.CountSubjects(ctx, l.Names.DeadStream(queue), l.tenantFilter(queue, token))
	if errors.Is(err, wire.ErrStreamMissing) {
		return 0, nil
	}
	return n, err
}

// SeqsOf returns the sequences of the jobs of one tenant that have a dead letter. A missing stream is an error, because
// NATS gives the same answer for a stream that it could not load.
func (l *Letters) SeqsOf(ctx context.Context, queue, key string) (map[uint64]bool, error) {
	token, err := names.EncodeKey(key)
	if err != nil {
		return nil, err
	}
	info, err := l.Wire.SubjectsAnywhere(ctx, l.Names.DeadStream(queue), l.tenantFilter(queue, token))
	if err != nil {
		return nil, err
	}
	seqs := make(map[uint64]bool, len(info.State.Subjects))
	for subject := range info.State.Subjects {
		if seq, err := strconv.ParseUint(subject[strings.LastIndexByte(subject, '.')+1:], 10, 64); err == nil {
			seqs[seq] = true
		}
	}
	return seqs, nil
}

// tenantFilter returns the subject filter for one tenant's dead letters. token is the tenant's encoded key.
func (l *Letters) tenantFilter(queue, token string) string {
	return l.Names.DeadPrefix(queue) + "*." + token + ".*"
}
