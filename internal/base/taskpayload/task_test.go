package taskpayload

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"fmt"
	"reflect"
	"testing"
	"time"
)

func celeryPayload(headers, body string) string {
	return fmt.Sprintf(`{"body":%q,"headers":{%s},"properties":{"delivery_info":{}}}`, base64.StdEncoding.EncodeToString([]byte(body)), headers)
}

func compressed(text string) string {
	var b bytes.Buffer
	w := zlib.NewWriter(&b)
	w.Write([]byte(text))
	w.Close()
	return b.String()
}

func TestReadTask(t *testing.T) {
	const (
		headers      = `"task":"add","id":"a"`
		body         = `[[],{},{"chain":[{"options":{"task_id":"next"}}],"chord":{"options":{"task_id":"sum"}}}]`
		parent, next = "11111111-1111-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"
	)
	unread := []string{""}
	for name, row := range map[string]struct {
		payload string
		want    Task
	}{
		"an app's own JSON":    {`{"id":"a","retries":1}`, Task{}},
		"an Active Job":        {`{"job_class":"A","job_id":"a","executions":2,"cursor_position":null}`, Task{ID: "a", Tries: 2}},
		"a resumed Active Job": {`{"job_class":"A","continuation":{"completed":["one"]}}`, Task{Resumed: true}},
		"a chain in a chord": {
			celeryPayload(headers+`,"retries":1`, body),
			Task{ID: "a", Tries: 1, Celery: true, Callbacks: []string{"sum"}, Followers: []string{"next"}},
		},
		"protocol 1": {
			celeryPayload("", `{"task":"add","id":"a","expires":"2027-01-02T03:04:05"}`),
			Task{ID: "a", Celery: true, Expires: time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)},
		},
		"a compressed body": {
			celeryPayload(headers+`,"compression":"application/x-gzip"`, compressed(body)),
			Task{ID: "a", Celery: true, Callbacks: unread, Followers: []string{"next"}},
		},
		"a pickled body": {
			celeryPayload(headers+`,"parent_id":"`+parent+`"`, "\x80"+parent+"\x94"+next),
			Task{ID: "a", Celery: true, Callbacks: unread, Followers: []string{next}},
		},
		"a damaged body": {
			`{"body":"?","headers":{` + headers + `},"properties":{"delivery_info":{}}}`,
			Task{ID: "a", Celery: true, Callbacks: unread},
		},
	} {
		if got := ReadTask([]byte(row.payload)); !reflect.DeepEqual(got, row.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, row.want)
		}
	}
}
