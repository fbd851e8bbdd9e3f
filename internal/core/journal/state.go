package journal

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unique"
)

// Running describes a job that was handed out to an agent, and whose result has not been reported yet.
type Running struct {
	Line     string
	Delivery          // the agent that currently holds the job, and its request
	Origin   Delivery // see Op
	Attempt  int
	Fence    uint64
	Plain    bool // see Op
	Terms    Terms
	Past     Past
	Expires  Instant // see Op.At; 0 means never, or unknown
}

// Token returns the delivery by which the app identifies the job. That is always the original delivery, even after the
// job was transferred to another agent.
func (r Running) Token() Delivery {
	if r.Origin.Boot != "" {
		return r.Origin
	}
	return r.Delivery
}

// Returned describes a job that waits for another attempt, was postponed before its first one, or is about to become a
// dead letter.
type Returned struct {
	Line    string
	From    Delivery // the delivery that ended last
	Attempt int      // the attempts used so far
	Until   time.Time
	Why     string // the last error
	Final   string // why the job has failed permanently, or ""
	Plain   bool   // see Op
	Past    Past
	Expires Instant // see Op.At; 0 means never, or unknown
}

// FailedAt returns when a job with a Final reason has failed. It is zero if that is unknown, as for an evicted job. Leaders up
// to 1.3.0 have recorded no time, or one that is later by a backoff.
func (b *Returned) FailedAt() time.Time { return b.Until }

// Mark identifies a message by its sequence and its stored time. The sequence alone is not enough, because a server
// that has lost the end of a stream reuses sequences.
type Mark struct {
	Seq uint64    `json:"seq"`
	At  time.Time `json:"at"`
}

// Is reports whether two marks name the same message.
func (m Mark) Is(o Mark) bool { return m.Seq == o.Seq && m.At.Equal(o.At) }

// Named records which plan (set of limits) a tenant's messages have most recently named, together with the sequence of
// the message that named it.
type Named struct {
	Plan string  `json:"plan"`
	Seq  uint64  `json:"seq"`
	At   Instant `json:"at,omitempty"` // when that message was published; 0 if unknown
}

// Newest describes the latest job that was published under one id with the replace option. Such jobs are called
// versions of the id, and each new version replaces the one that is still waiting.
type Newest struct {

	// Kind, Lock and LockLimit are set for a delayed version, for the history.
	Kind      string `json:"kind,omitempty"`
	Lock      string `json:"lock,omitempty"`
	LockLimit int    `json:"lock_limit,omitempty"`

	Turn   uint64    `json:"turn"`             // the version number, which grows with each message of the id
	Seq    uint64    `json:"seq,omitempty"`    // 0 while the version is delayed
	Line   string    `json:"line,omitempty"`   // the subject; set with Seq
	Handle string    `json:"handle,omitempty"` // set if the version is or was delayed
	Since  time.Time `json:"since"`            // when the first of the versions that it replaces was published
	Kept   string    `json:"kept,omitempty"`   // the Name of the last version that had waited too long to be replaced
	// KeptBefore has the handles of earlier versions that were kept while they were delayed, separated by spaces. They may not have
	// entered the queue yet.
	KeptBefore string `json:"kept_before,omitempty"`
	// Freed is set when a job is withdrawn that JetStream does not know by this id: a delayed version, or a retried
	// dead letter. Finished messages up to this sequence no longer hold the id.
	Freed uint64 `json:"freed,omitempty"`
	// RetriedFrom is set if the version is the retry of a dead letter. Such a job is as old as its original, so it supersedes
	// only the messages below this sequence, and not all below Seq.
	RetriedFrom uint64 `json:"retried_from,omitempty"`
	// Published is when this version was published, and Sweep describes the jobs that it has yet to replace.
	Published Instant `json:"published,omitempty"`
	Sweep     *Sweep  `json:"sweep,omitempty"`
}

// Name returns an identifier for this version of a job that stays the same for the version's whole life. The identifier
// is the handle if the version was published with a delay, and otherwise its sequence.
func (n *Newest) Name() string { return cmp.Or(n.Handle, strconv.FormatUint(n.Seq, 10)) }

// maxRemembered limits the number of entries in State.Plans and in State.Newest. Publishers can invent any number of
// tenants and ids.
const maxRemembered = 1 << 17

