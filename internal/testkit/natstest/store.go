package natstest

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// FaultyStore fakes the JetStream API for one stream. The stream holds the messages 7 to 9, and keeps them even after a
// purge or a delete. The fields inject faults and count removals.
type FaultyStore struct {
	Unreadable atomic.Uint64 // the sequence of a message that is reported as missing
	Refuses    atomic.Bool   // makes every read fail
	Delay      atomic.Int64  // the latency of each read, in nanoseconds
	Removals   atomic.Int64  // counts the purge and delete requests
}

// StartFaultyStore starts a server without JetStream, on which a [FaultyStore] answers the API requests for stream. It
// returns a connection to that server, and the store.
func StartFaultyStore(t testing.TB, stream string) (*nats.Conn, *FaultyStore) {
	t.Helper()
	nc, store := StartCoreServer(t, 0), new(FaultyStore)
	if _, err := nc.Subscribe("$JS.API.STREAM.>", func(m *nats.Msg) {
		call := strings.TrimSuffix(strings.TrimPrefix(m.Subject, "$JS.API.STREAM."), "."+stream)
		_ = m.Respond([]byte(store.answer(call, m.Data))) // if this fails, the request times out
	}); err != nil {
		t.Fatal(err)
	}
	return nc, store
}

func (s *FaultyStore) answer(call string, request []byte) string {
	switch call {
	case "INFO":
		return `{"total":1,"state":{"messages":3,"first_seq":7,"last_seq":9}}`
	case "MSG.GET":
		return s.read(request)
	case "PURGE", "MSG.DELETE":
		s.Removals.Add(1)
		return `{"success":true}`
	}
	return `{"error":{"err_code":10059,"description":"stream not found"}}`
}

func (s *FaultyStore) read(request []byte) string {
	var look struct {
		Seq  uint64 `json:"seq"`
		Last string `json:"last_by_subj"`
	}
	if err := json.Unmarshal(request, &look); err != nil || s.Refuses.Load() {
		return `{"error":{"err_code":10008,"description":"JetStream system temporarily unavailable"}}`
	}
	time.Sleep(time.Duration(s.Delay.Load()))
	seq := max(look.Seq, 7)
	if look.Last != "" {
		seq = 9
	}
	if seq > 9 || seq == s.Unreadable.Load() {
		return `{"error":{"err_code":10037,"description":"no message found"}}`
	}
	return fmt.Sprintf(`{"message":{"subject":"s.a","seq":%d}}`, seq)
}
