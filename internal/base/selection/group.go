package selection

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/fairlead/fairlead/internal/base/errorpattern"
)

// GroupID identifies the failed jobs that have the same kind and the same error [Pattern]. It is a hash, so a caller can
// count groups without keeping their text, and can name a group whose error is empty or too long to type.
type GroupID [8]byte

// GroupOf returns the group of a job with the given kind and last error.
func GroupOf(kind, lastError string) GroupID {
	text := FirstLine(lastError)
	if pattern := errorpattern.Of(text); pattern != text {
		text = "\n" + pattern // the newline distinguishes a pattern from a literal line with the same text
	}
	sum := sha256.Sum256([]byte(text + "\n" + kind)) // the kind has no newline, so the two cannot be confused
	return GroupID(sum[:])
}

// String returns the id as 16 hexadecimal digits.
func (id GroupID) String() string { return hex.EncodeToString(id[:]) }

// Pattern returns the first line of an error without its numbers and ids.
func Pattern(text string) string { return errorpattern.Of(FirstLine(text)) }

// FirstLine returns the first non-blank line of an error's text, without leading and trailing white space.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return strings.TrimSpace(line)
}