// State is the state of a queue's messages that results from applying a journal's records. [NewState] returns the state
// of an empty journal. A State is not safe for concurrent use.
type State struct {
	Finished Set
	Out      map[uint64]Running
	Back     map[uint64]Returned
	Remains  Remains
	Begins   map[string]uint64 // by filter: all earlier matching messages are finished, in Out, or in Back
	Fence    uint64
	Seen     Mark               // the newest known message
	Plans    map[string]Named   // by tenant
	Newest   map[string]Newest  // by tenant and id
	Stale    map[uint64]bool    // unfinished jobs that are not retried, because a newer version exists
	Delayed  map[string]Delayed // by handle
	Locks    map[uint64]string  // the lock that each job holds, by its sequence
	Progress map[uint64]string  // what each job had reported at the latest pause of its current attempt
	// Charges holds the open charges of each job's steps. The lists are never modified.
	Charges map[uint64][]StepCharge
	// Cleaning is the last Clean operation. Its leader may have stopped before carrying it out.
	Cleaning Op
	Ledger   Ledger
	IDs      IDs
	Sources  Sources
	// Stream identifies the stream that the state describes, or is nil if that is unknown. Records carry it, but
	// snapshots do not.
	Stream *Stream
	// Sharing travels like Stream. The leader sets it directly.
	Sharing Sharing

	largeProgress int
	entryBytes    int // what Back, Locks and Progress take in a snapshot; see JobBytes
	chargeBytes   int // what Charges takes there
	finishers     finishers
	encoder       *Encoder // the encoder of the snapshot being written, or nil
}

// NewState returns the state of an empty journal.
func NewState() *State {
	return &State{
		Out: map[uint64]Running{}, Back: map[uint64]Returned{}, Begins: map[string]uint64{}, Plans: map[string]Named{},
		Newest: map[string]Newest{}, Stale: map[uint64]bool{}, Delayed: map[string]Delayed{}, Locks: map[uint64]string{},
		Progress: map[uint64]string{}, Charges: map[uint64][]StepCharge{},
	}
}

// Apply applies a journal operation to the state. It ignores an [Out], [Back] or [Done] operation for a job that is
// already finished. A finished job therefore cannot run again, unless a [Cut] operation makes the state forget it.
func (s *State) Apply(op *Op) {
	if s.encoder != nil {
		s.encoder.preserve(op)
	}
	switch op.Kind {
	case Out:
		if !s.Finished.Has(op.Seq) {
			b, _ := s.takeReturned(op.Seq)
			past, expires := b.Past, op.At
			if op.Origin.Boot != "" {
				past, expires = s.Out[op.Seq].Past, s.Out[op.Seq].Expires
			}
			s.Out[op.Seq] = Running{op.Line, op.Delivery, op.Origin, op.Attempt, op.Fence, op.Plain, op.Terms, past, expires}
			s.takeLock(op)
		}
	case Done:
		s.finish(op)
	case Back:
		if s.Finished.Has(op.Seq) {
			return
		}
		subject := op.Line
		r, out := s.Out[op.Seq]
		if out {
			subject = r.Line
			delete(s.Out, op.Seq)
		} else {
			r.Delivery, r.Expires = s.Back[op.Seq].From, s.Back[op.Seq].Expires // the job is postponed again without another delivery
		}
		s.setReturned(op.Seq, Returned{intern(subject), r.Token(), op.Attempt, op.Until, intern(op.Why), op.Final, r.Plain || op.Plain, op.Past, cmp.Or(op.At, r.Expires)})
		s.takeLock(op)
		s.freeLock(op.Seq)
		s.keepProgress(op)
	case Use, Revoke, Release:
		s.applyIsolation(op)
	case Charge:
		s.applyCharge(op)
	case Delay:
		s.applyDelay(op)
	case ReserveID:
		s.IDs.reserve(op)
	case Source, Scanned:
		s.Sources.apply(op)
	case Fence:
		s.Fence = max(s.Fence, op.Fence)
	case Clean:
		s.clean(op)
	case Cut:
		s.cut(op.Seq)
	case Plan:
		s.Plans[op.Line] = Named{op.Why, op.Seq, op.At}
		evictOlderHalf(s.Plans, func(p Named) uint64 { return p.Seq })
	case Replace:
		s.Newest[op.Line] = *op.Newest
		evictOlderHalf(s.Newest, func(n Newest) uint64 { return uint64(n.Since.UnixMicro()) })
	case Stale:
		if !s.Finished.Has(op.Seq) {
			s.Stale[op.Seq] = true
		} else {
			s.IDs.Superseded.add(op.Seq)
		}
	case Begin:
		maps.DeleteFunc(s.Begins, func(_ string, begin uint64) bool { return begin <= s.Finished.Floor() }) // the floor already implies these entries
		s.Begins[op.Line] = op.Seq
	}
}

// intern returns a canonical copy of the text, so that many requeued jobs can share one string. Copying also keeps the
// text from retaining the message headers that it might point into.
func intern(text string) string { return unique.Make(text).Value() }

