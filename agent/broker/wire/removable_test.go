package wire

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// A faultyStore answers for the stream S, which has the messages 7 to 9.
type faultyStore struct {
	unreadable atomic.Uint64 // this message
	refuses    atomic.Bool   // every read
	delay      atomic.Int64  // of each read, in nanoseconds
}

// startFaultyStore returns a line to a server that knows no JetStream, where the store answers in its place.
func startFaultyStore(t *testing.T) (*Wire, *faultyStore) {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, NoLog: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.WaitForShutdown)
	t.Cleanup(s.Shutdown)
	nc, err := nats.Connect("", nats.InProcessServer(s))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	store := new(faultyStore)
	if _, err := nc.Subscribe("$JS.API.STREAM.>", func(m *nats.Msg) { _ = m.Respond([]byte(store.answer(m))) }); err != nil {
		t.Fatal(err)
	}
	return newWire(t, nc), store
}

func (s *faultyStore) answer(m *nats.Msg) string {
	if m.Subject == "$JS.API.STREAM.INFO.S" {
		return `{"total":1,"state":{"messages":3,"first_seq":7,"last_seq":9}}`
	}
	var look Look
	if err := json.Unmarshal(m.Data, &look); err != nil || s.refuses.Load() {
		return `{"error":{"err_code":10008,"description":"JetStream system temporarily unavailable"}}`
	}
	time.Sleep(time.Duration(s.delay.Load()))
	seq := max(look.Seq, 7)
	if look.Last != "" {
		seq = 9
	}
	if seq > 9 || seq == s.unreadable.Load() {
		return `{"error":{"err_code":10037,"description":"no message found"}}`
	}
	return fmt.Sprintf(`{"message":{"subject":"s.a","seq":%d}}`, seq)
}

func TestARemovalWaitsWhileAnEndOfItIsUnreadable(t *testing.T) {
	for name, c := range map[string]struct {
		span       Span
		unreadable uint64
		want       error
	}{
		"all is well":         {Span{First: 1, Last: 9}, 0, nil},
		"the first message":   {Span{First: 1, Last: 8}, 7, ErrUnreadable},
		"the last message":    {Span{First: 1, Last: 8}, 8, ErrUnreadable},
		"under a filter":      {Span{First: 1, Last: 8, Filter: "s.a"}, 7, ErrUnreadable},
		"an earlier message":  {Span{First: 8, Last: 9}, 7, nil},
		"a later message":     {Span{First: 1, Last: 8}, 9, nil},
		"it was done already": {Span{First: 1, Last: 6}, 7, nil},
	} {
		t.Run(name, func(t *testing.T) {
			w, store := startFaultyStore(t)
			store.unreadable.Store(c.unreadable)
			if err := w.Removable(t.Context(), "S", c.span); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestFailedReadsDoNotHoldRemovalsForEver(t *testing.T) {
	w, store := startFaultyStore(t)
	want := func(when string, want error) {
		t.Helper()
		if err := w.Removable(t.Context(), "S", Span{First: 1, Last: 9}); !errors.Is(err, want) {
			t.Fatalf("%s: got %v, want %v", when, err, want)
		}
	}
	age := func() { w.holds.until["S"] = w.holds.until["S"].Add(-longestHold / 2) }

	store.unreadable.Store(7)
	want("while reads fail", ErrUnreadable)
	age()
	store.unreadable.Store(0)
	want("when they work again", nil)

	store.unreadable.Store(7)
	want("when they fail again", ErrUnreadable)
	age()
	want("after half of the longest hold", ErrUnreadable)
	age()
	want("when the message stays damaged", nil)

	store.refuses.Store(true)
	want("when the read fails for another reason", ErrUnavailable)
	want("at the next try", nil)
}

// Each of the two reads is answered in time, but together they take so long that the stream could be another one by then.
func TestSlowReadsSendTheCallerBackToLook(t *testing.T) {
	t.Parallel()
	w, store := startFaultyStore(t)
	store.delay.Store(int64(AnswerWait * 3 / 5))
	for _, want := range []error{ErrUnavailable, nil} {
		if err := w.Removable(t.Context(), "S", Span{First: 1, Last: 9}); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
}
