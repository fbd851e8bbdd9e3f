package timetable

import (
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/heap"
)

// An instant is a time in nanoseconds since 1970. It takes a third of the memory of a time.Time.
type instant int64

const never instant = 0

// instantOf converts t to an instant. The zero time becomes the constant never. Other times are clamped to the range of
// an instant.
func instantOf(t time.Time) instant {
	if t.IsZero() {
		return never
	}
	return instant(max(t.Sub(time.Unix(0, 0)), 1))
}

func (i instant) time() time.Time {
	if i == never {
		return time.Time{}
	}
	return time.Unix(0, int64(i)).UTC()
}

func earlier(a, b instant) instant {
	if a == never || b != never && b < a {
		return b
	}
	return a
}

type state uint8

const (
	sleeping state = iota
	ready
	running
)

// entry is the leader's in-memory state for one schedule. It is kept small, because the leader has one for every
// schedule.
type entry struct {
	id       string
	due      instant // while sleeping, when it becomes ready; while running, the earliest Wake since Take
	unsaved  *Progress
	position int32  // its index in the alarms heap plus one; 0 if it has no alarm
	arrival  uint32 // breaks ties between alarms; it may wrap around
	state    state
	failures uint8 // the number of consecutive failed runs
	failing  bool
}

// idOf returns the map key for a schedule: its name and its tenant, separated by a newline. The tenant comes last,
// because only the tenant can contain a newline itself.
func idOf(ref Ref) string { return ref.Name + "\n" + ref.Key }

func (e *entry) ref() Ref {
	name, key, _ := strings.Cut(e.id, "\n")
	return Ref{Key: key, Name: name}
}

// alarms is a min-heap of entries, ordered by due time. An entry appears at most once, and moves when its time changes.
type alarms struct {
	list     []*entry
	arrivals uint32
}

var byDueTime = heap.Order[*entry]{
	Less:  func(a, b *entry) bool { return a.due < b.due || a.due == b.due && a.arrival < b.arrival },
	Moved: func(e *entry, i int) { e.position = int32(i + 1) },
}

// set inserts e into the heap, or moves it to match its new due time.
func (a *alarms) set(e *entry) {
	a.arrivals++
	e.arrival = a.arrivals
	if e.position == 0 {
		byDueTime.Push(&a.list, e)
	} else {
		byDueTime.Fix(a.list, int(e.position-1))
	}
}

func (a *alarms) next() instant {
	if len(a.list) == 0 {
		return never
	}
	return a.list[0].due
}

func (a *alarms) Len() int { return len(a.list) }
