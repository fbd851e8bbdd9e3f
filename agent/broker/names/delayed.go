package names

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// ScheduledToken and DueToken begin what follows a queue's prefix in the subjects of its delayed messages: of those that
	// wait for their time, and of those whose time has come.
	ScheduledToken = "at"
	DueToken       = "due"
)

// handlePattern matches the names of delayed messages: the time in base 36, and a number.
var handlePattern = regexp.MustCompile(`^[0-9a-z]{11}-[0-9a-f]{12}$`)

// handleSerial numbers the handles of this process. It begins at random in the lower half of its 48 bits, so that processes differ.
var handleSerial = sync.OnceValue(func() *atomic.Uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	serial := new(atomic.Uint64)
	serial.Store(binary.BigEndian.Uint64(b[:]) >> (64 - 47))
	return serial
})

// NewHandle names a delayed message: its time in microseconds, rounded up, so that a list needs nothing but names, and a number. The
// handles that one process makes for the same time sort in the order in which it made them.
func NewHandle(at time.Time) string {
	digits := strconv.FormatInt(at.Add(time.Microsecond-1).UnixMicro(), 36)
	return fmt.Sprintf("%011s-%012x", digits, handleSerial().Add(1))
}

// ParseHandle returns the time of a handle. ok is false for everything that NewHandle does not make: no other text reaches
// a subject.
func ParseHandle(s string) (at time.Time, ok bool) {
	if !handlePattern.MatchString(s) {
		return time.Time{}, false
	}
	micros, err := strconv.ParseInt(s[:11], 36, 64)
	if err != nil {
		return time.Time{}, false
	}
	return time.UnixMicro(micros).UTC(), true
}

// Delayed is the parsed subject of a delayed message.
type Delayed struct {
	Due    bool   // its time has come: it is about to be moved
	Class  string // level token
	Token  string // key token
	Handle string
	At     time.Time
}

// Subject is the subject of d, behind the queue's prefix.
func (d Delayed) Subject() string {
	state := ScheduledToken
	if d.Due {
		state = DueToken
	}
	return state + "." + d.Class + "." + d.Token + "." + d.Handle
}

// ParseDelayed reads a subject, given without the queue's prefix. ok is false for subjects that no agent makes.
func ParseDelayed(rest string) (d Delayed, ok bool) {
	tokens := strings.Split(rest, ".")
	if len(tokens) != 4 || tokens[0] != ScheduledToken && tokens[0] != DueToken {
		return d, false
	}
	d = Delayed{Due: tokens[0] == DueToken, Class: tokens[1], Token: tokens[2], Handle: tokens[3]}
	if _, ok = ClassLevel(d.Class); !ok {
		return d, false
	}
	if _, ok = DecodeKey(d.Token); !ok {
		return d, false
	}
	d.At, ok = ParseHandle(d.Handle)
	return d, ok
}
