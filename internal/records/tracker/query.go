package tracker

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/base/selection"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/records/idkeeper"
)

// Query is an agent's request to the tracker at a queue's leader. It asks for one job if Seq is set, for the jobs of an
// id if ID is set, and otherwise for a list.
type Query struct {
	Seq   uint64       `json:"seq,omitempty"`
	ID    string       `json:"id,omitempty"`
	Key   *string      `json:"key,omitempty"`
	State api.JobState `json:"state,omitempty"`
	Kind  string       `json:"kind,omitempty"`
	Max   int          `json:"max,omitempty"`
	After Cursor       `json:"after,omitzero"`
	// Retries restricts the query to a framework's retries.
	Retries bool `json:"retries,omitempty"`
	// Paused, unless it is nil, restricts the query to the jobs that are [api.JobPaused], or to all others.
	Paused *bool `json:"paused,omitempty"`
	// Since and Until, unless both are zero, restrict the query to the jobs that have ended in that period.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Scan, unless it is nil, holds further filters of a list or of a query by ID.
	Scan *Scan `json:"scan,omitempty"`
	// Input makes a query by Seq ask for [Found.Input].
	Input bool `json:"input,omitempty"`
	// Watch requests a [Notice] when one of the jobs in the result ends.
	Watch *Watch `json:"watch,omitempty"`
	// Cancel makes a query by ID cancel the jobs instead of returning them.
	Cancel bool `json:"cancel,omitempty"`
	// Reserve is a unique name for a publish that wants to reserve the id given by ID and Key. The result has the
	// unfinished job with that id, if there is one. Otherwise the id is reserved, and other reservations wait until the
	// same query is sent with Release set.
	Reserve string `json:"reserve,omitempty"`
	Release bool   `json:"release,omitempty"`
	// Unfinished restricts a query by ID to jobs that have not ended.
	Unfinished bool `json:"unfinished,omitempty"`
	// Delayed makes the query cancel the selected delayed jobs. Jobs in the queue are not affected.
	Delayed *Selection `json:"delayed,omitempty"`
	// StoreFull turns the query into a report that JetStream refused a job because its store is full.
	StoreFull bool `json:"store_full,omitempty"`
}

// matches reports whether a job satisfies the filters that need no payload. The indexes compare only hashes, and the job
// may have changed since they were read.
func (q *Query) matches(job *api.Job) bool {
	f := selection.Filter{ID: q.ID, Key: q.Key, Kind: q.Kind, State: q.State, Retries: q.Retries, Paused: q.Paused, Since: q.Since, Until: q.Until}
	if q.Scan != nil {
		f.Reason, f.Error, f.Group = q.Scan.Reason, q.Scan.Error, q.Scan.Group
	}
	job.Retry = names.IsRetryHandle(job.Delayed)
	return f.SelectsJob(job) && !(q.Unfinished && job.State.Ended()) && (q.Scan == nil || q.Scan.ranLongEnough(job))
}

// Selection says which delayed jobs to cancel. Handle, Key and ID are optional filters, and a job must match all that
// are set. The Most field limits the number of jobs, and 0 means no limit.
type Selection struct {
	Handle string  `json:"handle,omitempty"`
	Key    *string `json:"key,omitempty"`
	ID     string  `json:"id,omitempty"`
	Most   int     `json:"most,omitempty"`
	// Overwrite requests that the jobs' messages be overwritten on the server's disk. It is not a filter.
	Overwrite bool `json:"overwrite,omitempty"`
	// Kind is one more filter.
	Kind string `json:"kind,omitempty"`
}

// Result is the response to a [Query]. The tracker limits its work for each request, so a result can be partial. The
// caller then repeats the query with the cursor in the Next field.
type Result struct {
	Found []Found `json:"found,omitempty"`
	// Next is the After value for the next request, or nil if the result is complete. It equals the query's own After
	// while an index is still being built.
	Next      *Cursor       `json:"next,omitempty"`
	Cancelled api.Cancelled `json:"cancelled,omitzero"`
	Error     string        `json:"error,omitempty"`
	// Applied confirms the filters of Query.Scan that the leader knows; see [Scan.Filters].
	Applied []string `json:"applied,omitempty"`
	// Unsearched counts the jobs before Next that match all filters but Scan.Contains, and have no payload to search.
	Unsearched int `json:"unsearched,omitempty"`
}

