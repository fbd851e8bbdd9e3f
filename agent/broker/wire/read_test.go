package wire

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/rights"
	"github.com/fairlead/fairlead/agent/internal/nats/natstest"
	"github.com/fairlead/fairlead/internal/bubble"
)

// The larger the messages of a server may be, the longer a slow link may take for one. (A server that knows no JetStream stands
// for the link: its answers come as late as the test likes.)
func TestALargeMessageMayTakeLonger(t *testing.T) {
	for name, c := range map[string]struct {
		maxPayload int32
		want       error
	}{
		"8 MiB": {8 << 20, nil},
		"1 KiB": {1 << 10, ErrUnavailable},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			nc := natstest.StartCoreServer(t, c.maxPayload)
			w, err := New(nc, func(rights.Direction, string) rights.Permission { return rights.Permission{} })
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			if _, err := nc.Subscribe("$JS.API.STREAM.MSG.GET.S", func(m *nats.Msg) {
				time.AfterFunc(AnswerWait+AnswerWait/2, func() { _ = m.Respond([]byte(`{"message":{"subject":"s","seq":7,"data":"eA=="}}`)) })
			}); err != nil {
				t.Fatal(err)
			}
			m, err := w.Read(t.Context(), "S", Look{Seq: 7})
			if !errors.Is(err, c.want) || (m != nil) != (c.want == nil) {
				t.Errorf("got %+v, %v", m, err)
			}
		})
	}
}

// So may a large message that is written, and nothing else for its sake.
func TestALargeRequestMayTakeLonger(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nc := connect(t)
		e := newEcho(t, nc, "echo")
		q := newTestRequester(t, nc, 2, 2*time.Second)
		small, large := make(chan error, 1), make(chan error, 1)
		q.Do(&nats.Msg{Subject: "echo", Data: make([]byte, 7<<20)}, func(_ *nats.Msg, err error) { large <- err })
		q.Do(&nats.Msg{Subject: "echo"}, func(_ *nats.Msg, err error) { small <- err }) // its time runs while the large one travels
		asked := wait(t, e.asked, "the large request")
		if err := wait(t, small, "the end of the small one"); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("the small one: %v", err)
		}
		if err := asked.Respond(nil); err != nil {
			t.Fatal(err)
		}
		if err := wait(t, large, "an answer"); err != nil {
			t.Errorf("the large one: %v", err)
		}
	})
}

func TestWait(t *testing.T) {
	for bytes, want := range map[int64]time.Duration{0: AnswerWait, 1 << 20: AnswerWait, 8 << 20: 9 * time.Second} {
		if got := Wait(bytes); got != want {
			t.Errorf("%d bytes: %v, want %v", bytes, got, want)
		}
	}
}
