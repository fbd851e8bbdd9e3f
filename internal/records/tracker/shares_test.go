package tracker

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

func TestLimitsAreReadRegularlyAndSoonAfterTheirSettingChanges(t *testing.T) {
	tracker := newOfflineTracker(t)
	line, err := wire.New(natstest.StartCoreServer(t, 1<<20), "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
	if err != nil {
		t.Fatal(err)
	}
	defer line.Close()
	tracker.Wire = line
	tracker.q.SetJournalBytes(1 << 30)
	now, def := time.Unix(1_800_000_000, 0), *tracker.q.Definition()
	readsAfter := func(d time.Duration) bool {
		now = now.Add(d)
		tracker.q.Define(def)
		tracker.reviewShares(now)
		return tracker.shares.readAt.Equal(now)
	}
	expect.Equal(t, "with a small state and no shares", readsAfter(time.Hour), false)
	def.FairShare.Storage = true
	for _, interval := range []time.Duration{limitsInterval, changingLimitsInterval} {
		expect.Equal(t, "after a change", readsAfter(1), true)
		expect.Equal(t, fmt.Sprint("within ", interval), readsAfter(interval-1), false)
		expect.Equal(t, fmt.Sprint("after ", interval), readsAfter(1), true)
		def.Storage.JournalBytes = 2 << 30
	}
}
