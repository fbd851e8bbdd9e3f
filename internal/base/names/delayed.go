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
	// ScheduledToken and DueToken are the first token after the queue's prefix in a delayed job's subject.
	// ScheduledToken marks a job that is still waiting, and DueToken a job that is due.
	ScheduledToken = "at"
	DueToken       = "due"
)

// handlePattern matches a delayed job's handle: the due time in base 36, a dash and a serial number.
var handlePattern = regexp.MustCompile(`^[0-9a-z]{11}-[0-9a-f]{12}$`)

// handleSerial returns the counter that numbers this process's handles. It starts at a random value in the lower half
// of its 48-bit range, so that processes use different numbers.
var handleSerial = sync.OnceValue(func() *atomic.Uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	serial := new(atomic.Uint64)
	serial.Store(binary.BigEndian.Uint64(b[:]) >> (64 - 47))
	return serial
})

// NewHandle returns a handle, the unique name of a delayed job that is due at the given time. A handle holds the due
// time in microseconds, rounded up, so that a listing of subjects also shows when the jobs are due. A serial number
// follows, so one process's handles for the same time sort in the order of creation.
func NewHandle(at time.Time) string { return formatHandle(at, handleSerial().Add(1)) }

// NewRetryHandle is like [NewHandle], for a framework's retry. Its serial number is in the upper half of the range, so
// that a listing of subjects finds the retries without reading any job.
func NewRetryHandle(at time.Time) string { return formatHandle(at, handleSerial().Add(1)|1<<47) }

// IsRetryHandle reports whether a handle comes from [NewRetryHandle].
func IsRetryHandle(handle string) bool {
	_, serial, _ := strings.Cut(handle, "-")
	return serial >= "8"
}

func formatHandle(at time.Time, serial uint64) string {
	digits := strconv.FormatInt(at.Add(time.Microsecond-1).UnixMicro(), 36)
	return fmt.Sprintf("%011s-%012x", digits, serial)
}

// ParseHandle returns the due time in a delayed job's handle. ok is false for any text that [NewHandle] cannot produce,
// so that no other text ends up in a subject.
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

// IsDueAt reports whether handle belongs to a job that was published for the given time.
func IsDueAt(handle string, at time.Time) bool {
	due, _, _ := strings.Cut(formatHandle(at, 0), "-")
	return strings.HasPrefix(handle, due+"-")
}

// Delayed is the parsed subject of a delayed job.
type Delayed struct {
	Due    bool   // the job is due, and about to be moved into its queue
	Class  string // the priority level's token; see [Class]
	Token  string // the tenant's encoded key
	Handle string
	At     time.Time
}

// Subject returns the subject of the delayed job, without the queue's prefix.
func (d Delayed) Subject() string {
	state := ScheduledToken
	if d.Due {
		state = DueToken
	}
	return state + "." + d.Class + "." + d.Token + "." + d.Handle
}

// ParseDelayed parses the subject of a delayed job, given without the queue's prefix. ok is false if no agent could
// have produced the subject.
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
