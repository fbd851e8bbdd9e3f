package world

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/headers"
)

func TestRecentHasExactlyTheLastPayloadsOnce(t *testing.T) {
	const published = 1000
	var r Recent
	for i := range published {
		r.Keep(fmt.Sprint(i), "a", fmt.Appendf(nil, "%03d", i))
	}
	for i := range published {
		h := nats.Header{headers.MsgID: {fmt.Sprint(i)}}
		_, otherSubject := r.take(h, "b", 3)
		_, otherSize := r.take(h, "a", 4)
		data, found := r.take(h, "a", 3)
		_, again := r.take(h, "a", 3)
		if otherSubject || otherSize || again {
			t.Fatalf("job %d was found with another subject: %v, with another size: %v, twice: %v", i, otherSubject, otherSize, again)
		}
		if want := i >= published-256; found != want || found && string(data) != fmt.Sprintf("%03d", i) {
			t.Fatalf("job %d: found %v with %q, want %v", i, found, data, want)
		}
	}
}
