package world

import (
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
)

func TestARunEndsAtAGapOrAStepBack(t *testing.T) {
	var messages []*queue.Message
	for i, ms := range []int64{0, 100, 599, 1099, 1100, 900, 901} {
		messages = append(messages, &queue.Message{Seq: uint64(i + 1), Stored: time.UnixMilli(ms)})
	}
	var got []uint64
	for _, m := range runEnds(messages) {
		got = append(got, m.Seq)
	}
	if want := []uint64{3, 5, 7}; !slices.Equal(got, want) {
		t.Errorf("runs end at %v, want %v", got, want)
	}
}
