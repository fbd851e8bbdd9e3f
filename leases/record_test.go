package leases

import (
	"testing"
	"time"
)

func TestDecode(t *testing.T) {
	r := Record{"me", true, "boot", 5, 17 * time.Second, 15 * time.Second, "new"}
	if got := decode(r.encode()); got != r {
		t.Errorf("decode(encode) = %+v", got)
	}
	if got := decode(nil); !got.absent() {
		t.Errorf("decode(nothing) = %+v", got)
	}
	for _, bad := range []string{"{", "{}", "null", "17", `"x"`, `{"boot":"a","ttl":-1}`, `{"boot":"a","ttl":9000000000000000}`, `{"holder":"a","ttl":10}`} {
		if got := decode([]byte(bad)); !got.held() {
			t.Errorf("decode(%s) = %+v: it must be waited for", bad, got)
		}
	}
}
