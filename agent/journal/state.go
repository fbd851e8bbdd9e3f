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

// Running is a message that was handed out and is not settled.
type Running struct {
	Line     string
	Delivery          // who speaks for it
	Origin   Delivery // see Op
	Attempt  int
	Fence    uint64
	Plain    bool // see Op
	Terms    Terms
	Past     Past
	Expires  Instant // see Op.At; 0: never, or unknown
}

// Token is the delivery that the message's token names.
func (r Running) Token() Delivery {
	if r.Origin.Boot != "" {
		return r.Origin
	}
	return r.Delivery
}

// Returned is a message that was handed out before and waits again, or is given up.
type Returned struct {
	Line    string
	From    Delivery // that ended last
	Attempt int      // how many it has had
	Until   time.Time
	Why     string // the last error
	Final   string // why it is given up; "" when it is not
	Plain   bool   // see Op
	Past    Past
	Expires Instant // see Op.At; 0: never, or unknown
}

// Mark names a message by its sequence and by when it was stored: a server that lost the end of a stream gives a sequence
// again.
type Mark struct {
	Seq uint64    `json:"seq"`
	At  time.Time `json:"at"`
}

// Is reports whether two marks name the same message.
func (m Mark) Is(o Mark) bool { return m.Seq == o.Seq && m.At.Equal(o.At) }

// Named is a tenant's plan, and the message that names it.
type Named struct {
	Plan string  `json:"plan"`
	Seq  uint64  `json:"seq"`
	At   Instant `json:"at,omitempty"` // when it was published; 0: unknown
}

// Newest is the newest message of an id whose publishers want it to replace the one that waits.
type Newest struct {
	// Kind, Lock and LockLimit are those of a delayed one, for the history.
	Kind      string `json:"kind,omitempty"`
	Lock      string `json:"lock,omitempty"`
	LockLimit int    `json:"lock_limit,omitempty"`

	Turn   uint64    `json:"turn"`             // grows with each message of the id
	Seq    uint64    `json:"seq,omitempty"`    // 0 while it is delayed
	Line   string    `json:"line,omitempty"`   // with Seq
	Handle string    `json:"handle,omitempty"` // of one that is delayed, or was
	Since  time.Time `json:"since"`            // when the first one was published that it stands for
	Kept   string    `json:"kept,omitempty"`   // the Name of the last one that was not replaced, because its time was over
	// KeptBefore has the handles of earlier versions that were kept while they were delayed, separated by spaces. They may not have
	// entered the queue yet. Older agents ignore it.
	KeptBefore string `json:"kept_before,omitempty"`
	// Freed is set when a job was withdrawn that JetStream does not know by the id: a delayed version, or a retried dead letter.
	// Finished messages up to this sequence no longer hold the id. Older agents ignore it.
	Freed uint64 `json:"freed,omitempty"`
	// Published is when the message itself was, and Sweep what it has yet to replace. Older agents ignore both.
	Published Instant `json:"published,omitempty"`
	Sweep     *Sweep  `json:"sweep,omitempty"`
}

// Name tells messages of an id apart, from their publishing to their end.
func (n *Newest) Name() string { return cmp.Or(n.Handle, strconv.FormatUint(n.Seq, 10)) }

// maxRemembered bounds of how many tenants the plan is remembered, and of how many ids the newest message: somebody may make them up.
const maxRemembered = 1 << 17

// State is the state of a queue's messages after all records of a journal. The zero value is that of an empty journal. It
// is not safe for several goroutines.
type State struct {
	Finished Set
	Out      map[uint64]Running
	Back     map[uint64]Returned
	Remains  Remains
	Begins   map[string]uint64 // by filter: all of its messages before that are finished, in Out, or in Back
	Fence    uint64
	Seen     Mark               // the newest message that is known
	Plans    map[string]Named   // by tenant
	Newest   map[string]Newest  // by tenant and id
	Stale    map[uint64]bool    // unfinished messages that are not to be handed out again: a newer one of their id is there
	Delayed  map[string]Delayed // by handle
	Locks    map[uint64]string  // the lock that each job holds, by its sequence
	// Cleaning is the last removal that was decided. It may not have been carried out when its leader stopped.
	Cleaning Op
	Ledger   Ledger
	IDs      IDs
	Sources  Sources
	// Stream is the stream that all of this is about; nil when that is not known. Records carry it, snapshots do not.
	Stream *Stream

	finishers finishers
	encoder   *Encoder // of the snapshot being written
}

// NewState returns the state of an empty journal.
func NewState() *State {
	return &State{
		Out: map[uint64]Running{}, Back: map[uint64]Returned{}, Begins: map[string]uint64{}, Plans: map[string]Named{},
		Newest: map[string]Newest{}, Stale: map[uint64]bool{}, Delayed: map[string]Delayed{}, Locks: map[uint64]string{},
	}
}

// Apply carries out one operation.
func (s *State) Apply(op *Op) {
	if s.encoder != nil {
		s.encoder.preserve(op)
	}
	switch op.Kind {
	case Out:
		if !s.Finished.Has(op.Seq) {
			past, expires := s.Back[op.Seq].Past, op.At
			if op.Origin.Boot != "" {
				past, expires = s.Out[op.Seq].Past, s.Out[op.Seq].Expires
			}
			s.Out[op.Seq] = Running{op.Line, op.Delivery, op.Origin, op.Attempt, op.Fence, op.Plain, op.Terms, past, expires}
			delete(s.Back, op.Seq)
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
			r.Delivery, r.Expires = s.Back[op.Seq].From, s.Back[op.Seq].Expires // it is put off again without another delivery
		}
		s.Back[op.Seq] = Returned{intern(subject), r.Token(), op.Attempt, op.Until, intern(op.Why), op.Final, r.Plain || op.Plain, op.Past, cmp.Or(op.At, r.Expires)}
		s.takeLock(op)
	case Use, Revoke, Release:
		s.applyIsolation(op)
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
		maps.DeleteFunc(s.Begins, func(_ string, begin uint64) bool { return begin <= s.Finished.Floor() }) // they say nothing any more
		s.Begins[op.Line] = op.Seq
	}
}

// intern returns one copy of a text for the many returned messages that have it. The original may be a slice of all their headers.
func intern(text string) string { return unique.Make(text).Value() }

// evictOlderHalf drops the older half of a map that has more entries than are remembered.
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
	} else if b, back := s.Back[op.Seq]; back {
		subject, plain = b.Line, plain || b.Plain
		delete(s.Back, op.Seq)
	}
	if !plain {
		s.noteID(op)
	}
	delete(s.Stale, op.Seq)
	s.Finished.Add(op.Seq)
	s.Remains.add(op.Seq, subject, plain)
	s.freeLock(op.Seq)
}

// FinishedBy returns the delivery with which a message ended not long ago, and how: Acked or Cancelled; "" when it is not known.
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

func (s *State) clean(op *Op) {
	s.Cleaning = *op
	if op.Seq > 0 {
		s.Remains.remove(op.Seq, func(_ uint64, line string) bool { return Covers(op.Line, line) })
	}
	for _, seq := range op.Seqs {
		s.Remains.drop(seq)
	}
}

// Covers reports whether a filter of lines, such as "p0.>", covers a line. "" covers all.
func Covers(filter, subject string) bool {
	if prefix, wild := strings.CutSuffix(filter, ">"); wild {
		return strings.HasPrefix(subject, prefix)
	}
	return filter == "" || filter == subject
}

// cut forgets everything from seq on: the stream lost it, and has other messages there now.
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
	maps.DeleteFunc(s.Stale, func(q uint64, _ bool) bool { return q >= seq })
}
