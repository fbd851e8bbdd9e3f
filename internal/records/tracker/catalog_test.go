package tracker

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

func TestTheHistoryIsNotTrimmedWhileItCannotBeRead(t *testing.T) {
	tracker := newOfflineTracker(t)
	nc, store := natstest.StartFaultyStore(t, tracker.history.Stream)
	line, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
	if err != nil {
		t.Fatal(err)
	}
	defer line.Close()
	tracker.Wire = line

	store.Unreadable.Store(8)
	if err := tracker.purgeHistory(9); !errors.Is(err, wire.ErrUnreadable) || store.Removals.Load() != 0 {
		t.Fatalf("while the last batch to go cannot be read: %d removals, %v", store.Removals.Load(), err)
	}
	store.Unreadable.Store(9)
	if err := tracker.purgeHistory(9); err != nil || store.Removals.Load() != 1 {
		t.Errorf("while only a batch that stays cannot be read: %d removals, %v", store.Removals.Load(), err)
	}
}
