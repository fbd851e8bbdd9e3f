package deadletters

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/queue"
)

// maxScanSize bounds how many headers one scan of a page reads.
const maxScanSize = 20_000

// Describe reads a stored dead letter, without its payload. ok is false for any other message.
func (l *Letters) Describe(queue string, s *wire.Stored) (_ api.DeadLetter, ok bool) {
	d, ok := l.parse(queue, s)
	if !ok {
		return api.DeadLetter{}, false
	}
	return d.DeadLetter, true
}

// Page returns the first most dead letters that a filter selects from a position on, without their payloads. JetStream filters
// by tenant, and the rest is decided from headers. Errors wrap [wire.ErrUnavailable] or [names.ErrInvalidKey].
func (l *Letters) Page(ctx context.Context, queue string, f Filter, from uint64, limit int) (page []*Letter, err error) {
	if limit <= 0 {
		return nil, nil
	}
	err = l.walk(ctx, queue, f.Key, from, limit, l.parse, func(d *Letter) bool {
		if f.Matches(&d.DeadLetter) {
			page = append(page, d)
		}
		return len(page) < limit
	})
	return page, err
}

// Each calls visit with every dead letter that a filter selects, in order and without its payload. It keeps none of them, and leaves out
// those that die meanwhile. A dead letter's error may end after its first line. The errors of Each are those of Page.
func (l *Letters) Each(ctx context.Context, queue string, f Filter, visit func(*Letter)) error {
	last, err := l.Last(ctx, queue)
	if err != nil {
		return err
	}
	parse := l.parseFirstLine
	if f.Error != "" {
		parse = l.parse
	}
	return l.walk(ctx, queue, f.Key, 1, maxScanSize, parse, func(d *Letter) bool {
		if d.Position <= last && f.Matches(&d.DeadLetter) {
			visit(d)
		}
		return d.Position < last
	})
}

// parseFunc makes a dead letter of a stored message.
type parseFunc func(queue string, s *wire.Stored) (d *Letter, ok bool)

// parseFirstLine is read for a caller that needs only the first line of the error. It changes the message's header.
func (l *Letters) parseFirstLine(queue string, s *wire.Stored) (*Letter, bool) {
	if values := s.Header[headerRecord]; len(values) > 0 {
		values[0] = withFirstLine(values[0])
	}
	return l.parse(queue, s)
}

// walk calls visit with the dead letters of one tenant or of all, from a position on, until visit returns false. The first scan reads
// scan headers, and each further one twice as many.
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
	// Only the stream's leader can say that there are no more. Its reads also serve when the server gives no consumer.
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

// At returns the dead letter at a position, ready for Retry; nil if it is gone. Errors wrap [wire.ErrUnavailable].
func (l *Letters) At(ctx context.Context, queue string, position uint64) (*Letter, error) {
	s, err := l.Wire.Read(ctx, l.Names.DeadStream(queue), wire.Look{Seq: position})
	if s == nil {
		return nil, err
	}
	d, _ := l.parse(queue, s)
	return d, nil
}

// Holder names the dead letter's message for a question about its id.
func (d *Letter) Holder() queue.Holder { return queue.Holder{Seq: d.Seq, ID: d.token + ":" + d.ID} }

// replaceHeader returns the header that lets a later version replace the retried copy; nil if the original was no version. It names
// the current turn instead of the next, so that a version published at the same moment wins.
func (d *Letter) replaceHeader() []string {
	if d.ID == "" || d.header.Get(headers.Replace) == "" {
		return nil
	}
	r := queue.Replacement{ID: d.Holder().ID}
	r.Turn, r.Since = d.Turn, time.Now()
	text, _ := json.Marshal(r) // cannot fail: numbers, strings and times
	return []string{string(text)}
}
