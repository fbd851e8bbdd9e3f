package world

import (
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/leader"
)

// usual is the size of the largest message of most NATS servers.
const usual = 1 << 20

// What does not fit into a message of NATS would never arrive.
func TestPacketsFit(t *testing.T) {
	r, a := leader.Request{Settle: make([]queue.Settlement, leader.MaxSettle)}, leader.Answer{}
	for i := range r.Settle {
		r.Settle[i] = queue.Settlement{Seq: math.MaxUint64, Delivery: journal.Delivery{Boot: strings.Repeat("b", 30), Take: math.MaxUint64}, Reason: strings.Repeat("x", 1024)}
	}
	if n := len(appendRequest(make([]byte, packetFlushSize), 1, &r)); n > usual {
		t.Errorf("a request has %d bytes", n)
	}
	for range 1000 { // of little payload
		a.Taken = append(a.Taken, queue.Taken{Message: &queue.Message{Content: &nats.Msg{Header: nats.Header{"a": {strings.Repeat("x", 4000)}}}}})
	}
	packet := appendAnswer(nil, 1, &a, usual/4*3)
	got, err := readPacket(packet, readAnswer)
	if err != nil || len(got[0].body.Taken) != 1000 || got[0].body.Taken[0].Content == nil || len(packet) > usual {
		t.Errorf("an answer has %d bytes, %v", len(packet), err)
	}
}

// What an agent reads is what the other one has said; but for large payloads, which it is to read from the stream. A packet that is cut off
// is refused.
func TestPackets(t *testing.T) {
	settle := leader.Request{Term: 3, Boot: "b1", Settle: []queue.Settlement{
		{Seq: 7, Delivery: journal.Delivery{Boot: "b0", Take: 9}, Result: queue.Ack},
		{Seq: 1 << 40, Delivery: journal.Delivery{Boot: "b1", Take: 1}, Result: queue.Nack, Delay: queue.Backoff, Reason: "é", Fence: 4, Again: true, By: "b1"},
	}}
	take := leader.Request{Term: 3, Boot: "b1", Take: &leader.Take{No: 10, Max: 5, Fence: 2, After: 8, Sure: true}}
	checkPacket(t, readRequest, appendRequest(appendRequest(nil, 1, &settle), 300, &take), []part[leader.Request]{{1, &settle}, {300, &take}})

	at := time.Date(2026, 12, 1, 2, 3, 4, 567_890_123, time.UTC)
	taken := func(payload string) *leader.Answer {
		return &leader.Answer{Term: 3, Leader: "a", State: leader.Dry, Tight: true, Plan: "gold", Statuses: []queue.Status{queue.OK, queue.Expired}, Taken: []queue.Taken{
			{Message: &queue.Message{Seq: 5, Stored: at, Line: "p0.acme", Content: &nats.Msg{Data: []byte{}}}, Key: "acme", Attempt: 1},
			{Message: &queue.Message{Seq: 6, Stored: at, Expires: at.AddDate(3000, 0, 0), Line: "p2.x", Content: &nats.Msg{
				Header: nats.Header{"a": {"1"}, "B": {""}}, Data: []byte(payload),
			}}, Level: 2, Key: "x", Attempt: 3},
		}}
	}
	want := taken("payload")
	checkPacket(t, readAnswer, appendAnswer(appendWakeup(nil, 2), 3, want, usual), []part[leader.Answer]{{2, nil}, {3, want}})

	want = taken("")
	want.Taken[1].Content = nil
	checkPacket(t, readAnswer, appendAnswer(nil, 3, taken(strings.Repeat("x", maxInlinePayload+1)), usual), []part[leader.Answer]{{3, want}})
}

// Agents of neighbouring releases work together, so what they say stays as it is. It changed last after 0.1.0.
func TestPacketsOfOtherReleases(t *testing.T) {
	take := leader.Request{Term: 3, Boot: "b1", Take: &leader.Take{No: 10, Max: 5, Fence: 2, After: 8, Sure: true}}
	settle := leader.Request{Term: 3, Boot: "b1", Settle: []queue.Settlement{{
		Seq: 7, Delivery: journal.Delivery{Boot: "b0", Take: 9}, Result: queue.Nack, Delay: time.Second, Reason: "r", Fence: 4, Again: true, By: "b1",
	}}}
	requests := "\x01\x02{}\x03\x02b1\x01\n\x05\x02\b\x01\x00" + "\x02\x02{}\x03\x02b1\x00\x01\a\x02b0\t\x04nack\x80\x94\xeb\xdc\x03\x01r\x04\x01\x02b1"
	if said := string(appendRequest(appendRequest(nil, 1, &take), 2, &settle)); said != requests {
		t.Errorf("said %q", said)
	}
	checkPacket(t, readRequest, []byte(requests), []part[leader.Request]{{1, &take}, {2, &settle}})

	m := &queue.Message{Seq: 6, Stored: time.Unix(1_800_000_000, 5).UTC(), Expires: time.Unix(1_900_000_000, 0).UTC(), Line: "p2.x"}
	m.Content = &nats.Msg{Header: nats.Header{"A": {"1"}}, Data: []byte("hi")}
	a := leader.Answer{Term: 3, Leader: "a", State: leader.Dry, Tight: true, Statuses: []queue.Status{queue.OK}, Taken: []queue.Taken{{Message: m, Level: 2, Key: "x", Attempt: 3}}}
	answer := "\x01\x02{}\x03\x01a\x03dry\x01\x01\x02ok\x01\x06\x04p2.x\x80\xa4\xa7\xda\x06\x05\x80\xe6\xfe\x89\a\x00\x02\x01x\x03\x01\x02hi\x01\x01A\x011\x00"
	if said := string(appendAnswer(nil, 1, &a, usual)); said != answer {
		t.Errorf("said %q", said)
	}
	checkPacket(t, readAnswer, []byte(answer), []part[leader.Answer]{{1, &a}})
}

func checkPacket[T any](t *testing.T, rows func(*fieldReader, *T), packet []byte, want []part[T]) {
	t.Helper()
	if got, err := readPacket(packet, rows); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for n := range len(packet) {
		if got, err := readPacket(packet[:n], rows); err == nil && len(got) == len(want) {
			t.Errorf("%d of %d bytes are read as if they were all: %+v", n, len(packet), got)
		}
	}
}
