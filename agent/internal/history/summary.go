package history

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobindex"
)

// version is the first number of the header.
const version = 1

// stateCodes gives each state its stored number. Only append to it.
var stateCodes = []api.JobState{"", api.JobDone, api.JobDead, api.JobCancelled, api.JobExpired, api.JobEvicted, api.JobPurged, api.JobReplaced}

func codeOf(state api.JobState) int { return max(slices.Index(stateCodes, state), 0) }

// Summary is what the catalog needs to know of an entry.
type Summary struct {
	Seq     uint64       // the job's, or its rank if it is Delayed
	Delayed bool         // it ended before it entered its queue
	End     api.JobState // "" for a step, which has no key and no id here
	Key, ID string
}

func summarize(e *Entry) Summary {
	if !e.State.Ended() {
		return Summary{Seq: e.Seq}
	}
	return Summary{Seq: max(e.Seq, e.Rank), Delayed: e.Seq == 0, End: e.State, Key: e.Key, ID: e.ID[:min(len(e.ID), jobindex.IDBytes)]}
}

// size bounds the bytes of the summary before base64.
func (s Summary) size() int {
	const kindAndLengths = 5
	return binary.MaxVarintLen64 + kindAndLengths + len(s.Key) + len(s.ID)
}

// Contents describes a batch.
type Contents struct {
	Term      int64 // of the leader that wrote it
	Summaries []Summary
}

// String returns the value of [Header]: base64 of signed varints. Version and term come first. Each summary has the distance from the
// sequence before it, then twice its state's code plus one if it is delayed, and for an end the key and the id, each behind its length.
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

// ParseContents is the inverse of [Contents.String]. Its error is [ErrDamaged].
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

// reader reads the fields of a header. Past the end it returns zeros, and sets short.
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
