package node

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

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
