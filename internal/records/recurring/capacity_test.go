package recurring

import (
	"math"
	"testing"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

func TestOnlyAReplicatedStreamReservesSpaceForProgress(t *testing.T) {
	const used = 1000
	for _, c := range []struct {
		name       string
		replicas   int
		size, free int64
	}{
		{"one server reserves nothing", 1, 16 << 20, 16<<20 - used},
		{"a large stream reserves a sixteenth", 3, 16 << 20, 15<<20 - used},
		{"a small stream reserves two schedules", 2, 256 << 10, 192<<10 - used},
		{"a tiny stream reserves half", 3, 64 << 10, 32<<10 - used},
		{"an unlimited stream is never full", 3, -1, math.MaxInt64},
	} {
		var info wire.StreamInfo
		info.Config.Replicas, info.Config.MaxBytes, info.State.Bytes = c.replicas, c.size, used
		if got := freeBytesIn(&info); got != c.free {
			t.Errorf("%s: %d bytes are free, want %d", c.name, got, c.free)
		}
	}
}
