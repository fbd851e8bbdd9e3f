package tracker

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/nats/idkeeper"
)

// Query is an agent's question to the tracker. With Seq it asks for one job, with ID for the jobs of that id, and else for a list.
type Query struct {
	Seq   uint64       `json:"seq,omitempty"`
	ID    string       `json:"id,omitempty"`
	Key   *string      `json:"key,omitempty"`
	State api.JobState `json:"state,omitempty"`
	Kind  string       `json:"kind,omitempty"`
	Max   int          `json:"max,omitempty"`
	After Cursor       `json:"after,omitzero"`
	// Watch asks for a [Notice] when a job of the answer ends.
	Watch *Watch `json:"watch,omitempty"`
	// Cancel, with ID, cancels the jobs instead of showing them.
	Cancel bool `json:"cancel,omitempty"`
	// Reserve names a publish. With ID and Key, it asks for the unfinished jobs of the id, and if there are none, keeps other such
	// publishes waiting until the same query comes with Release.
	Reserve string `json:"reserve,omitempty"`
	Release bool   `json:"release,omitempty"`
	// Unfinished, with ID, leaves out the jobs that have ended.
	Unfinished bool `json:"unfinished,omitempty"`
	// Delayed cancels delayed jobs, and leaves those in the queue alone. Older leaders do not know it.
	Delayed *Selection `json:"delayed,omitempty"`
	// Ended is no question: an older agent reports delayed jobs that it has deleted by itself.
	Ended []api.Job `json:"ended,omitempty"`
	// StoreFull is none either: it reports that JetStream had no room for a job.
	StoreFull bool `json:"store_full,omitempty"`
}

// Selection names delayed jobs. Each field that is set narrows it.
type Selection struct {
	Handle string  `json:"handle,omitempty"`
	Key    *string `json:"key,omitempty"`
	ID     string  `json:"id,omitempty"`
	Most   int     `json:"most,omitempty"`
	// Overwrite does not narrow it. It has the jobs overwritten on the server's disk.
	Overwrite bool `json:"overwrite,omitempty"`
}

// Result answers a query. The tracker does a bounded part of the work for each request.
type Result struct {
	Found []Found `json:"found,omitempty"`
	// Next is where to ask again; nil when there is no more. It has not moved while an index is warming.
	Next      *Cursor       `json:"next,omitempty"`
	Cancelled api.Cancelled `json:"cancelled,omitzero"`
	Error     string        `json:"error,omitempty"`
	// Selected answers Query.Delayed. An older leader takes that query for a list.
	Selected bool `json:"selected,omitempty"`
	// Reserved answers Query.Reserve. An older leader takes that query for a lookup.
	Reserved bool `json:"reserved,omitempty"`
}

// Found is a job in a result.
type Found struct {
	Job  api.Job `json:"job"`
	At   Cursor  `json:"at"`             // continues behind this job
	Open bool    `json:"open,omitempty"` // it has not ended, or its dead letter is not stored yet
	// ExpiresIn is the rest of a waiting job's TTL; 0 is none. The leader may have no timer for a job deep in a backlog, so a waiter
	// has to ask again then.
	ExpiresIn time.Duration `json:"expires_in,omitempty"`
}

// Watch says who waits for jobs, and for how long.
type Watch struct {
	Inbox  string        `json:"inbox"`
	Waiter uint64        `json:"waiter"`
	For    time.Duration `json:"for"`
}

// Notice tells a waiter to look again. It has the job that ended, without its output, because without history nothing else will.
type Notice struct {
	Waiter uint64  `json:"waiter"`
	Job    api.Job `json:"job"`
}

// Encode returns a query, result or notice as JSON. HTML is not escaped, so an output keeps its size.
func Encode(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // cannot fail: outputs and progress were checked when they arrived
	return b.Bytes()
}

// source is where a list is reading. Lists go through the sources in this order.
type source uint8

const (
	fromDelayed = source(idkeeper.Delayed)
	fromQueue   = source(idkeeper.Queued)
	fromDead    = source(idkeeper.Dead)
	fromHistory = fromDead + 1
	fromID      = fromHistory + 1 // the jobs of an id, from all of them
)

// Cursor is a place in a list. It names stream positions, so it stays valid under every leader. The zero value is the beginning.
type Cursor struct {
	Source source `json:"source,omitempty"`
	Rank   uint64 `json:"rank,omitempty"` // the job's sequence, among those of an id
	Pos    uint64 `json:"pos,omitempty"`
}

const cursorFormat = "%d.%x.%x;"

// String returns the cursor as clients see it.
func (c Cursor) String() string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, cursorFormat, c.Source, c.Rank, c.Pos))
}

// ParseCursor reads the After of a client's query. ok is false for any text that no list of this kind returns.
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

// canHold reports whether a source can have jobs in a state; "" is any state.
func (s source) canHold(state api.JobState) bool {
	switch {
	case state == "":
		return s >= fromDelayed && s <= fromHistory
	case state == api.JobDelayed:
		return s == fromDelayed || s == fromQueue // a plain NATS publisher's job is delayed in the queue
	case state.Ended():
		return s == fromHistory || s == fromDead && state == api.JobDead
	default:
		return s == fromQueue
	}
}
