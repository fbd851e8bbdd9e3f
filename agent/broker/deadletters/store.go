package deadletters

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/config"
)

// headerRecord is the header of a dead letter that says why the message died, as JSON.
const headerRecord = "Fairlead-Dead"

// headerExpectedLastSeq, with the value 0, makes JetStream store a dead letter only as the first on its subject.
const headerExpectedLastSeq = "Nats-Expected-Last-Subject-Sequence"

// record is why, how and when a message was given up. Its place (queue, level, key, sequence) is in the subject.
type record struct {
	Reason     string    `json:"reason"`
	Attempts   int       `json:"attempts"`
	Level      int       `json:"level"` // it was served at
	EnqueuedAt time.Time `json:"enqueued_at,omitzero"`
	Agent      string    `json:"agent,omitempty"` // that moved it
	Error      string    `json:"error,omitempty"` // the last one
}

// maxErrorBytes bounds how much of an error's text is kept, in bytes.
const maxErrorBytes = 4096

// Store stores the dead letter of a message, with the content as it was stored, unless the queue keeps none for this reason. It calls
// done once. With nil, the caller can remove the message.
func (l *Letters) Store(def config.Queue, m *queue.Message, given journal.Returned, done func(error)) {
	if !def.DeadLetters.Enabled || given.Final == journal.Evicted && !def.DeadLetters.Evicted {
		l.Counters.Dropped.Add(def.Name, given.Final)
		done(nil)
		return
	}
	letter, err := l.buildLetter(def, m, given)
	if err != nil {
		l.Counters.DeadFailed.Add(1)
		done(err)
		return
	}
	l.storeOnce(def.Name, m, letter, func(err error) {
		switch {
		case err == nil:
			l.Counters.Dead.Add(def.Name, given.Final)
		case errors.Is(err, errStoredBefore):
			err = nil
		case errors.Is(err, wire.ErrNobody):
			l.Counters.DeadFailed.Add(1)
			go func() { done(l.Wire.WhyNobody(l.Names.DeadStream(def.Name))) }() // this callback must not block
			return
		default:
			l.Counters.DeadFailed.Add(1)
		}
		if keep := def.DeadLetters.MaxPerKey; err == nil && keep > 0 {
			token, _ := names.EncodeKey(queue.AddressOf(&def, m.Line).Key) // cannot fail: the letter has it
			l.scheduleTrim(queueTenant{def.Name, token}, keep)
		}
		done(err)
	})
}

// errStoredBefore reports that a message has its dead letter already.
var errStoredBefore = errors.New("the dead letter is already stored")

// storeOnce stores the dead letter of a message, unless it has one.
func (l *Letters) storeOnce(name string, m *queue.Message, letter *nats.Msg, done func(error)) {
	checked := func() { done(l.storeIfAbsent(name, m, letter)) }
	if letter.Header.Get(headerRecord) == "" { // it has no room for a condition either
		go checked()
		return
	}
	l.Wire.Store(letter, 0, func(_ wire.PubAck, err error) {
		if errors.Is(err, wire.ErrConflict) {
			go checked()
			return
		}
		done(err)
	})
}

// storeIfAbsent reads the dead letters that have a message's sequence, and stores its own if that is not among them. A server that loses
// its last writes gives sequences twice, so only sequence and stored time together identify a message.
func (l *Letters) storeIfAbsent(name string, m *queue.Message, letter *nats.Msg) error {
	ctx := context.Background()
	look := wire.Look{Seq: 1, Filter: l.Names.DeadPrefix(name) + "*.*." + strconv.FormatUint(m.Seq, 10)}
	for {
		other, err := l.findFirst(ctx, name, look)
		if err != nil {
			return err
		}
		if other == nil {
			break
		}
		if other.EnqueuedAt.Equal(m.Stored) {
			return errStoredBefore
		}
		look.Seq = other.Position + 1
	}
	letter.Header.Del(headerExpectedLastSeq)
	_, err := wire.Await(ctx, func(done func(wire.PubAck, error)) { l.Wire.Write(letter, done) })
	return err
}

// messageIdentity names a message in ids for duplicate suppression.
func messageIdentity(seq uint64, stored time.Time) string {
	return strconv.FormatUint(seq, 36) + "@" + strconv.FormatInt(stored.UnixNano(), 36)
}

