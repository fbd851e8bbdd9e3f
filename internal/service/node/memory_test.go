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

func TestTheLimitOfASystemdUnit(t *testing.T) {
	mount := t.TempDir()
	for file, limit := range map[string]string{
		"memory.max": "9000", "a.slice/memory.max": "2000", "a.slice/low.service/memory.max": "1000",
		"a.slice/high.service/memory.max": "5000", "memory/old.service/memory.limit_in_bytes": "3000",
	} {
		file = filepath.Join(mount, file)
		os.MkdirAll(filepath.Dir(file), 0o700)
		os.WriteFile(file, []byte(limit), 0o600)
	}
	for membership, want := range map[string]int64{
		"0::/a.slice/low.service\n": 800, "0::/a.slice/high.service\n": 1600, "5:cpu:/x\n4:memory:/old.service\n0::/\n": 2400,
		"0::/not/mounted/here\n": 7200, "": 7200,
	} {
		if got := limitByCgroup(limitFilesOf(mount, membership)); got != want {
			t.Errorf("%q gives %d, want %d", membership, got, want)
		}
	}
}
