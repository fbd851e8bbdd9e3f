package headers

import (
	"maps"
	"testing"

	"github.com/nats-io/nats.go"
)

// What belongs to the message, to the application and to nobody is told apart, however a raw publisher spells it.
func TestRead(t *testing.T) {
	h := nats.Header{
		"fairlead-weight": {"x"}, "FAIRLEAD-ID": {"7"}, "Fairlead-Plan": {"free"}, "Fairlead-Other": {"1"}, "nats-msg-id": {"7"}, "content-type": {"a/b"},
		"X-Up": {"1", "2"}, "Empty": {}, "Fairlead-Expires": {"2026-01-02T03:04:05Z"}, "Nats-Stream-Source": {"EVENTS:x 17 a b events.c"},
	}
	f := Read(h)
	want := map[string]string{"x-up": "1", "fairlead-source-stream": "EVENTS", "fairlead-source-seq": "17", "fairlead-source-subject": "events.c"}
	if f.Weight != 0 || !f.Unusable || f.ID != "7" || f.ContentType != "a/b" || !maps.Equal(f.Headers, want) {
		t.Errorf("%+v", f)
	}
	// In another stream it is the same to the application.
	moved := Copy(h, ID)
	if f = Read(moved); f.ID != "" || moved["nats-msg-id"] != nil || !maps.Equal(f.Headers, want) {
		t.Errorf("moved: %+v", f)
	}
}

// A leader sends other agents only the headers that matter.
func TestADeadRetryIsKnownToEveryAgent(t *testing.T) {
	for id, want := range map[string]bool{RetryMark + "1@2": true, "acme:order-17": false} {
		if f := Read(nats.Header{MsgID: {id}}); MarksDeadRetry(MsgID, id) != want || f.DeadRetry != want || len(f.Headers) > 0 {
			t.Errorf("%s: got %+v, and MarksDeadRetry is %v", id, f, MarksDeadRetry(MsgID, id))
		}
	}
}
