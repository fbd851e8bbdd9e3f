package wire

import (
	"encoding/base64"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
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
			w, err := New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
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

// A cluster drops a read when the stream's leader dies. A large max_payload must not delay the failover.
func TestALostReadIsRepeatedSoon(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nc := natstest.StartCoreServer(t, 8<<20)
		asked := 0
		_, err := nc.Subscribe("$JS.API.STREAM.MSG.GET.S", func(m *nats.Msg) {
			if asked++; asked == 3 {
				_ = m.Respond([]byte(`{"message":{"subject":"s","seq":7,"data":"eA=="}}`))
			}
		})
		expect.Equal(t, "subscribing", err, nil)
		began := time.Now()
		m, err := newWire(t, nc).ReadAtLeader(t.Context(), "S", Look{Seq: 7})
		expect.Equal(t, "the error", err, nil)
		expect.Equal(t, "whether the message was read", m != nil && m.Seq == 7, true)
		expect.Equal(t, "the time", time.Since(began), 2*AnswerWait)
	})
}

// A second copy of a large answer would hold up everything else on a slow link.
func TestAReadIsNotRepeatedWhileItsAnswerTravels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size = 5 << 20
		responder := natstest.StartCoreServer(t, 8<<20)
		var asked atomic.Int32
		_, err := responder.Subscribe("$JS.API.STREAM.MSG.GET.S", func(m *nats.Msg) {
			asked.Add(1)
			_ = m.Respond(fmt.Appendf(nil, `{"message":{"subject":"s","seq":7,"data":%q}}`, base64.StdEncoding.EncodeToString(make([]byte, size))))
		})
		expect.Equal(t, "subscribing", errors.Join(err, responder.Flush()), nil)
		link := &slowLink{server: responder.Opts.InProcessServer}
		nc, err := nats.Connect("", nats.InProcessServer(link))
		expect.Equal(t, "connecting", err, nil)
		t.Cleanup(nc.Close)
		w := newWire(t, nc)
		link.isSlow.Store(true)

		m, err := w.ReadAtLeader(t.Context(), "S", Look{Seq: 7})
		expect.Equal(t, "the error", err, nil)
		expect.Equal(t, "whether the message is whole", m != nil && len(m.Data) == size, true)
		time.Sleep(time.Minute)
		expect.Equal(t, "the requests", asked.Load(), 1)
	})
}
