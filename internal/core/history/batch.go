package history

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/fastjson"
	"github.com/fairlead/fairlead/internal/core/jobindex"
)

// Header is the name of the message header that holds the summaries of a batch's entries.
const Header = "Fairlead-Jobs"

const (
	// indexBits is the number of low bits in a position that hold the entry's index within its batch.
	indexBits = 10
	// batchBytes is the size at which a batch is closed. It is kept small because a lookup reads a whole batch.
	batchBytes = 96 << 10
	// inputBytes is how much larger a batch may become through the inputs of its jobs. Otherwise jobs that end together would
	// wait for several writes in a row.
	inputBytes = 160 << 10
	// summaryBytes limits the size of a batch's summaries before base64 encoding. JetStream accepts only 64 KiB of
	// headers.
	summaryBytes = 24 << 10
	// shortErrorBytes is the length to which error messages are truncated when an entry is too large.
	shortErrorBytes = 200
)

// ErrDamaged means that a message in the history's stream is not a batch that this version can read.
var ErrDamaged = errors.New("a batch of history entries cannot be read")

// Entry is one record of the history. It describes either a job's final state, or one attempt of a job that has not
// ended.
type Entry struct {
	api.Job
	// Rank is the sort position of a job that ended while it was delayed, and so has no sequence. It is the queue's
	// newest sequence at the time when the job ended.
	Rank uint64 `json:"-"`
	// Restored is true for an end that a new leader has taken from the journal. Its batch has [RestoredTerm], or
	// [RestoredBareTerm] if Bare is true.
	Restored bool `json:"-"`
	Bare     bool `json:"-"` // the journal says that the restored ack had no output
	// Input is nil unless the queue keeps payloads, and the job is done or is the copy of a done job.
	Input *Input `json:"kept_input,omitempty"`
	// NeedsInput is true until the input has been read from the job's message.
	NeedsInput bool `json:"-"`
}

// RestoredTerm is the term of a batch of restored ends. Such an end lacks the job's output, so it counts only while the history
// has no other entry that shows the job as done.
const RestoredTerm = -1

// RestoredBareTerm is like [RestoredTerm], but for acks that had no output. A repeated ack cannot add one to such an end.
const RestoredBareTerm = -2

func isRestored(term int64) bool { return term == RestoredTerm || term == RestoredBareTerm }

// Size estimates the entry's bytes in memory.
func (e *Entry) Size() int {
	const job, attempt, step = 300, 100, 50
	size := job + len(e.ID) + len(e.Lock) + len(e.Output) + e.Input.Size()
	for i := range e.Attempts {
		size += attempt + len(e.Attempts[i].Error)
	}
	if e.StepLog != nil {
		for _, s := range e.StepLog.Steps {
			size += step + len(s.Name)
		}
	}
	return size
}

// Batch is a group of history entries that is stored as one message.
type Batch struct {
	Contents
	Body []byte
}

// Pack encodes history entries into one batch. It takes entries from the start of the slice while the body fits into
// maxBytes, but always takes at least one. The batch records the given leadership term as that of its writer.
func Pack(term int64, entries []Entry, maxBytes int) Batch {
	const usualEntry = 256
	entries = entries[:min(len(entries), 1<<indexBits)]
	inputs := 0
	for i := 0; i < len(entries) && inputs < inputBytes; i++ {
		inputs = min(inputs+entries[i].Input.Size(), inputBytes)
	}
	b := Batch{Term: term, Body: make([]byte, 0, min(len(entries)*usualEntry, batchBytes)+inputs)}
	summarized := 0
	for i := range entries {
		body := appendFitted(b.Body, &entries[i], maxBytes)
		s := summarize(&entries[i])
		summarized += s.size()
		if i > 0 && (len(body) > min(maxBytes, batchBytes+inputs) || summarized > min(maxBytes/4, summaryBytes)) {
			break
		}
		b.Body = body
		b.Summaries = append(b.Summaries, s)
	}
	return b
}

// appendFitted appends an entry to b as JSON, in at most maxBytes. If the entry is too large, it first drops the input. It
// then truncates the error messages and drops the log of steps, and finally drops the output.
func appendFitted(b []byte, e *Entry, maxBytes int) []byte {
	job, input := &e.Job, e.Input
	if whole := appendEntry(b, job, input); len(whole)-len(b) <= maxBytes {
		return whole
	}
	if input != nil && input.Omitted == "" {
		return appendFitted(b, &Entry{Job: e.Job, Input: input.Omit(NoRoom)}, maxBytes)
	}
	shortened := Shortened(*job)
	if short := appendEntry(b, &shortened, input); len(short)-len(b) <= maxBytes {
		return short
	}
	shortened.OutputDropped = shortened.OutputDropped || shortened.Output != nil
	shortened.Output = nil
	return appendEntry(b, &shortened, input)
}

// Shortened returns a copy of job in which long error messages and an overlong id are truncated. It has no log of steps.
func Shortened(job api.Job) api.Job {
	job.StepLog = nil
	job.ID = Truncate(job.ID, jobindex.IDBytes)
	job.Attempts = slices.Clone(job.Attempts)
	for i := range job.Attempts {
		job.Attempts[i].Error = Truncate(job.Attempts[i].Error, shortErrorBytes)
	}
	return job
}

// Truncate truncates text to at most maxBytes, without splitting a UTF-8 character.
func Truncate(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	return strings.Clone(strings.ToValidUTF8(text[:maxBytes], ""))
}

// Position combines a batch's stream sequence and an entry's index within that batch into one number. Positions
// increase in the order in which entries were stored.
func Position(batch uint64, index int) uint64 { return batch<<indexBits | uint64(index) }

// BatchOf returns the stream sequence of the batch that contains the entry at pos.
func BatchOf(pos uint64) uint64 { return pos >> indexBits }

// Unpack decodes the job of the entry at pos from the body of its batch. Errors wrap [ErrDamaged].
func Unpack(body []byte, pos uint64) (*api.Job, error) { return decode[api.Job](lineAt(body, pos)) }

// UnpackEntry is like [Unpack], but also decodes the job's input.
func UnpackEntry(body []byte, pos uint64) (*Entry, error) { return decode[Entry](lineAt(body, pos)) }

// Lines holds the encoded entries of a batch, for a caller that decodes many of them.
type Lines [][]byte

// Split returns the entries in the body of a batch.
func Split(body []byte) Lines { return bytes.Split(body, []byte{'\n'}) }

// Entry is like [UnpackEntry].
func (l Lines) Entry(pos uint64) (*Entry, error) {
	if indexOf(pos) >= len(l) {
		return nil, ErrDamaged
	}
	return decode[Entry](l[indexOf(pos)])
}

func indexOf(pos uint64) int { return int(pos % (1 << indexBits)) }

func lineAt(body []byte, pos uint64) (line []byte) {
	for range indexOf(pos) + 1 {
		line, body, _ = bytes.Cut(body, []byte{'\n'})
	}
	return line
}

func decode[T any](line []byte) (*T, error) {
	decoded := new(T)
	if err := fastjson.Unmarshal(line, decoded); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return decoded, nil
}
