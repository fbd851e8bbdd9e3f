package history

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestAnInputIsKeptWholeOrNotAtAll(t *testing.T) {
	job := api.Job{Seq: 7, State: api.JobDone, Output: []byte(`"output"`), Attempts: []api.JobAttempt{}}
	input := &Input{Header: map[string][]string{"a": {"\"é\n"}, "b": {""}}, Data: bytes.Repeat([]byte("\n\xff"), 500)}
	for maxBytes, want := range map[int]*Input{2000: input, 1000: {Omitted: NoRoom, Header: map[string][]string{}, Data: []byte{}}} {
		body := Pack(1, []Entry{{Job: job, Input: input}}, maxBytes).Body
		if got, err := UnpackEntry(body, 0); err != nil || !reflect.DeepEqual(got.Input, want) {
			t.Errorf("in %d bytes, the entry is %+v (%v), want the input %+v", maxBytes, got, err, want)
		}
		// Every earlier release decodes an entry in this way, and shows the result to any visitor.
		if got, err := Unpack(body, 0); err != nil || !reflect.DeepEqual(*got, job) {
			t.Errorf("in %d bytes, the job is %+v (%v), want %+v", maxBytes, got, err, job)
		}
	}
}
