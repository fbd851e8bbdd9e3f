package taskpayload

import (
	"strings"
	"time"

	"github.com/tidwall/gjson"
)

// Task is what a rerun needs to know of a Celery task or an Active Job. It comes from the payload, so that it also holds
// for released adapters.
type Task struct {
	ID      string    // the framework's own id, which stays the same in each retry
	Tries   int64     // how many tries came before this one
	Expires time.Time // after this time, a Celery worker discards the task; zero if it never expires
	Resumed bool      // an Active Job that continues from a step or a cursor
	Celery  bool
	// Callbacks has a task id for each chord that a Celery task belongs to. An id is "" if it cannot be read.
	Callbacks []string
	// Followers has the ids of the Celery tasks that this one sends when it succeeds: its chain and its links.
	Followers []string
}

// ReadTask parses the payload of a Celery task or an Active Job. It returns the zero value for any other payload.
func ReadTask(payload []byte) Task {
	switch {
	case IsCelery(payload):
		return readCeleryTask(openEnvelope(payload))
	case isActiveJob(payload):
		job := gjson.ParseBytes(payload)
		// A continuation keeps its progress in the first two fields, and job-iteration in the third.
		resumed := job.Get("continuation.completed.0").Exists() || job.Get("continuation.current").IsArray() || job.Get("cursor_position").Type != gjson.Null
		return Task{ID: strings.Clone(job.Get("job_id").Str), Tries: job.Get("executions").Int(), Resumed: resumed}
	}
	return Task{}
}

func readCeleryTask(e envelope) Task {
	fields, workflow := e.headers, gjson.GetBytes(e.body, "2")
	if !e.hasTaskHeaders() {
		fields = gjson.ParseBytes(e.body)
		workflow = fields
	}
	t := Task{ID: strings.Clone(fields.Get("id").Str), Tries: fields.Get("retries").Int(), Celery: true, Callbacks: []string{""}}
	if gjson.ValidBytes(e.body) { // it may also be pickled or compressed
		t.Callbacks, t.Followers = chordCallbacks(workflow), followersIn(workflow)
	} else {
		t.Followers = followersOfEncoded(e)
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05"} { // Celery's default time zone is UTC
		if expires, err := time.Parse(layout, fields.Get("expires").Str); err == nil {
			t.Expires = expires
		}
	}
	return t
}
