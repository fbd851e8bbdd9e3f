package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// giveUpTwice stores a message's dead letter, and again as the next leader would.
func (r *rig) giveUpTwice(stored time.Time, data, why string) {
	r.t.Helper()
	m := &queue.Message{Seq: 7, Stored: stored, Line: "p0.a", Content: &nats.Msg{Data: []byte(data)}}
	for range 2 {
		done := make(chan error, 1)
		r.Dead.Store(r.q, m, journal.Returned{Final: queue.Rejected, Attempt: 1, Why: why}, false, func(err error) { done <- err })
		if err := wait(r.t, done, "the dead letter"); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *rig) retrySeq(seq uint64) {
	r.t.Helper()
	if _, err := r.Dead.Retry(testContext(r.t), r.q, r.deadLetterOf(seq), nil); err != nil {
		r.t.Fatal(err)
	}
}

func TestDeadLettersOfAReusedSequence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newDeadRig(t, nil)
		r.giveUpTwice(time.Now().Add(-time.Second), "before", "")
		r.giveUpTwice(time.Now(), "after", "")
		if n := len(r.dead()); n != 2 {
			t.Fatalf("%d dead letters", n)
		}
		r.retrySeq(7)
		r.retrySeq(7)
		if got := payloads(r.take(2)); got != "before after " {
			t.Errorf("got %q", got)
		}
	})
}

func TestTheLargestMessageBecomesADeadLetter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newExternalServer(t).rig(threeAttempts)
		data := strings.Repeat("x", int(r.MaxPayload()))
		r.giveUpTwice(time.Now(), data, "boom"+strings.Repeat("<", 900))
		if list := r.dead(); len(list) != 1 || !strings.Contains(list[0].LastError, "<<<") || list[0].Key != "a" || list[0].Size != r.MaxPayload() {
			t.Fatalf("the list is %+v", list)
		}
		r.retrySeq(7)
		if m := r.take(1)[0]; string(m.Data) != data || m.Level != 0 || len(r.dead()) > 0 {
			t.Errorf("%d bytes came back at level %d", len(m.Data), m.Level)
		}
	})
}

func TestAMessageWithTheLargestHeadersBecomesADeadLetter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newExternalServer(t).rig(threeAttempts)
		content := &nats.Msg{Header: nats.Header{"X-Long": {strings.Repeat("x", 60_000)}}}
		given := journal.Returned{Final: queue.Rejected, Attempt: 1, Why: strings.Repeat("<", 4096)} // six bytes each in JSON
		done := make(chan error, 1)
		r.Dead.Store(r.q, &queue.Message{Seq: 7, Stored: time.Now(), Line: "p0.a", Content: content}, given, false, func(err error) { done <- err })
		if err := wait(t, done, "the dead letter"); err != nil {
			t.Fatal(err)
		}
		if list := r.dead(); len(list) != 1 || !strings.HasPrefix(list[0].LastError, "<<<") {
			t.Errorf("%d dead letters, or none with the error", len(list))
		}
	})
}
