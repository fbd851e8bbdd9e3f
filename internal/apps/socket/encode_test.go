package socket

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/apps/delivery"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// checkEncoding compares what was written with what encoding/json makes of the same delivery.
func checkEncoding(t testing.TB, frames bool, d *delivery.Delivery) {
	t.Helper()
	m := d.Message
	v := api.Delivery{
		Token: d.Token, Queue: m.Queue, Priority: m.Level, Key: m.Key, Seq: m.Seq, Attempt: m.Attempt, ID: m.ID,
		EnqueuedAt: m.EnqueuedAt.UTC(), Deadline: d.Deadline.UTC(), Fence: m.Fence(),
		Cost: m.DeclaredCost(), MaxAttempts: m.MaxAttempts, Snoozes: m.Snoozes, DeadRetry: m.DeadRetry, TimeoutAt: d.TimeoutAt.UTC(),
		Content: api.Content{ContentType: m.ContentType, Headers: m.Headers},
	}
	if !frames {
		v.Data, v.DataBase64 = api.Text(m.Data)
	}
	var want bytes.Buffer
	j := json.NewEncoder(&want)
	j.SetEscapeHTML(false)
	if err := j.Encode(v); err != nil {
		t.Fatal(err)
	}
	e := encoder{frames: frames}
	e.WriteString("before")
	e.writeDelivery(d, m.Data)
	got := e.Bytes()[len("before"):]
	if frames {
		meta, payload := openFrame(t, &got)
		if len(got) != 0 || !bytes.Equal(payload, m.Data) {
			t.Errorf("payload %q, %d bytes are left", payload, len(got))
		}
		got = append(meta, '\n')
	}
	if !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%q, want %q", got, want.Bytes())
	}
}

// openFrame takes the first frame off.
func openFrame(t testing.TB, frames *[]byte) (meta, payload []byte) {
	t.Helper()
	b := *frames
	if len(b) < 8 {
		t.Fatalf("%d bytes are no frame", len(b))
	}
	rest, head := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	if int(rest) > len(b)-4 || head > rest-4 {
		t.Fatalf("frame of %d with metadata of %d, and %d bytes are there", rest, head, len(b))
	}
	*frames = b[4+rest:]
	return b[8 : 8+head], b[8+head : 4+rest]
}

func TestEncoding(t *testing.T) {
	for _, c := range []struct {
		name string
		m    broker.Message
	}{
		{"empty", broker.Message{Fields: headers.Fields{Headers: map[string]string{}}}},
		{"all", broker.Message{
			Queue: "orders", Level: 2, Key: "acme", Seq: 1<<53 - 1, Attempt: 3, MaxAttempts: 5, Snoozes: 2, Data: []byte(`{"order":17}`),
			Fields:     headers.Fields{ID: "order-17", ContentType: "application/json", Headers: map[string]string{"traceparent": "00-1", "b": "2", "a": "1"}},
			EnqueuedAt: time.Date(2026, 11, 29, 12, 0, 0, 123e6, time.UTC),
		}},
		{"escapes", broker.Message{Key: "a\"b\\c\x00\x1f\x7f\u2028\u2029é😀<&>", Fields: headers.Fields{Headers: map[string]string{"n\"": "v\n"}}, Data: []byte("\b\f\n\r\t\u2028\u2029 \x01é😀")}},
		{"a retried dead letter", broker.Message{Fields: headers.Fields{DeadRetry: true, Headers: map[string]string{}}}},
		{"binary", broker.Message{Fields: headers.Fields{Headers: map[string]string{}}, Data: []byte{0xff, 0xfe, 0, 1}}},
		{"cut in a character", broker.Message{Fields: headers.Fields{Headers: map[string]string{}}, Data: []byte("é")[:1]}},
		{"not UTF-8", broker.Message{Fields: headers.Fields{ID: "a\xff", Headers: map[string]string{}}, Data: []byte("\xed\xa0\x80")}},
		{"many headers", broker.Message{Fields: headers.Fields{Headers: map[string]string{"j": "", "i": "", "h": "", "g": "", "f": "", "e": "", "d": "", "c": "", "b": "", "a": ""}}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, frames := range []bool{false, true} {
				checkEncoding(t, frames, &delivery.Delivery{Token: "k3v9x2m7q4w8r-1a2b", Message: &c.m, Deadline: time.Unix(1795953600, 5)})
			}
		})
	}
}

func FuzzAcks(f *testing.F) {
	for _, s := range []string{
		`[]`, `[{"token":"t","result":"ack"}]`, `[{"token":"t","result":"ack"},{"token":"u","result":"ack"}]`, `[{"token":"\u0041","result":"ack"}]`,
		`[{"token":"t","result":"nack"}]`, `[{"token":"t","result":"ack"},]`, `[{"token":"é","result":"ack"}]`, `[{"token":"t","result":"ack"}]]`, `[{"token":"t","result":"ack"}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		fast, ok := readAcks(string(text))
		if !ok {
			return
		}
		var slow []api.Settlement
		if err := decodeStrict(text, &slow); err != nil || !slices.Equal(fast, slow) {
			t.Fatalf("%q: %v, want %v, %v", text, fast, slow, err)
		}
	})
}
