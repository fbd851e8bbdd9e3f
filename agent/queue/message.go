package queue

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/sources"
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
)

// Message is a message that the queue has read from its stream.
type Message struct {
	Seq       uint64
	Stored    time.Time
	Line      string           // its subject behind the queue's prefix
	Weight    fairshare.Weight // its own; 0: none, or none that can be used
	Plan      string           // that it names for its tenant; "": none
	Expires   time.Time        // not to be handed out from then on; the zero time is never
	ByQueue   bool             // Expires follows from the queue's TTL, and changes with it
	ID        string           // of its publisher's; "": none
	Kind      string
	Lock      string        // that it needs from its first start until it ends; "": none
	LockLimit int           // it first starts only while its lock has fewer holders; 0 means 1
	StandIn   string        // it is no job, and only holds this id for a delayed one; it has expired. "": it is a job
	Delayed   string        // the handle that it had while it was delayed; "": none
	Published time.Time     // of one that was delayed; zero: unknown
	Retried   bool          // it is the copy of a dead letter
	Size      int           // of what is kept in memory
	Cost      *int64        // declared by its publisher; nil: 1
	Timeout   time.Duration // of one attempt; 0: the queue's
	Delay     time.Duration // after Stored, from a plain NATS publisher; an agent stores a delayed message only when it is due
	// Replaces is set for a message that is to replace others of its id.
	Replaces *Replacement
	Source   sources.Origin // the zero value unless a source has brought it
	Content  any            // for whoever hands it out
}

// Mark identifies the message.
func (m *Message) Mark() journal.Mark { return journal.Mark{Seq: m.Seq, At: m.Stored} }

// expiry returns when the message expires, as the journal keeps that; see [journal.Op.At].
func (m *Message) expiry() journal.Instant {
	if m.ByQueue {
		return -journal.InstantOf(m.Stored)
	}
	return journal.InstantOf(m.Expires)
}

// dueAt returns when the delay of a plain NATS publisher's message ends; 0 if it has none.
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

// Address is where a message belongs.
type Address struct {
	Level int
	Key   string
	// Odd is true for a subject that no publisher of Fairlead's writes, or a level that the queue does not have.
	Odd bool
}

// AddressOf reads the subject of a message behind the queue's prefix. Whatever a publisher wrote there, the message has a level and
// a tenant: a level's name is its number, a level that the queue does not have is the lowest one, and a key that no agent would write
// like this is taken as it stands, up to a dot.
func AddressOf(def *config.Queue, subject string) Address {
	token, rest, _ := strings.Cut(subject, ".")
	level, ok := names.ClassLevel(token)
	if !ok {
		if level, ok = def.LevelByName(token); !ok {
			level = def.Levels // there is none like that
		}
	}
	if level < 0 {
		level = def.DefaultPriority
	}
	a := Address{Level: min(level, def.Levels-1), Odd: level >= def.Levels}
	rest, _, long := strings.Cut(rest, ".") // a source may not know how to drop what follows
	a.Odd = a.Odd || long
	if a.Key, ok = names.DecodeKey(rest); !ok && rest != "" {
		a.Odd = true
		if _, err := names.EncodeKey(rest); err == nil {
			a.Key = rest
		}
	}
	return a
}

// classOf returns the filter that covers a line and all others that name their level the same way.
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
