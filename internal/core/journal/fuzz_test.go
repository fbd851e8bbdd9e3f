package journal

import (
	"errors"
	"testing"
	"time"
)

// Whatever stands in a journal, reading it neither panics nor takes more memory than the text can stand for, and what was read once is
// read the same again.
func FuzzDecode(f *testing.F) {
	at := time.UnixMicro(base).UTC()
	r := Record{Writing: Writing{"b1", 7}, Term: 3, Lead: true, Agent: "a", From: 5, Seen: Mark{9, at}, Part: &Part{1, 2, 0, []byte(`{"v":1}`)}, Ops: []Op{
		{Kind: Out, Seq: 8, Line: "p0.a", Delivery: Delivery{"b1", 2}, Attempt: 2}, {Kind: Done, Seq: 7, Why: Acked}, {Kind: Clean, Seq: 7, Line: "p0.>", Seqs: []uint64{9}},
		{Kind: Back, Seq: 8, Line: "p0.a", Until: at, Final: "rejected"}, {Kind: Cut, Seq: 9}, {Kind: Plan, Seq: 9, Line: "a", Why: "free"}, {Kind: Begin, Seq: 9, Line: "p0.>"},
	}}
	f.Add(r.Encode(nil))
	f.Add([]byte(`{"v":2}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := Decode(data)
		if err != nil {
			return
		}
		state := NewState()
		for i := range r.Ops {
			state.Apply(&r.Ops[i])
		}
		if _, err := Decode(r.Encode(nil)); err != nil {
			t.Errorf("what was read cannot be written: %v", err)
		}
	})
}

func FuzzDecodeState(f *testing.F) {
	s := NewState()
	s.Finished.Raise(base)
	s.Apply(&Op{Kind: Out, Seq: base + 1, Line: "p0.a", Delivery: Delivery{"b1", 2}, Attempt: 1})
	s.Apply(&Op{Kind: Done, Seq: base + 3, Line: "p1.b", Why: Purged})
	s.Apply(&Op{Kind: Back, Seq: base + 4, Line: "p0.a", Attempt: 1, Why: "boom"})
	f.Add(s.Encode())
	f.Add([]byte(`{"v":1,"floor":18446744073709551615,"finished":[1,18446744073709551615]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := DecodeState(data)
		if err != nil {
			return
		}
		first := s.Encode()
		again, err := DecodeState(first)
		if err != nil {
			t.Fatalf("what was read cannot be written: %v", err)
		}
		if second := again.Encode(); string(first) != string(second) {
			t.Errorf("wrote\n%s\nthen\n%s", first, second)
		}
	})
}

func TestDamagedState(t *testing.T) {
	for _, text := range []string{`{"v":1,"finished":[1,9000000000000000000]}`, `{"v":1,"finished":[18446744073709551615,2]}`, `{"v":1`, `{"v":2}`} {
		if _, err := DecodeState([]byte(text)); err == nil {
			t.Errorf("%s was read", text)
		} else if text == `{"v":2}` && !errors.Is(err, ErrVersion) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
