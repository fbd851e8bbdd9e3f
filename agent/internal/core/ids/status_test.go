package ids

import (
	"testing"

	"github.com/fairlead/fairlead/agent/journal"
)

func TestWhichMessagesAVersionFollows(t *testing.T) {
	for name, c := range map[string]struct {
		version journal.Newest
		below   uint64
	}{
		"no version":                          {journal.Newest{}, 0},
		"without a delay":                     {journal.Newest{Seq: 9, Published: 1}, 9},
		"delayed, during its sweep":           {journal.Newest{Handle: "h", Published: 1, Sweep: &journal.Sweep{Below: 4}}, 4},
		"due, during its sweep":               {journal.Newest{Seq: 9, Handle: "h", Published: 1, Sweep: &journal.Sweep{Below: 4}}, 4},
		"first seen when it was due":          {journal.Newest{Seq: 9, Handle: "h", Published: 1, Sweep: &journal.Sweep{}}, 9},
		"due, after its sweep":                {journal.Newest{Seq: 9, Handle: "h", Published: 1}, 0},
		"due, from a leader that never swept": {journal.Newest{Seq: 9, Handle: "h"}, 9},
	} {
		for seq := uint64(1); seq <= 10; seq++ {
			if got := publishedAfter(&c.version, seq); got != (seq < c.below) {
				t.Errorf("%s: follows(%d) is %v", name, seq, got)
			}
		}
	}
}
