package deadletters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/counters"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// ErrNotFound says that a queue has no dead letter of this sequence: it was tried again, purged, grew too old, or never was there.
var ErrNotFound = errors.New("there is no such dead letter")

// Letters are the dead letters of an agent's queues. Its exported fields do not change. It is safe for several goroutines.
type Letters struct {
	Wire     *wire.Wire
	Names    names.Names
	Counters *counters.Counters
	Agent    string // this agent's id
	// Enter stores a message in a queue, and waits for the outcome.
	Enter func(ctx context.Context, q config.Queue, m *nats.Msg) (wire.PubAck, error)
	// Warn logs a problem that no caller hears of.
	Warn func(sentence string, details ...any)

	trimmer trimmer
}

// Letter is a message that was given up, as it is kept.
type Letter struct {
	api.DeadLetter
	Position uint64 // in the order in which messages died
	// Standing is what the queue's leader says of its id. Set it before Retry.
	queue.Standing

	class, token string // of the original's subject
	header       nats.Header
	data         []byte // as stored
}

// parse reads a dead letter, but for its payload. ok is false for what somebody else has put on a subject of dead letters.
func (l *Letters) parse(queue string, s *wire.Stored) (d *Letter, ok bool) {
	d = &Letter{Position: s.Seq, header: s.Header, data: s.Data}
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
	d.DeadLetter = api.DeadLetter{
		Queue: queue, Seq: seq, Priority: r.Level, Unprioritised: level < 0, Key: key, Reason: r.Reason, Attempts: r.Attempts, LastError: r.Error,
		EnqueuedAt: r.EnqueuedAt.UTC(), DiedAt: s.Time.UTC(), Agent: r.Agent, ID: f.ID, Kind: f.Kind, Weight: float64(f.Weight) / 1000,
		Lock: f.Lock, LockLimit: f.LockLimit,
		Size: int64(len(s.Data)), Content: api.Content{ContentType: f.ContentType, Headers: f.Headers},
	}
	if n, err := strconv.ParseInt(s.Header.Get("Nats-Msg-Size"), 10, 64); err == nil && len(s.Data) == 0 {
		d.Size = n // the server left the payload out
	}
	if f.Compressed && f.Size > 0 {
		d.Size = f.Size
	}
	return d, true
}

// Latest returns the dead letters that died last, the last one first, at most most of them, without their payloads. It looks no further
// back than four times as far: where many were taken out since, there can be fewer than there are. Errors wrap [wire.ErrUnavailable].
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

// Get returns one dead letter, with its payload: as published, or, when that is compressed and damaged, as stored, beside a header
// content-encoding. Errors wrap [ErrNotFound] or [wire.ErrUnavailable].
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

// findFirst returns the first dead letter from a place on, or nil.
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

// Last returns the position of a queue's last dead letter; 0 when there never was one. Errors wrap [wire.ErrUnavailable].
func (l *Letters) Last(ctx context.Context, queue string) (uint64, error) {
	info, err := l.info(ctx, queue)
	return info.State.LastSeq, err
}

// Count returns how many dead letters a queue has; 0 when their stream does not exist. Errors wrap [wire.ErrUnavailable].
func (l *Letters) Count(ctx context.Context, queue string) (uint64, error) {
	info, err := wire.Roughly(l.info(ctx, queue))
	return info.State.Messages, err
}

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

// Drop deletes one dead letter. Errors wrap [ErrNotFound], [wire.ErrUnavailable] or [wire.ErrOutcomeUnknown].
func (l *Letters) Drop(ctx context.Context, queue string, seq uint64) error {
	d, err := l.Get(ctx, queue, seq)
	if err != nil {
		return err
	}
	_, err = l.DropAt(ctx, queue, d.Position)
	return err
}

// DropAt deletes the dead letter at a position. removed is false if it was gone already. After an error, calling it again is safe.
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

// PurgeOf is Purge for one tenant. Its errors may also wrap [names.ErrInvalidKey].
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

// CountOf is Count for one tenant.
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

// tenantFilter returns the filter for one tenant's dead letters.
func (l *Letters) tenantFilter(queue, token string) string {
	return l.Names.DeadPrefix(queue) + "*." + token + ".*"
}
