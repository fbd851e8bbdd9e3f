package journal

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"
)

// FeatureIsolation is the name of the journal feature for accounts, time limits, crash histories and revocations. An
// agent that ignores it loses no job. However, it forgets spent budgets, snoozed tenants, time limits, crashes, and the
// slots of cancelled jobs.
const FeatureIsolation = "isolation"

// Isolation says how strictly a job that is suspected of crashing workers is kept apart from other jobs.
type Isolation uint8

// The degrees of isolation, the weakest first.
const (
	Shared  Isolation = iota // any job may run beside it
	Suspect                  // only a few other suspects may run beside it
	Alone                    // no job may run beside it
)

// Instant is a time in nanoseconds since 1970. It takes a third of the memory of a time.Time. 0 stands for the zero
// time.
type Instant int64

// lastInstant is the latest supported time, in Unix seconds: the year 2200. A period can be added to it without
// overflow.
const lastInstant = 7_258_118_400

// InstantOf converts t to an Instant. Times before 1970 become 0, and times beyond the start of the year 2200 are
// capped there.
func InstantOf(t time.Time) Instant {
	switch seconds := t.Unix(); {
	case seconds < 0:
		return 0
	case seconds >= lastInstant:
		return lastInstant * Instant(time.Second)
	}
	return Instant(t.UnixNano())
}

// Time converts i to a time in UTC. 0 becomes the zero time.
func (i Instant) Time() time.Time {
	if i == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(i)).UTC()
}

// Add returns i+d, capped at the start of the year 2200. d may be negative.
func (i Instant) Add(d time.Duration) Instant {
	return i + min(Instant(d), lastInstant*Instant(time.Second)-i)
}

// Sub returns the time since an earlier instant.
func (i Instant) Sub(earlier Instant) time.Duration { return time.Duration(i - earlier) }

// Terms holds the start time, the time limit and the cost of one attempt at a job. They are set by the [Out] operation
// that hands the job out.
type Terms struct {
	Started   Instant       `json:"started,omitempty"`   // 0 if unknown
	Timeout   time.Duration `json:"timeout,omitempty"`   // 0 means no time limit
	Surcharge int64         `json:"surcharge,omitempty"` // the declared cost minus the default cost of 1
	// Left is true if the job's agent has stopped cleanly, and has left the job for the next one to adopt.
	Left bool `json:"left,omitempty"`
}

// Cost returns the declared cost.
func (t Terms) Cost() int64 { return t.Surcharge + 1 }

// Past is a job's attempt history: the counters and the degree of crash isolation that carry over from one attempt to
// the next. It is set by the [Back] operation that requeues the job.
type Past struct {
	Snoozes   uint32    `json:"snoozes,omitempty"`
	Losses    uint8     `json:"losses,omitempty"`    // deliveries lost in a crash of the worker or agent; stops at 255
	Crashes   uint8     `json:"crashes,omitempty"`   // the losses during which the job was running by itself
	Excused   uint8     `json:"excused,omitempty"`   // attempts that do not count towards max_attempts
	Unarrived uint8     `json:"unarrived,omitempty"` // deliveries that used no attempt, because their agent was killed before it wrote them
	Isolation Isolation `json:"isolation,omitempty"`
	Scope     Scope     `json:"scope,omitempty"` // the scope of the snooze that the job waits for
	// Pause and Payment describe the latest pause of the current attempt. They stay set during the run that follows it.
	Pause   Pause   `json:"pause,omitempty"`
	Payment Payment `json:"payment,omitempty"`
	Room    Room    `json:"room,omitempty"` // with the pause ForStorage
}

// Scope says whether a job's snooze also applies to its tenant or to the whole queue. With the zero value, it applies
// only to the job.
type Scope uint8

// The scopes of a snooze that applies to more than one job: the job's tenant, or the whole queue.
const (
	OfKey Scope = iota + 1
	OfQueue
)

