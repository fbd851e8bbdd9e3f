package backlog

import (
	"container/list"

	"github.com/fairlead/fairlead/internal/core/mapcursor"
)

// Window and DefaultLimit bound the read-ahead of one queue, in messages and in bytes.
const (
	Window       = 4096
	DefaultLimit = 8 << 20
)

// Item is a message that was read from the stream into memory.
type Item struct {
	Seq     uint64
	Subject string
	Size    int // the memory that it uses, in bytes
	Value   any // opaque data of the host
}

// Host is the interface through which a backlog calls the queue that owns it.
type Host interface {
	// LineOf returns the entry for a subject. If there is none, it creates the entry with [Backlog.Add].
	LineOf(subject string) *Subject
	// Waits reports whether the message seq has been neither delivered nor finished.
	Waits(seq uint64) bool
	// Changed is called when a subject's message count or first message may have changed. The host may pop messages
	// from the subject, and may drop it.
	Changed(*Subject)
}

// Backlog tracks the waiting messages of one queue. Create it with [New].
type Backlog struct {
	host       Host
	perSubject bool // each subject is tracked separately, not just each class

	classes  []*Class // in the order in which they were first seen
	byClass  map[string]*Class
	subjects map[string]*Subject

	known    uint64            // the newest sequence that is known to be stored
	listedTo uint64            // the stream's last sequence in the latest listing
	listed   bool              // the latest listing is complete
	floor    uint64            // no message waits below this sequence
	begins   map[string]uint64 // see BeginListing

	upperLevels int // see CommitUpperLevels

	limit       int // the read-ahead limit, in bytes
	buffered    int // the number of messages in memory
	bytes       int // the total size of the messages in memory
	reserved    int // the bytes that the reads in flight are expected to return
	averageSize int // the moving average of the message size

	lru          list.List  // subjects with messages in memory, least recently used first
	refillQueue  list.List  // subjects to read separately when the window has space
	needed       []*Subject // subjects to read now
	subjectReads int        // the number of subject reads in flight
	pinned       pin
	more         bool // the last call of Reads hit its work limit
	wroteOff     bool // see TakeWriteOff
}

// New returns an empty backlog. It learns of the stream's messages when [Backlog.BeginListing] is first called.
// perSubject says whether each subject is tracked separately. The last argument is the newest sequence that is known to
// be stored.
func New(host Host, perSubject bool, known uint64) *Backlog {
	return &Backlog{host: host, perSubject: perSubject, known: known, limit: DefaultLimit, byClass: map[string]*Class{}, subjects: map[string]*Subject{}}
}

// Known returns the newest sequence that is known to be stored.
func (b *Backlog) Known() uint64 { return b.known }

// Classes returns all classes. A class is a set of subjects at one priority level that are read together. The caller
// must not modify the slice.
func (b *Backlog) Classes() []*Class { return b.classes }

// Class returns the set of subjects that are read together with the given subject filter, or nil if there is none.
func (b *Backlog) Class(filter string) *Class { return b.byClass[filter] }

// Subject returns the tracked subject with the given name, or nil if there is none.
func (b *Backlog) Subject(name string) *Subject { return b.subjects[name] }

// SubjectCount returns the number of tracked subjects.
func (b *Backlog) SubjectCount() int { return len(b.subjects) }

// SubjectNames returns a cursor over the names of the tracked subjects.
func (b *Backlog) SubjectNames() *mapcursor.Cursor[string] { return mapcursor.Over(b.subjects) }

// Bytes returns the total size of the messages in memory.
func (b *Backlog) Bytes() int { return b.bytes }

// Waiting returns the number of waiting messages.
func (b *Backlog) Waiting() (n int) {
	for _, c := range b.classes {
		n += c.waiting
	}
	return n
}

// Add starts tracking a subject that has no messages yet. The subject joins the class (a set of subjects that are read
// together) that has the given filter. Add creates that class if necessary.
func (b *Backlog) Add(name, filter string, level int, owner any) *Subject {
	c := b.byClass[filter]
	if c == nil {
		c = &Class{Filter: filter, Level: level, pos: 1, batch: firstReadSize}
		b.byClass[filter] = c
		b.classes = append(b.classes, c)
	}
	l := &Subject{Name: name, Class: c, Owner: owner}
	b.subjects[name] = l
	c.subjects++
	return l
}

// Drop stops tracking a subject. Call it only if [Subject.Idle] is true.
func (b *Backlog) Drop(l *Subject) {
	if b.subjects[l.Name] != l {
		return
	}
	delete(b.subjects, l.Name)
	l.Class.subjects--
	l.Class.waiting -= l.waiting
	l.reindex()
	b.cancelRefill(l)
}

// MarkStored records that the stream has stored a new message on a subject. seq must be greater than [Backlog.Known].
func (b *Backlog) MarkStored(l *Subject, seq uint64) {
	c := l.Class
	before := b.known
	b.extendClass(c, seq)
	if b.listed && !l.Unread() {
		l.cursor = max(l.cursor, before)
	}
	l.extendTo(seq)
	l.reindex()
	if !b.host.Waits(seq) { // a read returned it before the notification arrived
		return
	}
	c.expected.add(seq)
	if l.waiting == 0 {
		l.checkpoint = checkpoint{cleared: seq, upTo: seq, remaining: 1}
	}
	l.waiting++
	c.waiting++
}

// extendClass records that the stream has stored the new message seq in a class.
func (b *Backlog) extendClass(c *Class, seq uint64) {
	switch {
	case !b.listed: // the class may have older messages that are not known yet
		b.advanceToFloor(c)
	case c.last < c.pos:
		c.pos = max(c.pos, seq) // the class has no other unread message
		c.waste, c.wasteful = 0, false
	}
	b.known, c.last = seq, seq
}

// MarkNotWaiting records that the message seq has stopped waiting, whether or not it was read, and updates the counts. Call it
// exactly once for each message.
func (b *Backlog) MarkNotWaiting(l *Subject, seq uint64) {
	l.DropAside(seq)
	if seq > b.known { // the message has not been counted yet
		return
	}
	l.waiting--
	l.Class.waiting--
	l.Class.expected.remove(seq)
	if l.sole && seq <= l.last { // there is nothing more to read, so the subject can be dropped
		l.last, l.sole = 0, false
		l.reindex()
	}
	if seq > l.checkpoint.upTo {
		return
	}
	l.checkpoint.remaining--
	if l.checkpoint.remaining == 0 {
		l.checkpoint = checkpoint{cleared: l.checkpoint.upTo + 1, upTo: b.known, remaining: l.waiting}
	}
}
