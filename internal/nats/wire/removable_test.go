package wire

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/bubble"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

// startFaultyStore returns a Wire to a faulty store for the stream S.
func startFaultyStore(t *testing.T) (*Wire, *natstest.FaultyStore) {
	t.Helper()
	nc, store := natstest.StartFaultyStore(t, "S")
	return newWire(t, nc), store
}

func TestARemovalWaitsWhileAnEndOfItIsUnreadable(t *testing.T) {
	for name, c := range map[string]struct {
		span       Span
		unreadable uint64
		want       error
	}{
		"all is well":         {Span{First: 1, Last: 9}, 0, nil},
		"the first message":   {Span{First: 1, Last: 8}, 7, ErrUnreadable},
		"the last message":    {Span{First: 1, Last: 8}, 8, ErrUnreadable},
		"under a filter":      {Span{First: 1, Last: 8, Filter: "s.a"}, 7, ErrUnreadable},
		"an earlier message":  {Span{First: 8, Last: 9}, 7, nil},
		"a later message":     {Span{First: 1, Last: 8}, 9, nil},
		"it was done already": {Span{First: 1, Last: 6}, 7, nil},
	} {
		t.Run(name, func(t *testing.T) {
			w, store := startFaultyStore(t)
			store.Unreadable.Store(c.unreadable)
			if err := w.Removable(t.Context(), "S", c.span); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestFailedReadsDoNotHoldRemovalsForEver(t *testing.T) {
	w, store := startFaultyStore(t)
	want := func(when string, want error) {
		t.Helper()
		if err := w.Removable(t.Context(), "S", Span{First: 1, Last: 9}); !errors.Is(err, want) {
			t.Fatalf("%s: got %v, want %v", when, err, want)
		}
	}
	age := func() { w.holds.until["S"] = w.holds.until["S"].Add(-maxRemovalHold / 2) }

	store.Unreadable.Store(7)
	want("while reads fail", ErrUnreadable)
	age()
	store.Unreadable.Store(0)
	want("when they work again", nil)

	store.Unreadable.Store(7)
	want("when they fail again", ErrUnreadable)
	age()
	want("after half of the longest hold", ErrUnreadable)
	age()
	want("when the message stays damaged", nil)

	store.Refuses.Store(true)
	want("when the read fails for another reason", ErrUnavailable)
	want("at the next try", nil)
}

// Each of the two reads is answered in time, but together they take so long that the stream could be another one by then.
func TestSlowReadsSendTheCallerBackToLook(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, store := startFaultyStore(t)
		store.Delay.Store(int64(AnswerWait * 3 / 5))
		for _, want := range []error{ErrUnavailable, nil} {
			if err := w.Removable(t.Context(), "S", Span{First: 1, Last: 9}); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
	})
}