// Account records how much of its rate limit and cost budget a tenant, or the whole queue, has used. It also records
// snoozes, crashes and erasures. The zero value has used nothing.
type Account struct {
	Full    Instant `json:"full,omitempty"`     // when the rate limit's token bucket is full again
	Spent   int64   `json:"spent,omitempty"`    // the used part of the cost budget, as of SpentAt; negative after a large refund
	SpentAt Instant `json:"spent_at,omitempty"` // see Spent
	// Budget, BudgetPer and BudgetBurst are the cost_rate and the cost_burst under which Spent was last counted.
	Budget      int64         `json:"budget,omitempty"`
	BudgetPer   time.Duration `json:"budget_per,omitempty"`
	BudgetBurst int64         `json:"budget_burst,omitempty"`
	Window      *CostWindow   `json:"window,omitempty"`  // nil unless the budget has a cost_burst
	Snoozed     Instant       `json:"snoozed,omitempty"` // no job starts before this time
	Crashed     Instant       `json:"crashed,omitempty"` // when the latest worker crash counted against the tenant
	Blame       int           `json:"blame,omitempty"`   // the crash score: rises with crashes, and falls as apps settle jobs
	// Erased is when the tenant was erased, and ErasedTo is the newest sequence that the erasure covered.
	Erased   Instant `json:"erased,omitempty"`
	ErasedTo uint64  `json:"erased_to,omitempty"`
	// Erasing is set while an erasure is in progress. Until this time, regular cleaning skips the tenant's finished
	// messages.
	Erasing Instant `json:"erasing,omitempty"`
	// Overwrite is true if the erased messages must be overwritten on the server's disk.
	Overwrite bool    `json:"overwrite,omitempty"`
	Expires   Instant `json:"expires,omitempty"` // from this time on, a tenant's account is equivalent to an empty one, and may be dropped
}

// CostWindow records the costs of the jobs that started in about the last period of a budget. Accounts are copied, so a
// CostWindow is replaced and never modified.
type CostWindow struct {
	Interval time.Duration `json:"interval"`           // the time that one element of Costs covers
	Newest   Instant       `json:"newest"`             // when the first element's interval began
	Costs    []int64       `json:"costs"`              // the newest first
	Refunded Instant       `json:"refunded,omitempty"` // when a cost was last refunded
}

// size returns an upper bound on the encoded size of w, which may be nil.
func (w *CostWindow) size() int {
	if w == nil {
		return 0
	}
	return fixedBytes + seqBytes*len(w.Costs)
}

// Starts counts the jobs that started in a short interval, for the queue's sliding-window rate limit.
type Starts struct {
	First Instant `json:"first"`
	Last  Instant `json:"last"`
	Count int     `json:"count"`
}

// KeptStarts is the maximum number of intervals in [Ledger.Starts].
const KeptStarts = 160

// Usage is the new state of one [Account], as a [Use] operation records it. It holds absolute values, not differences,
// so applying it twice is harmless.
type Usage struct {
	Account
	Queue  bool     `json:"queue,omitempty"`  // the account is the whole queue's, not that of the tenant in Op.Line
	Starts []Starts `json:"starts,omitempty"` // the newest intervals; only set with Queue
}

// Revoked describes a job that was cancelled while running. The job keeps its slot until its handler has stopped.
type Revoked struct {
	Line   string   `json:"line"`
	Holder Delivery `json:"holder"`
	Token  Delivery `json:"token"`
	Terms
}

// Ledger is the part of a [State] that enforces the limits that protect tenants from each other. It holds the [Account]
// of the queue and of each tenant, and the cancelled jobs that still occupy a slot. The zero value is empty.
type Ledger struct {
	Queue   Account            `json:"queue,omitzero"`
	Starts  []Starts           `json:"starts,omitempty"` // the oldest first
	Tenants map[string]Account `json:"tenants,omitempty"`
	Revoked map[uint64]Revoked `json:"revoked,omitempty"`
}

// IsZero reports whether l is empty, so that a snapshot can omit it.
func (l Ledger) IsZero() bool {
	return l.Queue == Account{} && len(l.Starts)+len(l.Tenants)+len(l.Revoked) == 0
}

