package leader

import "testing"

func TestTheNeededMemoryEndsTheWarning(t *testing.T) {
	for live := int64(1 << 20); live < 4<<30; live += 7 << 20 {
		needed := MemoryUse{Live: live, Limit: 200 << 20}.Needed()
		if (needed > 0) != (live > 140<<20) || needed > 0 && (MemoryUse{Live: live, Limit: needed * 8 / 10}).Needed() > 0 {
			t.Fatalf("%d MiB of live data need %d MiB", live>>20, needed>>20)
		}
	}
}
