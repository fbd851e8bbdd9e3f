package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

func TestDedupNoneStoresEveryPublish(t *testing.T) {
	for _, delay := range []time.Duration{0, 700 * time.Millisecond} {
		bubble.Run(t, delay.String(), func(t *testing.T) {
			r := newRig(t, nil)
			r.mover()
			for i, dedup := range []api.Dedup{api.DedupNone, api.DedupNone, api.DedupWindow, api.DedupNone} {
				p := Publication{Key: "a", ID: "1", Dedup: dedup, Kind: "mail.send", At: time.Now().Add(delay)}
				if receipt, err := r.Publish(testContext(t), r.q, p); err != nil || receipt.Duplicate {
					t.Fatalf("publish %d: %+v, %v", i, receipt, err)
				}
			}
			for range 4 {
				m := r.take(1)[0]
				if m.ID != "1" || m.Kind != "mail.send" || len(m.Headers) != 0 {
					t.Errorf("the message is %+v", m)
				}
				r.settle(m, queue.Ack, "")
			}
			r.awaitFinished()
		})
	}
}

// The agent repeats a write that was not answered. That must neither store the job twice, nor call it a duplicate.
func TestDedupNoneIsStoredOnceByARepeatedWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.editStream(r.names.Stream(r.q.Name), func(c *jetstream.StreamConfig) { c.NoAck, c.RePublish = true, nil })
		writes := 0
		_, err := r.wire.NC.Subscribe(r.names.SubjectPrefix(r.q.Name)+">", func(m *nats.Msg) {
			if writes++; writes == 2 {
				_ = m.Respond(fmt.Appendf(nil, `{"stream":%q,"seq":1,"duplicate":true}`, r.names.Stream(r.q.Name)))
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		receipt, err := r.Publish(testContext(t), r.q, Publication{ID: "1", Dedup: api.DedupNone})
		if err != nil || receipt.Duplicate || receipt.Seq != 1 || r.stored() != 1 {
			t.Errorf("%+v, %v, with %d stored", receipt, err, r.stored())
		}
	})
}

func TestOnlyAnUnusualDedupIsStored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		for _, tt := range []struct {
			id    string
			dedup api.Dedup
			want  string
		}{{"1", "", ""}, {"1", api.DedupWindow, ""}, {"1", api.DedupNone, "none"}, {"1", api.DedupUnfinished, "unfinished"}, {"", api.DedupNone, ""}} {
			m, err := r.buildMessage(&r.q, new(Publication{ID: tt.id, Dedup: tt.dedup}), "_", time.Now())
			if err != nil || m.Header.Get(headers.Dedup) != tt.want || m.Header.Get(headers.ID) != tt.id {
				t.Errorf("%+v is stored with %v, %v", tt, m.Header, err)
			}
		}
	})
}
