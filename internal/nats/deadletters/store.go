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
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// headerRecord is the header that holds a dead letter's failure record, as JSON.
const headerRecord = "Fairlead-Dead"

// headerExpectedLastSeq, with the value 0, makes JetStream store a dead letter only if its subject has no message yet.
const headerExpectedLastSeq = "Nats-Expected-Last-Subject-Sequence"

// record holds the details of a job's failure, and is stored as JSON with its dead letter. The job's queue, priority,
// tenant and sequence are in the dead letter's subject.
type record struct {
	Reason     string    `json:"reason"`
	Attempts   int       `json:"attempts"`
	Level      int       `json:"level"` // the priority level at which the job was served
	EnqueuedAt time.Time `json:"enqueued_at,omitzero"`
	FailedAt   time.Time `json:"failed_at,omitzero"` // by the leader's clock; absent if it is unknown
	Agent      string    `json:"agent,omitempty"`    // the agent that stored the dead letter
	Error      string    `json:"error,omitempty"`    // the last error
}

// maxErrorBytes limits how much of an error's text is kept.
const maxErrorBytes = 4096

// Store saves a job that has failed permanently as a dead letter, with its headers and payload. The [journal.Returned]
// argument describes the failure. If the queue is configured to keep no dead letters for that kind of failure, Store
// only counts the job as dropped. It does the same if a ring has no room for a job that it may drop. An urgent dead
// letter may exceed its tenant's share, and use a ring's reserve.
//
// Store calls done once. If done receives nil, the caller can remove the job from the queue.
func (l *Letters) Store(def config.Queue, m *queue.Message, given journal.Returned, urgent bool, done func(error)) {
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
	token, _ := names.EncodeKey(queue.AddressOf(&def, m.Line).Key) // cannot fail: buildLetter has encoded this key
	w := &letterWrite{Letters: l, def: &def, token: token, job: m, letter: letter, evicted: given.Final == journal.Evicted, urgent: urgent}
	w.start(func(err error) {
		lacksRoom := errors.Is(err, wire.ErrQueueFull)
		if def.FairShare.Storage && l.Died != nil && (err == nil || lacksRoom) {
			l.Died(def.Name)
		}
		switch {
		case lacksRoom && w.minAge() > 0 && w.mayDrop(given.Final, given.FailedAt()):
			l.Counters.DeadTrimmed.Add(def.Name, "")
			done(nil)
			return
		case err == nil:
			l.Counters.Dead.Add(def.Name, given.Final)
		case errors.Is(err, errStoredBefore):
			err = nil
		case errors.Is(err, errAtShare), lacksRoom && w.minAge() > 0: // nothing has failed
		case errors.Is(err, wire.ErrNobody):
			l.Counters.DeadFailed.Add(1)
			go func() { done(l.Wire.WhyNobody(l.Names.DeadStream(def.Name))) }() // this callback must not block
			return
		default:
			l.Counters.DeadFailed.Add(1)
		}
		if keep := def.DeadLetters.MaxPerKey; err == nil && keep > 0 {
			l.scheduleTrim(queueTenant{def.Name, token}, keep)
		}
		done(err)
	})
}

// errStoredBefore means that the job already has a dead letter.
var errStoredBefore = errors.New("the dead letter is already stored")