// evictOlderHalf bounds the size of a map: if the map has more than maxRemembered entries, it deletes the older half.
// The callback returns an entry's position in time, so a lower result means an older entry.
func evictOlderHalf[T any](all map[string]T, age func(T) uint64) {
	if len(all) <= maxRemembered {
		return
	}
	ages := make([]uint64, 0, len(all))
	for _, one := range all { // sorted below
		ages = append(ages, age(one))
	}
	slices.Sort(ages)
	maps.DeleteFunc(all, func(_ string, one T) bool { return age(one) < ages[len(ages)/2] })
}

// finish applies a [Done] operation. It marks the job as finished, and adds its message to s.Remains to await deletion
// from the stream. It also updates the state of the job's id and of its lock.
func (s *State) finish(op *Op) {
	if s.Finished.Has(op.Seq) {
		return
	}
	subject, plain := op.Line, op.Plain
	if r, out := s.Out[op.Seq]; out {
		subject, plain = r.Line, r.Plain
		delete(s.Out, op.Seq)
		if op.Why == Acked || op.Why == Cancelled {
			s.finishers.add(finisher{r.Token(), op.Seq, op.Why == Cancelled})
		}
	} else if b, back := s.takeReturned(op.Seq); back {
		subject, plain = b.Line, plain || b.Plain
	}
	if !plain {
		s.noteID(op)
	}
	delete(s.Stale, op.Seq)
	s.setCharges(op.Seq, nil)
	s.setProgress(op.Seq, NoProgress)
	s.Finished.Add(op.Seq)
	s.Remains.add(op.Seq, subject, plain)
	s.freeLock(op.Seq)
}

// FinishedBy looks up a job that was recently acked or cancelled while running. It returns the delivery that was
// running, and the reason, which is [Acked] or [Cancelled]. The reason is "" if the job ended in another way, or is no
// longer remembered.
func (s *State) FinishedBy(seq uint64) (d Delivery, why string) {
	f, ok := s.finishers.find(seq)
	switch {
	case !ok:
		return d, ""
	case f.cancelled:
		return f.Delivery, Cancelled
	}
	return f.Delivery, Acked
}

// clean applies a Clean operation: it forgets the finished messages that op removes, and keeps op so that the next
// leader can repeat the removal.
func (s *State) clean(op *Op) {
	s.Cleaning = *op
	if op.Seq > 0 {
		s.Remains.remove(op.Seq, func(_ uint64, line string) bool { return Covers(op.Line, line) })
	}
	for _, seq := range op.Seqs {
		s.Remains.drop(seq)
	}
}

// Covers reports whether filter matches subject. A filter is an exact subject, a prefix followed by ">" such as "p0.>",
// or "", which matches all subjects.
func Covers(filter, subject string) bool {
	if prefix, wild := strings.CutSuffix(filter, ">"); wild {
		return strings.HasPrefix(subject, prefix)
	}
	return filter == "" || filter == subject
}

// cut forgets everything about the messages from seq on, because the stream has lost them. The stream reuses their
// sequences for new messages, so anything that the state kept would be applied to the wrong job.
func (s *State) cut(seq uint64) {
	s.Finished.Cut(seq)
	s.IDs.cut(seq)
	s.cutDelayed(seq)
	s.Sources.cut(seq)
	s.Seen.Seq = min(s.Seen.Seq, seq-1)
	s.Cleaning.Seq = min(s.Cleaning.Seq, seq)
	s.Cleaning.Seqs = slices.DeleteFunc(slices.Clone(s.Cleaning.Seqs), func(q uint64) bool { return q >= seq })
	s.Remains.remove(math.MaxUint64, func(q uint64, _ string) bool { return q >= seq })
	for filter, begin := range s.Begins {
		s.Begins[filter] = min(begin, seq)
	}
	for q := range s.Out {
		if q >= seq {
			delete(s.Out, q)
		}
	}
	for q := range s.Back {
		if q >= seq {
			delete(s.Back, q)
		}
	}
	s.finishers.cut(seq)
	for key, p := range s.Plans {
		s.Plans[key] = Named{p.Plan, min(p.Seq, seq-1), p.At}
	}
	for key, a := range s.Ledger.Tenants {
		a.ErasedTo = min(a.ErasedTo, seq-1)
		s.Ledger.Tenants[key] = a
	}
	maps.DeleteFunc(s.Newest, func(_ string, n Newest) bool { return max(n.Seq, n.Freed) >= seq })
	maps.DeleteFunc(s.Ledger.Revoked, func(q uint64, _ Revoked) bool { return q >= seq })
	maps.DeleteFunc(s.Locks, func(q uint64, _ string) bool { return q >= seq })
	maps.DeleteFunc(s.Charges, func(q uint64, _ []StepCharge) bool { return q >= seq })
	for q := range s.Progress {
		if q >= seq {
			s.setProgress(q, NoProgress)
		}
	}
	maps.DeleteFunc(s.Stale, func(q uint64, _ bool) bool { return q >= seq })
	s.measure()
}
