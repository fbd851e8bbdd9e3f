// Package taskpayload reads the payload of a Celery task, a Django task or an Active Job. [Arguments] finds the app's own
// data, without the framework's UUIDs and times. [ReadTask] finds the framework's record of the task. The package is pure.
package taskpayload

import (
	"bytes"
	"compress/bzip2"
	"compress/zlib"
	"encoding/base64"
	"errors"
	"io"
	"strings"

	"github.com/tidwall/gjson"
)

// ErrTooLarge means that a Celery body expands beyond the caller's limit. Any publisher can write such a body.
var ErrTooLarge = errors.New("the task's body is too large when decompressed")

// Arguments returns the texts that hold the arguments of a framework's task, or the whole payload if it is no such task.
// complete is false if some arguments may be missing, because the agent cannot decode them. It returns [ErrTooLarge] if a
// Celery body expands beyond limit bytes.
func Arguments(payload []byte, limit int64) (parts [][]byte, complete bool, err error) {
	switch {
	case IsCelery(payload):
		e := openEnvelope(payload)
		body, err := e.plainBody(limit)
		parts, complete = celeryArguments(e, body)
		return parts, complete, err
	case isActiveJob(payload):
		if arguments := gjson.GetBytes(payload, "arguments"); arguments.IsArray() {
			return rawOf(arguments), true, nil
		}
	case hasMember(payload, "kwargs") && hasMember(payload, "enqueued_at") && hasMember(payload, "task"):
		if call := gjson.GetManyBytes(payload, "args", "kwargs"); call[0].IsArray() && call[1].IsObject() {
			return rawOf(call...), true, nil
		}
	}
	return [][]byte{payload}, true, nil
}

// hasMember reports whether the payload is an object with that member. Most payloads need no parsing for the answer.
func hasMember(payload []byte, name string) bool {
	return bytes.Contains(payload, []byte(name)) && gjson.GetBytes(payload, name).Exists()
}

func rawOf(values ...gjson.Result) [][]byte {
	parts := make([][]byte, len(values))
	for i, value := range values {
		parts[i] = []byte(value.Raw)
	}
	return parts
}

func isActiveJob(payload []byte) bool { return hasMember(payload, "job_class") }

// IsCelery reports whether the payload is an envelope of kombu, Celery's transport library.
func IsCelery(payload []byte) bool {
	return bytes.Contains(payload, []byte("delivery_info")) && gjson.GetBytes(payload, "properties.delivery_info").Exists()
}

// envelope is a message of kombu.
type envelope struct {
	payload []byte
	headers gjson.Result
	body    []byte // possibly compressed; nil if it is not valid base64
}

func openEnvelope(payload []byte) envelope {
	e := envelope{payload: payload, headers: gjson.GetBytes(payload, "headers")}
	if body, err := base64.StdEncoding.DecodeString(gjson.GetBytes(payload, "body").Str); err == nil {
		e.body = body
	}
	return e
}

// hasTaskHeaders reports whether the task's fields are in the headers. Celery's protocol 1 has them in the body.
func (e envelope) hasTaskHeaders() bool { return e.headers.Get("task").Exists() }

// plainBody returns the body as its serializer wrote it. It returns nil if the body is damaged, or is compressed with a
// method other than zlib and bzip2. It returns [ErrTooLarge] if the body expands beyond limit bytes.
func (e envelope) plainBody(limit int64) (body []byte, err error) {
	var plain io.Reader
	switch e.headers.Get("compression").Str {
	case "":
		return e.body, nil
	case "application/x-gzip": // kombu's name for zlib
		plain, err = zlib.NewReader(bytes.NewReader(e.body))
	case "application/x-bz2":
		plain = bzip2.NewReader(bytes.NewReader(e.body))
	}
	if plain != nil && err == nil {
		body, err = io.ReadAll(io.LimitReader(plain, limit+1))
	}
	switch {
	case int64(len(body)) > limit:
		return nil, ErrTooLarge
	case err != nil:
		body = nil
	}
	return body, nil
}

func celeryArguments(e envelope, body []byte) (parts [][]byte, complete bool) {
	isJSON := gjson.GetBytes(e.payload, "content-type").Str == "application/json" && body != nil || gjson.ValidBytes(body)
	switch isTask := e.hasTaskHeaders(); {
	case isTask && isJSON:
		parts = rawOf(gjson.GetManyBytes(body, "0", "1")...)
		if bytes.Contains(body, []byte(`"__type__"`)) { // kombu writes a UUID without its hyphens
			printed, _ := printedArguments(e.headers)
			parts = append(parts, printed...)
		}
		return parts, true
	case isTask:
		return printedArguments(e.headers)
	case isJSON && hasMember(body, "task"): // Celery's protocol 1
		return rawOf(gjson.GetManyBytes(body, "args", "kwargs")...), true
	}
	return [][]byte{body}, isJSON
}

// printedArguments returns the arguments as Celery prints them in a task's headers. It puts dots in place of what is too long.
func printedArguments(fields gjson.Result) (parts [][]byte, complete bool) {
	complete = true
	for _, name := range []string{"argsrepr", "kwargsrepr"} {
		printed := fields.Get(name).Str
		parts = append(parts, []byte(printed))
		complete = complete && printed != "" && !strings.Contains(printed, "...")
	}
	return parts, complete
}
