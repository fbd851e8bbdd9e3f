package deadletters

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// maxScanSize limits how many messages' headers one scan reads.
const maxScanSize = 20_000

// Describe converts a message from a queue's dead-letter stream into its API form, without the payload. ok is false if
// the message is not a dead letter.
func (l *Letters) Describe(queue string, s *wire.Stored) (_ api.DeadLetter, ok bool) {
	d, ok := l.parse(queue, s)
	if !ok {
		return api.DeadLetter{}, false
	}
	return d.DeadLetter, true
}

// Page returns up to limit dead letters that match the filter, without their payloads. It starts at the given sequence
// of the dead-letter stream. JetStream filters by tenant, and the agent checks the other conditions against the
// headers. Errors wrap [wire.ErrUnavailable] or [names.ErrInvalidKey].
func (l *Letters) Page(ctx context.Context, queue string, f Filter, from uint64, limit int) (page []*Letter, err error) {
	if limit <= 0 {
		return nil, nil
	}
	add := func(d *Letter) bool {
		page = append(page, d)
		return len(page) < limit
	}
	if f.Contains != "" {
		err = l.search(ctx, queue, f, from, add)
	} else {
		err = l.walk(ctx, queue, f.Key, from, limit, l.parse, func(d *Letter) bool { return !f.Matches(d) || add(d) })
	}
	return page, err
}

// Each calls visit for every dead letter that matches f, in order and without its payload. It holds none of them in
// memory, and skips dead letters that are stored after it has started. For speed, it may cut each error text after the
// first line. Errors wrap [wire.ErrUnavailable] or [names.ErrInvalidKey].
func (l *Letters) Each(ctx context.Context, queue string, f Filter, visit func(*Letter)) error {
	if f.Contains != "" {
		return l.search(ctx, queue, f, 1, func(d *Letter) bool {
			visit(d)
			return true
		})
	}
	last, err := l.Last(ctx, queue)
	if err != nil {
		return err
	}
	parse := l.parseFirstLine
	if f.Error != "" {
		parse = l.parse
	}
	return l.walk(ctx, queue, f.Key, 1, maxScanSize, parse, func(d *Letter) bool {
		if d.Position <= last && f.Matches(d) {
			visit(d)
		}
		return d.Position < last
	})
}

// parseFunc converts a stored message into a dead letter. ok is false if the message is not one.
type parseFunc func(queue string, s *wire.Stored) (d *Letter, ok bool)

// parseFirstLine is like parse, but cuts the dead letter's error text after the first line, which makes it faster. It
// modifies the header of s.
func (l *Letters) parseFirstLine(queue string, s *wire.Stored) (*Letter, bool) {
	if values := s.Header[headerRecord]; len(values) > 0 {
		values[0] = withFirstLine(values[0])
	}
	return l.parse(queue, s)
}

// walk calls the visit function for each dead letter, starting at the given stream sequence, until that function
// returns false. If key is not nil, walk visits only that tenant's dead letters.
//
// It reads the headers in batches. The first batch has scanSize messages, and the size then doubles up to maxScanSize.
func (l *Letters) walk(ctx context.Context, queue string, key *string, from uint64, scanSize int, parse parseFunc, visit func(*Letter) bool) error {
	look := wire.Look{Seq: max(from, 1), Filter: l.Names.DeadPrefix(queue) + ">"}
	if key != nil {
		token, err := names.EncodeKey(*key)
		if err != nil {
			return err
		}
		look.Filter = l.tenantFilter(queue, token)
	}
	more := true
	take := func(s *wire.Stored) {
		if !more {
			return
		}
		look.Seq = s.Seq + 1
		if d, ok := parse(queue, s); ok {
			d.data = nil
			more = visit(d)
		}
	}
	// Only the stream's leader can confirm the end of the stream. Reading from the leader is also the fallback if no
	// consumer can be created.
	for ; more; scanSize = min(2*scanSize, maxScanSize) {
		rest := jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: look.Seq, FilterSubject: look.Filter}
		if scanSize > 0 && l.Wire.Scan(ctx, l.Names.DeadStream(queue), rest, scanSize, take) != nil {
			scanSize = 0
		}
		if !more {
			break
		}
		next, err := l.Wire.Read(ctx, l.Names.DeadStream(queue), look)
		if errors.Is(err, wire.ErrStreamMissing) {
			return nil
		}
		if next == nil {
			return err
		}
		take(next)
	}
	return nil
}

// At returns the dead letter that has the given sequence in the dead-letter stream, or nil if it is gone. The result
// includes the stored payload, so it can be passed to [Letters.Retry]. Errors wrap [wire.ErrStreamMissing] or
// [wire.ErrUnavailable].
func (l *Letters) At(ctx context.Context, queue string, position uint64) (*Letter, error) {
	s, err := l.Wire.Read(ctx, l.Names.DeadStream(queue), wire.Look{Seq: position})
	if s == nil {
		return nil, err
	}
	d, _ := l.parse(queue, s)
	return d, nil
}

// Holder identifies the dead letter's job by its sequence and by its id, prefixed with the tenant. Use the result to
// ask the queue's leader for the status of that id, such as whether a newer job has replaced this one.
func (d *Letter) Holder() queue.Holder { return queue.Holder{Seq: d.Seq, ID: d.token + ":" + d.ID} }

// replaceHeader returns the Fairlead-Replace header for the job that retries this dead letter. The header lets a later
// job with the same id replace the retried job. The result is nil if the original job had no id or no such header.
//
// Jobs that replace each other are numbered (Turn). The header has the id's current number instead of the next one, so
// that a replacing job that is published at the same moment wins over the retry.
func (d *Letter) replaceHeader() []string {
	if d.ID == "" || d.header.Get(headers.Replace) == "" {
		return nil
	}
	r := queue.Replacement{ID: d.Holder().ID}
	r.Turn, r.Since = d.Turn, time.Now()
	text, _ := json.Marshal(r) // cannot fail: numbers, strings and times
	return []string{string(text)}
}