// Use stores a new account state for the given tenant, or for the whole queue if u.Queue is set. For the queue, it also
// updates the log of recent job starts: the intervals in u.Starts replace the newest ones in l.Starts.
func (l *Ledger) Use(key string, u *Usage) {
	if !u.Queue {
		if l.Tenants == nil {
			l.Tenants = map[string]Account{}
		}
		l.Tenants[key] = u.Account
		return
	}
	l.Queue = u.Account
	if len(u.Starts) == 0 {
		return
	}
	keep := len(l.Starts)
	for keep > 0 && l.Starts[keep-1].First >= u.Starts[0].First {
		keep--
	}
	l.Starts = append(l.Starts[:keep], u.Starts...)
	if extra := len(l.Starts) - KeptStarts; extra > 0 {
		l.Starts = slices.Delete(l.Starts, 0, extra)
	}
}

// applyIsolation applies a Use, Revoke or Release operation. A Revoke is ignored unless the job is running.
func (s *State) applyIsolation(op *Op) {
	r, out := s.Out[op.Seq]
	switch {
	case op.Kind == Use:
		s.Ledger.Use(op.Line, op.Usage)
	case op.Kind == Release:
		delete(s.Ledger.Revoked, op.Seq)
		s.freeLock(op.Seq)
	case out:
		if s.Ledger.Revoked == nil {
			s.Ledger.Revoked = map[uint64]Revoked{}
		}
		s.Ledger.Revoked[op.Seq] = Revoked{Line: r.Line, Holder: r.Delivery, Token: r.Token(), Terms: r.Terms}
	}
}

// Upper bounds, in bytes, on the encoded size of Terms or Past, of an Account, and of a Starts.
const (
	termsBytes   = 165
	accountBytes = 430
	startsBytes  = 90
)

// isolationSize returns an upper bound on the encoded size of op's [FeatureIsolation] fields, in bytes. It is part of
// [Op.Size].
func (op *Op) isolationSize() int {
	switch {
	case op.Usage != nil:
		return accountBytes + 6*len(op.Line) + startsBytes*len(op.Usage.Starts) + op.Usage.Window.size()
	case op.Terms != Terms{} || op.Past != Past{}:
		return termsBytes
	}
	return 0
}

// appendIsolation appends the operation's [FeatureIsolation] fields to an unfinished JSON object in b. The [Use],
// [Revoke] and [Release] operations consist only of such fields, so for them it also writes the opening brace. It never
// writes the closing brace.
func appendIsolation(b []byte, op *Op) []byte {
	field := func(name string, n int64) {
		if n != 0 {
			b = strconv.AppendInt(append(b, name...), n, 10)
		}
	}
	switch op.Kind {
	case Out:
		field(`,"started":`, int64(op.Terms.Started))
		field(`,"timeout":`, int64(op.Terms.Timeout))
		field(`,"surcharge":`, op.Terms.Surcharge)
		if op.Terms.Left {
			b = append(b, `,"left":true`...)
		}
	case Back:
		field(`,"snoozes":`, int64(op.Past.Snoozes))
		field(`,"losses":`, int64(op.Past.Losses))
		field(`,"crashes":`, int64(op.Past.Crashes))
		field(`,"excused":`, int64(op.Past.Excused))
		field(`,"unarrived":`, int64(op.Past.Unarrived))
		field(`,"scope":`, int64(op.Past.Scope))
		field(`,"isolation":`, int64(op.Past.Isolation))
		field(`,"pause":`, int64(op.Past.Pause))
		field(`,"payment":`, int64(op.Past.Payment))
		field(`,"room":`, int64(op.Past.Room))
		if op.Progress != "" {
			b = appendString(append(b, `,"progress":`...), op.Progress)
		}
	case Use:
		usage, _ := json.Marshal(op.Usage) // cannot fail: numbers
		b = append(append(b, `{"use":`...), usage...)
		b = appendString(append(b, `,"key":`...), op.Line)
	case Revoke:
		b = strconv.AppendUint(append(b, `{"revoke":`...), op.Seq, 10)
	case Release:
		b = strconv.AppendUint(append(b, `{"release":`...), op.Seq, 10)
	}
	return b
}