// Found is one job in a [Result]. It also has the job's cursor for paging, and the details that a caller needs in order
// to wait for the job's end.
type Found struct {
	Job api.Job `json:"job"`
	At  Cursor  `json:"at"` // the cursor that continues after this job
	// Open is true if the job has not ended, or if its dead letter is not stored yet.
	Open bool `json:"open,omitempty"`
	// ExpiresIn is the remaining TTL of a waiting job, or 0 if it has none. A waiting caller must query again after
	// that time, because the leader may have no expiry timer for a job deep in the backlog.
	ExpiresIn time.Duration `json:"expires_in,omitempty"`
	// Input answers Query.Input and Scan.Inputs. It is not part of Job, so that no other lookup can show it.
	Input *history.Input `json:"input,omitempty"`
	// Original answers Scan.RerunToken. It is the sequence of the first job that this one repeats.
	Original uint64 `json:"original,omitempty"`

	unsearched bool // a scan counts the job, and does not return it
}

// Watch asks the leader to send a [Notice] whenever one of a query's jobs ends. The For field says how long the request
// lasts. The leader sends the notices to the NATS subject in Inbox, and Waiter identifies the caller within its agent.
type Watch struct {
	Inbox  string        `json:"inbox"`
	Waiter uint64        `json:"waiter"`
	For    time.Duration `json:"for"`
}

// Notice tells a waiting caller that a job has ended, so that the caller repeats its query. It includes the job,
// because the repeated query cannot find an ended job if the queue has no history. The job's output is left out.
type Notice struct {
	Waiter uint64  `json:"waiter"`
	Job    api.Job `json:"job"`
}

// Encode returns a [Query], [Result] or [Notice] as JSON. It does not escape HTML characters, so that a job's output
// keeps its size.
func Encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // cannot fail: outputs and progress were validated on arrival
	return b.Bytes()
}

// source identifies one of the streams that hold jobs. A query for a list of jobs reads the streams in ascending order
// of these values.
type source uint8

const (
	fromDelayed = source(idkeeper.Delayed)
	fromQueue   = source(idkeeper.Queued)
	fromDead    = source(idkeeper.Dead)
	fromHistory = fromDead + 1
	fromID      = fromHistory + 1 // a lookup by id, which merges all streams
)

// Cursor is a position in a list of jobs. It consists of stream positions, so it stays valid when the leader changes.
// The zero value is the start of the list.
type Cursor struct {
	Source source `json:"source,omitempty"`
	Rank   uint64 `json:"rank,omitempty"` // in a lookup by id, the job's sequence
	Pos    uint64 `json:"pos,omitempty"`
}

const cursorFormat = "%d.%x.%x;"

// String encodes the cursor as the opaque text that clients get in a list's Next field.
func (c Cursor) String() string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, cursorFormat, c.Source, c.Rank, c.Pos))
}

// ParseCursor decodes q.After, and returns the zero cursor if that is empty. ok is false if the text is malformed, or
// belongs to a different kind of query than q.
func ParseCursor(q api.JobQuery) (c Cursor, ok bool) {
	if q.After == "" {
		return c, true
	}
	text, err := base64.RawURLEncoding.DecodeString(q.After)
	if err == nil {
		_, err = fmt.Sscanf(string(text), cursorFormat, &c.Source, &c.Rank, &c.Pos)
	}
	if err != nil || c.String() != q.After {
		return c, false
	}
	if q.ID != "" {
		return c, c.Source == fromID
	}
	return c, c.Source.canHold(q.State)
}

// canHold reports whether the source can contain jobs in the given state. An empty state means any state.
func (s source) canHold(state api.JobState) bool {
	switch {
	case state == "":
		return s >= fromDelayed && s <= fromHistory
	case state == api.JobDelayed:
		// A delayed job from a plain NATS publisher waits in the queue's own stream.
		return s == fromDelayed || s == fromQueue
	case state.Ended():
		return s == fromHistory || s == fromDead && state == api.JobDead
	default:
		return s == fromQueue
	}
}