// buildLetter returns the dead letter of a message: its headers and payload, with the record beside them and without the server's control
// headers. It has to be the first on its subject. Its id only serves for the time in which the server
// remembers it: then a write that comes very late stores nothing even if the dead letter was taken out again meanwhile.
func (l *Letters) buildLetter(def config.Queue, m *queue.Message, given journal.Returned) (*nats.Msg, error) {
	stored := m.Content.(*nats.Msg)
	a := queue.AddressOf(&def, m.Line)
	class, _, _ := strings.Cut(m.Line, ".")
	if _, ok := names.ClassLevel(class); !ok {
		class = names.Class(a.Level)
	}
	token, err := names.EncodeKey(a.Key)
	if err != nil {
		return nil, err
	}
	seq := strconv.FormatUint(m.Seq, 10)
	h := headers.Copy(stored.Header, headerRecord)
	h[headers.MsgID] = []string{messageIdentity(m.Seq, m.Stored)}
	h[headerExpectedLastSeq] = []string{"0"}
	h["Nats-Expected-Stream"] = []string{l.Names.DeadStream(def.Name)}
	letter := &nats.Msg{Subject: l.Names.DeadPrefix(def.Name) + class + "." + token + "." + seq, Header: h, Data: stored.Data}
	r := record{Reason: given.Final, Attempts: given.Attempt, Level: a.Level, EnqueuedAt: m.Stored.UTC(), Agent: l.Agent, Error: given.Why}
	if len(r.Error) > maxErrorBytes {
		r.Error = strings.ToValidUTF8(r.Error[:maxErrorBytes], "")
	}
	h[headerRecord] = []string{r.String()}
	if !l.Wire.Fits(letter) || wire.Size(letter)-len(letter.Data) > maxHeaderBytes {
		letter.Header = headers.Copy(stored.Header, headerRecord)
		letter.Subject = l.Names.DeadPrefix(def.Name) + encodeRecordInClass(class, r) + "." + token + "." + seq
	}
	return letter, nil
}

func (r record) String() string {
	b, _ := json.Marshal(r) // cannot fail: numbers, strings and a time
	return string(b)
}

// IsRetry reports whether headers are those of a dead letter's retried copy.
func IsRetry(h nats.Header) bool { return strings.HasPrefix(h.Get(headers.MsgID), headers.RetryMark) }

func (d *Letter) retryID() string { return headers.RetryMark + messageIdentity(d.Seq, d.EnqueuedAt) }

// RetriedAs reports whether headers are those of this dead letter's retried copy.
func (d *Letter) RetriedAs(h nats.Header) bool { return h.Get(headers.MsgID) == d.retryID() }

// Unique reports whether the dead letter's id may have only one unfinished job.
func (d *Letter) Unique() bool {
	return d.ID != "" && headers.DedupOf(d.header) == api.DedupUnfinished && len(d.header[headers.Replace]) == 0
}

// Retry puts a dead letter back into its queue as a new message, at a level, or, without one, at the queue's dead_letters.retry_priority,
// or else where it was: also among the messages without a priority. Key, payload and headers are the original's; its attempts begin anew,
// and so does its time: an expiry does not go along.
//
// The copy is stored first, under an id made from the original's sequence and time, and only then the dead letter is taken out.
// So a message that dies again and is tried again is not taken for a duplicate.
//
// Errors wrap [wire.ErrQueueFull], [wire.ErrTooLarge] or [wire.ErrUnavailable]: nothing was stored, the dead letter is where it was; or
// [wire.ErrOutcomeUnknown]: the copy may be there, and so may the dead letter; trying again finishes it.
func (l *Letters) Retry(ctx context.Context, q config.Queue, d *Letter, level *int) (wire.PubAck, error) {
	class := d.class
	if level == nil {
		level = q.DeadLetters.RetryPriority
	}
	if level != nil {
		class = names.Class(*level)
	}
	// It is none of the delayed any more, and its tenant may have another plan by now, which the queue knows.
	h := headers.Copy(d.header, headerRecord, headers.Expires, headers.Delayed, headers.Published, headers.Plan, headers.Replace)
	h[headers.MsgID] = []string{d.retryID()}
	if r := d.replaceHeader(); r != nil {
		h[headers.Replace] = r
	}
	m := &nats.Msg{Subject: l.Names.SubjectPrefix(q.Name) + class + "." + d.token, Header: h, Data: d.data}
	if !l.Wire.Fits(m) {
		delete(h, headers.MsgID) // a repeated retry may then store two copies, which is better than none
	}
	ack, err := l.Enter(ctx, q, m)
	if err != nil {
		return ack, err
	}
	return ack, l.Retried(ctx, q.Name, d)
}

// Retried takes out a dead letter whose copy is stored. Errors wrap [wire.ErrOutcomeUnknown].
func (l *Letters) Retried(ctx context.Context, queue string, d *Letter) error {
	removed, err := l.Wire.Delete(ctx, l.Names.DeadStream(queue), d.Position)
	if err != nil {
		return fmt.Errorf("%w: %w", wire.ErrOutcomeUnknown, err)
	}
	if removed {
		l.Counters.DeadRetried.Add(1)
	}
	return nil
}
