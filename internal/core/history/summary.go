package history

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobindex"
)

// version is the version of the header's format. It is the first number in the header.
const version = 1

// stateCodes lists the final job states. A state's index is its code in stored headers, so new states must be appended.
var stateCodes = []api.JobState{"", api.JobDone, api.JobDead, api.JobCancelled, api.JobExpired, api.JobEvicted, api.JobPurged, api.JobReplaced}

func codeOf(state api.JobState) int { return max(slices.Index(stateCodes, state), 0) }

// Summary holds the fields of a history entry that the [Catalog] indexes.
type Summary struct {
	Seq     uint64       // the job's sequence, or its [Entry.Rank] if Delayed is true
	Delayed bool         // the job ended before it entered its queue
	End     api.JobState // the final state; "" for a step entry, whose Key and ID are empty too
	Key, ID string
}

func summarize(e *Entry) Summary {
	if !e.State.Ended() {
		return Summary{Seq: e.Seq}
	}
	return Summary{Seq: max(e.Seq, e.Rank), Delayed: e.Seq == 0, End: e.State, Key: e.Key, ID: e.ID[:min(len(e.ID), jobindex.IDBytes)]}
}

// size returns an upper bound on the summary's encoded size in bytes, before base64.
func (s Summary) size() int {
	const kindAndLengths = 5
	return binary.MaxVarintLen64 + kindAndLengths + len(s.Key) + len(s.ID)
}

// Contents is the decoded header of a batch: a summary of each entry, and the term of the leader that wrote it.
type Contents struct {
	Term      int64
	Summaries []Summary
}

// String encodes c as the value of [Header], which is a base64 string of signed varints. The format version and the
// term come first. Each summary then has:
//
//   - the difference between its sequence and the previous summary's
//   - twice its state's code, plus one if the job was delayed
//   - for an ended job, the key and the id, each preceded by its length
func (c Contents) String() string {
	b := binary.AppendVarint(nil, version)
	b = binary.AppendVarint(b, c.Term)
	last := uint64(0)
	for _, s := range c.Summaries {
		kind := int64(2 * codeOf(s.End))
		if s.Delayed {
			kind++
		}
		b = binary.AppendVarint(b, int64(s.Seq-last))
		b = binary.AppendVarint(b, kind)
		if s.End != "" {
			b = append(binary.AppendVarint(b, int64(len(s.Key))), s.Key...)
			b = append(binary.AppendVarint(b, int64(len(s.ID))), s.ID...)
		}
		last = s.Seq
	}
	return base64.RawStdEncoding.EncodeToString(b)
}

// ParseContents decodes the output of [Contents.String]. It returns [ErrDamaged] if the header is invalid.
func ParseContents(header string) (Contents, error) {
	data, err := base64.RawStdEncoding.DecodeString(header)
	r := reader{rest: data}
	if err != nil || r.number() != version {
		return Contents{}, ErrDamaged
	}
	c := Contents{Term: r.number()}
	for last := uint64(0); len(r.rest) > 0; {
		last += uint64(r.number())
		kind := r.number()
		if kind < 0 || kind/2 >= int64(len(stateCodes)) || len(c.Summaries) == 1<<indexBits {
			return Contents{}, ErrDamaged
		}
		s := Summary{Seq: last, Delayed: kind%2 == 1, End: stateCodes[kind/2]}
		if s.End != "" {
			s.Key = r.text()
			s.ID = r.text()
		}
		c.Summaries = append(c.Summaries, s)
	}
	if r.truncated {
		return Contents{}, ErrDamaged
	}
	return c, nil
}

// reader decodes the fields of a batch's header. After the end of the input, it returns zero values and sets truncated.
type reader struct {
	rest      []byte
	truncated bool
}

func (r *reader) number() int64 {
	n, size := binary.Varint(r.rest)
	if size <= 0 {
		*r = reader{truncated: true}
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *reader) text() string {
	n := r.number()
	if n < 0 || n > int64(len(r.rest)) {
		*r = reader{truncated: true}
		return ""
	}
	text := string(r.rest[:n])
	r.rest = r.rest[n:]
	return text
}
