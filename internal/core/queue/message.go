package queue

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/sources"
)

// Message is a message that the queue has read from its stream.
type Message struct {
	Seq       uint64
	Stored    time.Time
	Line      string           // the subject, without the queue's prefix
	Weight    fairshare.Weight // the message's own weight; 0 if it has no valid one
	Plan      string           // the plan that it names for its tenant, or ""
	Expires   time.Time        // it is not handed out from this time on; zero means never
	ByQueue   bool             // Expires comes from the queue's TTL, and changes with that setting
	ID        string           // the id that its publisher set, or ""
	Kind      string
	Lock      string // the lock that it holds from its first start until it ends, or ""
	LockLimit int    // it first starts only while its lock has fewer holders than this; 0 means 1
	// StandIn is set if the message is not a job, but an expired placeholder that reserves this id for a delayed job.
	StandIn   string
	Delayed   string    // the handle that it had while it was delayed, or ""
	Published time.Time // when a delayed job was published; zero if unknown
	Retried   bool      // it is a copy of a dead letter that is being retried
	RerunOf   string    // the mark of a done job's copy, or ""
	// Revived is true for the copy of a delayed job that seems to have run or ended before. It becomes a dead letter.
	Revived bool
	Size    int           // the bytes that it takes in memory
	Cost    *int64        // the cost that its publisher declared; nil means 1
	Timeout time.Duration // the time limit of one attempt; 0 means the queue's limit
	// Delay is how long after Stored the job is due. Only plain NATS publishers set it: an agent stores a delayed job
	// in the queue only when it is due.
	Delay time.Duration
	// Replaces is set if the message replaces waiting jobs with the same id.
	Replaces *Replacement
	Source   sources.Origin // the zero value unless it was copied from a source stream
	Content  any            // opaque to the queue; the caller uses it to deliver the job
}

// Mark returns the message's sequence and stored time, which together identify it.
func (m *Message) Mark() journal.Mark { return journal.Mark{Seq: m.Seq, At: m.Stored} }

// expiry returns when the message expires, in the form that the journal stores (see [journal.Op.At]). That is normally
// the time of expiry. If the expiry comes from the queue's TTL, it is instead the time at which the message was stored,
// negated.
func (m *Message) expiry() journal.Instant {
	if m.ByQueue {
		return -journal.InstantOf(m.Stored)
	}
	return journal.InstantOf(m.Expires)
}

// dueAt returns the time at which the message's delay ends, or 0 if it has no delay. Only messages that were published
// directly to NATS, without an agent, carry such a delay.
func (m *Message) dueAt(c *clock) journal.Instant {
	if m.Delay == 0 {
		return 0
	}
	return c.instant(m.Stored).Add(m.Delay)
}

// DeclaredCost returns the message's cost, or the default of 1.
func (m *Message) DeclaredCost() int64 {
	if m.Cost == nil {
		return 1
	}
	return *m.Cost
}

// Address is the priority level and the tenant that a message's subject names.
type Address struct {
	Level int
	Key   string
	// Odd is true if no Fairlead publisher would write the subject, or if it names a level that the queue does not
	// have.
	Odd bool
}

// AddressOf parses a message's subject into a priority level and a tenant. Pass the subject without the queue's prefix.
//
// Any subject is accepted. The subject can give the level by its name, and an unknown level counts as the lowest. If
// the tenant's key is not encoded in the way that agents encode it, the text up to the next dot is used unchanged.
func AddressOf(def *config.Queue, subject string) Address {
	token, rest, _ := strings.Cut(subject, ".")
	level, ok := names.ClassLevel(token)
	if !ok {
		if level, ok = def.LevelByName(token); !ok {
			level = def.Levels // the queue has no such level
		}
	}
	if level < 0 {
		level = def.DefaultPriority
	}
	a := Address{Level: min(level, def.Levels-1), Odd: level >= def.Levels}
	rest, _, long := strings.Cut(rest, ".") // a source stream may be unable to drop further tokens
	a.Odd = a.Odd || long
	if a.Key, ok = names.DecodeKey(rest); !ok && rest != "" {
		a.Odd = true
		if _, err := names.EncodeKey(rest); err == nil {
			a.Key = rest
		}
	}
	return a
}

// classOf returns the filter that matches subject and all other subjects with the same level token, such as "p0.>" for
// "p0.acme". If the subject has only one token, or its first token names no level, classOf returns the subject itself.
func classOf(def *config.Queue, subject string) string {
	token, _, more := strings.Cut(subject, ".")
	if !more {
		return subject
	}
	if _, ok := names.ClassLevel(token); !ok {
		if _, ok := def.LevelByName(token); !ok {
			return subject
		}
	}
	return token + ".>"
}
