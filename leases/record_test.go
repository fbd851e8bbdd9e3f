package leases

import (
	"encoding/json"
	"testing"
	"time"
)

func TestDecode(t *testing.T) {
	r := Record{"me", true, "boot", 5, 17 * time.Second, 15 * time.Second, "new", 100}
	if got := decode(r.encode()); got != r {
		t.Errorf("decode(encode) = %+v", got)
	}
	if got := decode(nil); !got.absent() {
		t.Errorf("decode(nothing) = %+v", got)
	}
	for _, bad := range []string{"{", "{}", "null", "17", `"x"`, `{"boot":"a","ttl":-1}`, `{"boot":"a","ttl":9000000000000000}`, `{"holder":"a","ttl":10}`, `{"boot":"a","ttl":10,"fence":1,"reserved":2}`} {
		if got := decode([]byte(bad)); !got.held() {
			t.Errorf("decode(%s) = %+v: it must be waited for", bad, got)
		}
	}
}

// The holder's clock is a day ahead, so the next claim gets its fence from the record.
func TestTheNextFenceIsAboveTheReservedOnes(t *testing.T) {
	const reserved = 100
	now := time.Unix(2e9, 0)
	claim := func(now time.Time, s Seen) Record {
		m := New(Config{ID: "a", Boot: now.String(), TTL: 10 * time.Second, Reserved: reserved}, func(int64) int64 { return 0 }, now)
		m.Want(now)
		m.ReadDone(now, m.Actions()[0].Request, s, nil)
		return m.Actions()[0].Record
	}
	first := claim(now.Add(24*time.Hour), Seen{})
	first.Released = true
	var older struct{ Fence uint64 } // all that 1.1.0 reads
	if err := json.Unmarshal(first.encode(), &older); err != nil || older.Fence != first.Fence+reserved {
		t.Errorf("an older version reads the fence %d, want %d (%v)", older.Fence, first.Fence+reserved, err)
	}
	if next := claim(now, Seen{Revision: 1, Record: decode(first.encode())}); next.Fence != first.Fence+reserved+1 {
		t.Errorf("the fence %d follows %d", next.Fence, first.Fence)
	}
}
