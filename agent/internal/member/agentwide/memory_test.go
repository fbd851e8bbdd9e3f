package agentwide

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestTheNeededMemoryEndsTheWarning(t *testing.T) {
	for live := int64(1 << 20); live < 4<<30; live += 7 << 20 {
		needed := MemoryUse{Live: live, Limit: 200 << 20}.Needed()
		if (needed > 0) != (live > 140<<20) || needed > 0 && (MemoryUse{Live: live, Limit: needed * 8 / 10}).Needed() > 0 {
			t.Fatalf("%d MiB of live data need %d MiB", live>>20, needed>>20)
		}
	}
}

func TestTheLimitOfAContainer(t *testing.T) {
	file := filepath.Join(t.TempDir(), "memory.max")
	for text, want := range map[string]int64{"1000\n": 800, "max\n": math.MaxInt64} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := limitByCgroup([]string{file + ".missing", file}); got != want {
			t.Errorf("%q gives %d, want %d", text, got, want)
		}
	}
}