// storeOnce stores the dead letter of job m, unless the job already has one. It first tries a write that succeeds only
// if the dead letter's subject is unused. It falls back to storeIfAbsent if the subject is in use, or if the message is
// too large to carry the header with that condition.
func (l *Letters) storeOnce(name string, m *queue.Message, letter *nats.Msg, done func(error)) {
	checked := func() { done(l.storeIfAbsent(name, m, letter)) }
	if letter.Header.Get(headerRecord) == "" { // the letter has no room for the condition's header either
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

// storeIfAbsent stores the dead letter of job m after searching for an existing one. If it finds one, it returns
// errStoredBefore. It identifies the job by both its sequence and the time at which it was stored, because a server
// that has lost its last writes reuses sequences.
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

// messageIdentity combines a job's sequence and stored time into a unique string, for use in a Nats-Msg-Id.
func messageIdentity(seq uint64, stored time.Time) string {
	return strconv.FormatUint(seq, 36) + "@" + strconv.FormatInt(stored.UnixNano(), 36)
}

// buildLetter builds the message that stores job m as a dead letter. The message has the job's payload, its headers
// other than Nats-*, and a header with the failure record.
//
// Two more headers keep the dead letter from being stored twice. One makes the write succeed only if it is the first on
// its subject. The other is a message id. While the server remembers that id, a very late write stores nothing, even if
// the dead letter has been removed meanwhile.
//
// If the added headers do not fit, the failure record goes into the subject, and the other two headers are omitted.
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
	omitted := []string{headerRecord}
	if headers.IsSourced(stored.Header) { // the header names a job of the source, and the copy no longer shows that
		omitted = append(omitted, headers.Steps)
	}
	h := headers.Copy(stored.Header, omitted...)
	h[headers.MsgID] = []string{messageIdentity(m.Seq, m.Stored)}
	h[headerExpectedLastSeq] = []string{"0"}
	h["Nats-Expected-Stream"] = []string{l.Names.DeadStream(def.Name)}
	letter := &nats.Msg{Subject: l.Names.DeadPrefix(def.Name) + class + "." + token + "." + seq, Header: h, Data: stored.Data}
	r := record{Reason: given.Final, Attempts: given.Attempt, Level: a.Level, EnqueuedAt: m.Stored.UTC(), FailedAt: given.FailedAt().UTC(), Agent: l.Agent, Error: given.Why}
	if len(r.Error) > maxErrorBytes {
		r.Error = strings.ToValidUTF8(r.Error[:maxErrorBytes], "")
	}
	h[headerRecord] = []string{r.String()}
	if !l.Wire.Fits(letter) || wire.Size(letter)-len(letter.Data) > maxHeaderBytes {
		letter.Header = headers.Copy(stored.Header, omitted...)
		letter.Subject = l.Names.DeadPrefix(def.Name) + encodeRecordInClass(class, r) + "." + token + "." + seq
	}
	return letter, nil
}

func (r record) String() string {
	b, _ := json.Marshal(r) // cannot fail: numbers, strings and a time
	return string(b)
}

// IsRetry reports whether h belongs to a job that was created by retrying a dead letter.
func IsRetry(h nats.Header) bool { return strings.HasPrefix(h.Get(headers.MsgID), headers.RetryMark) }

func (d *Letter) retryID() string { return headers.RetryMark + messageIdentity(d.Seq, d.EnqueuedAt) }

// RetriedAs reports whether h belongs to the job that was created by retrying this dead letter.
func (d *Letter) RetriedAs(h nats.Header) bool { return h.Get(headers.MsgID) == d.retryID() }

// Unique reports whether the dead letter's job was published with the dedup mode "unfinished", which allows only one
// unfinished job per id. It is false for a job without an id, and for a job that replaces others.
func (d *Letter) Unique() bool {
	return d.ID != "" && headers.DedupOf(d.header) == api.DedupUnfinished && len(d.header[headers.Replace]) == 0
}

// Retry puts a dead letter back into its queue as a new job, and then deletes the dead letter. The new job has the
// original's tenant, payload and headers, but no expiry time and no plan. Its attempts and age start at zero. It gets
// the given priority level. If that is nil, it gets the queue's dead_letters.retry_priority, or else the original's
// priority, if there was one.
//
// The new job is stored before the dead letter is deleted. Its message id is made from the original's sequence and
// stored time. Those differ for each retry of a job that keeps failing, so a later retry is not mistaken for a
// duplicate.
//
// If the error wraps [wire.ErrOutcomeUnknown], both the new job and the dead letter might exist, and calling Retry
// again completes the operation. Check for that error first, because it can wrap [wire.ErrUnavailable] too. Otherwise,
// after [wire.ErrQueueFull], [wire.ErrTooLarge] or wire.ErrUnavailable, nothing was stored and the dead letter remains.
func (l *Letters) Retry(ctx context.Context, q config.Queue, d *Letter, level *int) (wire.PubAck, error) {
	class := d.class
	if level == nil {
		level = q.DeadLetters.RetryPriority
	}
	if level != nil {
		class = names.Class(*level)
	}
	// The job is no longer delayed. Its tenant may have another plan by now, which the queue knows.
	h := headers.Copy(d.header, headerRecord, headers.Expires, headers.Delayed, headers.Published, headers.Plan, headers.Replace, headers.Steps, headers.Revived)
	h[headers.MsgID] = []string{d.retryID()}
	if r := d.replaceHeader(); r != nil {
		h[headers.Replace] = r
	}
	if d.StepsOf != "" {
		h[headers.Steps] = []string{d.StepsOf}
	}
	m := &nats.Msg{Subject: l.Names.SubjectPrefix(q.Name) + class + "." + d.token, Header: h, Data: d.data}
	if !l.Wire.Fits(m) {
		delete(h, headers.MsgID) // a repeated retry may then store two copies, which is better than none
	}
	if !l.Wire.Fits(m) {
		delete(h, headers.Steps) // likewise, it is better to start again than not at all
	}
	ack, err := l.Enter(ctx, q, m)
	if err != nil {
		return ack, err
	}
	return ack, l.RetriedAsJob(ctx, d, ack.Sequence)
}

// RetriedAsJob completes the retry of the dead letter d, whose copy is stored in the queue with the given sequence. It
// passes the dead letter's steps on to that job, and then calls [Letters.Retried]. In that order, the steps always
// belong to a job or a dead letter, so they are not swept away. Errors wrap [wire.ErrOutcomeUnknown].
func (l *Letters) RetriedAsJob(ctx context.Context, d *Letter, seq uint64) error {
	if d.StepsOf != "" && l.PassSteps != nil {
		if err := l.PassSteps(ctx, d, seq); err != nil {
			return wire.Explain(wire.ErrOutcomeUnknown, "the job is back in its queue, but its dead letter is kept, because its steps could not be passed on (%v)", err)
		}
	}
	return l.Retried(ctx, d.Queue, d)
}

// Retried completes a retry by deleting the dead letter d. Call it after the job's copy is stored in the queue. Errors
// wrap [wire.ErrOutcomeUnknown].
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
