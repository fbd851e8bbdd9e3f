package history

import (
	"bytes"
	"encoding/json"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// appendEntry is like appendJob, but adds the job's input to the line, unless that is nil.
func appendEntry(b []byte, j *api.Job, in *Input) []byte {
	const end = "}\n"
	b = appendJob(b, j)
	return append(appendInput(b[:len(b)-len(end)], in), end...)
}

// appendJob appends a job to b as one line of JSON. It writes only the fields that the history stores, and omits the
// empty ones. It avoids reflection for speed, because each delivery of a job has to wait until two such lines are
// encoded.
func appendJob(b []byte, j *api.Job) []byte {
	b = strconv.AppendUint(append(b, `{"seq":`...), j.Seq, 10)
	b = appendText(b, `,"state":`, string(j.State))
	b = appendText(b, `,"id":`, j.ID)
	b = appendText(b, `,"kind":`, j.Kind)
	b = appendText(b, `,"lock":`, j.Lock)
	b = appendNumber(b, `,"lock_limit":`, j.LockLimit)
	b = appendText(b, `,"key":`, j.Key)
	b = appendText(b, `,"delayed":`, j.Delayed)
	b = appendText(b, `,"reason":`, j.Reason)
	b = appendNumber(b, `,"priority":`, j.Priority)
	b = appendNumber(b, `,"attempt":`, j.Attempt)
	b = appendTime(b, `,"enqueued_at":`, j.EnqueuedAt)
	b = appendTime(b, `,"ended_at":`, j.EndedAt)
	b = append(b, `,"attempts":[`...)
	for i := range j.Attempts {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendAttempt(b, &j.Attempts[i])
	}
	b = append(b, ']')
	if j.StepLog != nil {
		log, _ := json.Marshal(j.StepLog) // cannot fail: strings and times
		b = append(append(b, `,"step_log":`...), log...)
	}
	return append(appendOutput(b, j), "}\n"...)
}

func appendAttempt(b []byte, a *api.JobAttempt) []byte {
	b = strconv.AppendInt(append(b, `{"attempt":`...), int64(a.Attempt), 10)
	b = appendTime(b, `,"started_at":`, a.StartedAt)
	b = appendTime(b, `,"ended_at":`, a.EndedAt)
	b = appendText(b, `,"agent":`, a.Agent)
	b = appendText(b, `,"error":`, a.Error)
	return append(b, '}')
}

// appendOutput appends the job's output as compact JSON, because a line break would end the history entry. If the
// output is invalid JSON or was dropped earlier, it appends the output_dropped flag instead.
func appendOutput(b []byte, j *api.Job) []byte {
	if j.Output == nil && !j.OutputDropped {
		return b
	}
	with := bytes.NewBuffer(append(b, `,"output":`...))
	if json.Compact(with, j.Output) != nil {
		return append(b, `,"output_dropped":true`...)
	}
	return with.Bytes()
}

func appendNumber(b []byte, name string, n int) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendInt(append(b, name...), int64(n), 10)
}

func appendTime(b []byte, name string, t time.Time) []byte {
	if t.IsZero() {
		return b
	}
	b = append(append(b, name...), '"')
	return append(t.UTC().AppendFormat(b, time.RFC3339Nano), '"')
}

func appendText(b []byte, name, text string) []byte {
	if text == "" {
		return b
	}
	return appendQuoted(append(b, name...), text)
}

func appendQuoted(b []byte, text string) []byte {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(text) // marshalling a string cannot fail
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), text...), '"')
}
