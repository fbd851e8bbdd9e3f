package headers

import (
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

// RerunOf is the header of a done job's copy. Its value is a [Rerun]. Workers do not see it, so no job passes it on.
const RerunOf = "Fairlead-Rerun-Of"

// Rerun says where the copy of a done job comes from. The zero value belongs to a job that is no copy.
type Rerun struct {
	Original uint64 // the sequence of the first job; the copy of a copy names that too
	Token    string // of the request that made the copy; may be ""
}

// String returns the value of the header [RerunOf].
func (r Rerun) String() string {
	return strings.TrimSpace(strconv.FormatUint(r.Original, 10) + " " + r.Token)
}

// RerunMark returns the header [RerunOf]. It ignores that of a job from a source, which names a job of another queue.
func RerunMark(h nats.Header) string {
	if mark := h.Get(RerunOf); mark != "" && !IsSourced(h) {
		return mark
	}
	return ""
}

// ParseRerun parses a value of the header [RerunOf].
func ParseRerun(mark string) Rerun {
	if mark == "" {
		return Rerun{}
	}
	seq, token, _ := strings.Cut(mark, " ")
	original, err := strconv.ParseUint(seq, 10, 64)
	if err != nil {
		return Rerun{}
	}
	return Rerun{Original: original, Token: token}
}
