package backlog

import (
	"container/list"

	"github.com/fairlead/fairlead/agent/internal/mapcursor"
)

// Window and DefaultLimit bound the read-ahead of one queue, in messages and in bytes.
const (
	Window       = 4096
	DefaultLimit = 8 << 20
)

// Item is a message that was read.
type Item struct {
	Seq     uint64
	Subject string
	Size    int // in memory, in bytes
	Value   any // the host's
}

// Host is the queue that a backlog serves.
type Host interface {
	// LineOf returns the line of a subject, and adds it with [Backlog.Add] if there is none.
	LineOf(subject string) *Line
	// Waits reports whether a sequence was neither handed out nor finished.
	Waits(seq uint64) bool
	// Changed is called when a line may have another count or first message, or none. It may pop from the line, and drop it.
	Changed(*Line)
}

// Backlog is the waiting messages of one queue. Make one with [New].
type Backlog struct {
	host       Host
	perSubject bool // a class has a line for each subject

	classes  []*Class // in the order in which they were first seen
	byClass  map[string]*Class
	subjects map[string]*Line

	known    uint64            // the newest message that is known to be stored
	listedTo uint64            // the end of the stream in the last listing
	listed   bool              // it is complete
	floor    uint64            // nothing below it waits
	begins   map[string]uint64 // see Open

	limit       int // in bytes
	buffered    int // messages in memory
	bytes       int // their size
	reserved    int // bytes that the reads under way are expected to bring
	averageSize int // the size of a message, as a moving average

	lru          list.List // lines with messages in memory, least recently used first
	refillQueue  list.List // lines to be read by themselves when there is room
	needed       []*Line   // lines to be read now
	subjectReads int       // under way
	pinned       pin
	more         bool // the last call of Reads ran out of steps
	wroteOff     bool // see TakeWriteOff
}

// New returns a backlog that knows of no messages until its first listing.
func New(host Host, perSubject bool, known uint64) *Backlog {
	return &Backlog{host: host, perSubject: perSubject, known: known, limit: DefaultLimit, byClass: map[string]*Class{}, subjects: map[string]*Line{}}
}

// Known returns the newest sequence that is known to be stored.
func (b *Backlog) Known() uint64 { return b.known }

// Classes returns all classes. Do not change the slice.
func (b *Backlog) Classes() []*Class { return b.classes }

// Class returns the class with a filter, or nil.
func (b *Backlog) Class(filter string) *Class { return b.byClass[filter] }

// Line returns the line of a name, or nil.
func (b *Backlog) Line(name string) *Line { return b.subjects[name] }

// Lines returns the number of lines.
func (b *Backlog) Lines() int { return len(b.subjects) }

// Names walks through the names of the lines.
func (b *Backlog) Names() *mapcursor.Cursor[string] { return mapcursor.Over(b.subjects) }

// Bytes returns the size of the messages in memory.
func (b *Backlog) Bytes() int { return b.bytes }

// Waiting returns the number of waiting messages.
func (b *Backlog) Waiting() (n int) {
	for _, c := range b.classes {
		n += c.waiting
	}
	return n
}

// Add adds an empty line to the class with a filter.
func (b *Backlog) Add(name, filter string, level int, owner any) *Line {
	c := b.byClass[filter]
	if c == nil {
		c = &Class{Filter: filter, Level: level, pos: 1, batch: firstReadSize}
		b.byClass[filter] = c
		b.classes = append(b.classes, c)
	}
	l := &Line{Name: name, Class: c, Owner: owner}
	b.subjects[name] = l
	c.subjects++
	return l
}

// Drop forgets a line that is [Line.Idle].
func (b *Backlog) Drop(l *Line) {
	if b.subjects[l.Name] != l {
		return
	}
	delete(b.subjects, l.Name)
	l.Class.subjects--
	l.Class.waiting -= l.waiting
	l.reindex()
	b.cancelRefill(l)
}

// Stored notes a new message of a line, behind [Backlog.Known].
func (b *Backlog) Stored(l *Line, seq uint64) {
	c := l.Class
	if c.last < c.pos {
		c.pos = max(c.pos, seq) // nothing else of the class is unread
		c.waste, c.wasteful = 0, false
	}
	if !l.Unread() {
		l.cursor = max(l.cursor, b.known)
	}
	b.known = seq
	l.last = max(l.last, seq)
	c.last = seq
	l.reindex()
	if !b.host.Waits(seq) { // a read was faster than the notice
		return
	}
	c.expected.add(seq)
	if l.waiting == 0 {
		l.checkpoint = checkpoint{cleared: seq, upTo: seq, remaining: 1}
	}
	l.waiting++
	c.waiting++
}

// Left notes that a message of a line stopped waiting, whether it was read or not. Call it once for each.
func (b *Backlog) Left(l *Line, seq uint64) {
	l.DropAside(seq)
	if seq > b.known { // not counted yet
		return
	}
	l.waiting--
	l.Class.waiting--
	l.Class.expected.remove(seq)
	if seq > l.checkpoint.upTo {
		return
	}
	l.checkpoint.remaining--
	if l.checkpoint.remaining == 0 {
		l.checkpoint = checkpoint{cleared: l.checkpoint.upTo + 1, upTo: b.known, remaining: l.waiting}
	}
}
