package deadletters

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/errorpattern"
)

// Filter selects dead letters. The zero value selects all. [api.DeadQuery] describes the fields.
type Filter struct {
	Key    *string // nil matches every tenant
	Reason string
	ID     string
	Kind   string

	Since, Until time.Time
	Error        string
	Group        string
	// FailedUntil excludes the jobs that have failed later, unless it is zero. Only [Letters.Page] applies it.
	FailedUntil time.Time
	// SkipRevived excludes the dead letters with the reason [api.DeadRevived].
	SkipRevived bool
}

// FilterOf returns the [Filter] that holds the conditions of an API query.
func FilterOf(q api.DeadQuery) Filter {
	return Filter{Key: q.Key, Reason: q.Reason, ID: q.ID, Kind: q.Kind, Since: q.Since, Until: q.Until, Error: q.Error, Group: q.Group}
}

// Matches reports whether the filter selects a dead letter.
func (f Filter) Matches(d *api.DeadLetter) bool {
	return (f.Key == nil || *f.Key == d.Key) &&
		(f.Reason == "" || f.Reason == d.Reason) &&
		(!f.SkipRevived || d.Reason != api.DeadRevived) &&
		(f.ID == "" || f.ID == d.ID) &&
		(f.Kind == "" || f.Kind == d.Kind) &&
		!d.DiedAt.Before(f.Since) &&
		(f.Until.IsZero() || !d.DiedAt.After(f.Until)) &&
		strings.Contains(d.LastError, f.Error) &&
		(f.Group == "" || f.Group == GroupOf(d).String() || f.Group == lineGroupOf(d).String())
}

// GroupID identifies a group of dead letters that have the same job kind and the same error [Pattern]. It is a hash, so
// a caller can count groups without keeping their text, and can name a group whose error is empty or too long to type.
type GroupID [8]byte

// GroupOf returns the id of a dead letter's group, which it derives from the job's kind and the [Pattern] of its last
// error.
func GroupOf(d *api.DeadLetter) GroupID {
	line := FirstLine(d.LastError)
	if pattern := errorpattern.Of(line); pattern != line {
		// The newline distinguishes a pattern from a literal line with the same text, so no id names both.
		return groupID("\n"+pattern, d.Kind)
	}
	return groupID(line, d.Kind)
}

// lineGroupOf computes a dead letter's group id in the way that version 0.5.0 did, from the exact first line of the
// error. Filters still accept these old ids, so that an id from a script or from an older agent's summary selects the
// same dead letters as before.
func lineGroupOf(d *api.DeadLetter) GroupID { return groupID(FirstLine(d.LastError), d.Kind) }

func groupID(text, kind string) GroupID {
	sum := sha256.Sum256([]byte(text + "\n" + kind)) // the kind has no newline, so the two cannot be confused
	return GroupID(sum[:])
}

// Pattern returns the first line of an error without its numbers and ids.
func Pattern(text string) string { return errorpattern.Of(FirstLine(text)) }

// String returns the id as 16 hexadecimal digits.
func (id GroupID) String() string { return hex.EncodeToString(id[:]) }

// FirstLine returns the first non-blank line of an error's text, without leading and trailing white space.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return strings.TrimSpace(line)
}
