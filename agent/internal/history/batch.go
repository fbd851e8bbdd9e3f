package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/jobindex"
)

// Header is the header of a stored batch that has its summaries.
const Header = "Fairlead-Jobs"

const (
	// indexBits is how many bits of a position say where in its batch an entry is.
	indexBits = 10
	// batchBytes is the size at which a batch is closed. A lookup reads a whole batch.
	batchBytes = 96 << 10
	// summaryBytes bounds the summaries of a batch before encoding: JetStream takes 64 KiB of headers.
	summaryBytes = 24 << 10
	// shortErrorBytes is what is left of each error when an entry does not fit.
	shortErrorBytes = 200
)

// ErrDamaged says that a message in the history's stream is not a batch that this version can read.
var ErrDamaged = errors.New("a batch of history entries cannot be read")

// Entry is an end or a step.
type Entry struct {
	api.Job
	// Rank orders a job that ended while it was delayed, and so has no sequence: it is the queue's newest sequence at that time.
	Rank uint64 `json:"-"`
}

// Size estimates the entry's bytes in memory.
func (e *Entry) Size() int {
	const job, attempt = 300, 100
	size := job + len(e.ID) + len(e.Lock) + len(e.Output)
	for i := range e.Attempts {
		size += attempt + len(e.Attempts[i].Error)
	}
	return size
}

// Batch is one message of the history.
type Batch struct {
	Contents
	Body []byte
}

// Pack encodes as many of the entries as fit into one batch with a body of at most room bytes, and at least one.
func Pack(term int64, entries []Entry, maxBytes int) Batch {
	const usualEntry = 256
	b := Batch{Contents: Contents{Term: term}, Body: make([]byte, 0, min(len(entries)*usualEntry, batchBytes))}
	summarized := 0
	for i := range entries[:min(len(entries), 1<<indexBits)] {
		body := appendFitted(b.Body, &entries[i].Job, maxBytes)
		s := summarize(&entries[i])
		summarized += s.size()
		if i > 0 && (len(body) > min(maxBytes, batchBytes) || summarized > min(maxBytes/4, summaryBytes)) {
			break
		}
		b.Body = body
		b.Summaries = append(b.Summaries, s)
	}
	return b
}

// appendFitted appends a job in at most room bytes. It gives up long errors first, and then the output.
func appendFitted(b []byte, job *api.Job, maxBytes int) []byte {
	if whole := appendJob(b, job); len(whole)-len(b) <= maxBytes {
		return whole
	}
	shortened := Shortened(*job)
	if short := appendJob(b, &shortened); len(short)-len(b) <= maxBytes {
		return short
	}
	shortened.OutputDropped = shortened.OutputDropped || shortened.Output != nil
	shortened.Output = nil
	return appendJob(b, &shortened)
}

// Shortened returns a job with only the beginning of each error, and of an overlong id.
func Shortened(job api.Job) api.Job {
	job.ID = Clip(job.ID, jobindex.IDBytes)
	job.Attempts = slices.Clone(job.Attempts)
	for i := range job.Attempts {
		job.Attempts[i].Error = Clip(job.Attempts[i].Error, shortErrorBytes)
	}
	return job
}

// Clip cuts a text to at most so many bytes, between characters.
func Clip(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	return strings.Clone(strings.ToValidUTF8(text[:maxBytes], ""))
}

// Position returns the position of an entry: positions grow with the sequence of its batch, and its place in that.
func Position(batch uint64, index int) uint64 { return batch<<indexBits | uint64(index) }

// BatchOf returns the sequence of the batch that holds a position.
func BatchOf(pos uint64) uint64 { return pos >> indexBits }

// Unpack returns the entry at a position from the body of its batch. Errors wrap [ErrDamaged].
func Unpack(body []byte, pos uint64) (*api.Job, error) {
	var line []byte
	for range pos%(1<<indexBits) + 1 {
		line, body, _ = bytes.Cut(body, []byte{'\n'})
	}
	job := new(api.Job)
	if err := json.Unmarshal(line, job); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return job, nil
}
