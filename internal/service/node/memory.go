package node

import (
	"math"
	"os"
	"path"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/leader"
)

const (
	// goShare is the part of a container's limit that Go can use. The chart sets GOMEMLIMIT to it.
	goShare = 0.8
	// memoryInterval is how long a measurement is reused.
	memoryInterval = time.Second
)

// memoryMeter measures the process's memory for all members of an agent. It is safe for concurrent use. The zero value is
// ready to use.
type memoryMeter struct {
	mu     sync.Mutex
	at     time.Time
	latest leader.MemoryUse
}

// use returns a recent measurement.
func (m *memoryMeter) use(now time.Time) leader.MemoryUse {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.at) >= memoryInterval {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		m.at, m.latest = now, leader.MemoryUse{Live: int64(live[0].Value.Uint64()), Limit: min(debug.SetMemoryLimit(-1), limitByCgroup(cgroupLimitFiles()))}
	}
	return m.latest
}

// cgroupLimitFiles lists the files that can hold the process's memory limit.
var cgroupLimitFiles = sync.OnceValue(func() []string {
	membership, _ := os.ReadFile("/proc/self/cgroup") // without it, only the root is read
	return limitFilesOf("/sys/fs/cgroup", string(membership))
})

// limitFilesOf returns the memory limit files of a process's cgroup and of all its ancestors, under cgroup v2 and v1.
// membership is the content of /proc/self/cgroup. A container has its limit at the root, and a systemd unit below it.
func limitFilesOf(mount, membership string) []string {
	v2, v1 := "/", "/"
	for line := range strings.Lines(membership) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case fields[1] == "":
			v2 = fields[2]
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			v1 = fields[2]
		}
	}
	return append(filesUpToRoot(mount, v2, "memory.max"), filesUpToRoot(mount+"/memory", v1, "memory.limit_in_bytes")...)
}

// filesUpToRoot returns the path of the named file in a cgroup and in each of its ancestors.
func filesUpToRoot(mount, cgroup, name string) (files []string) {
	for dir := path.Join("/", cgroup); dir != "/"; dir = path.Dir(dir) {
		files = append(files, path.Join(mount, dir, name))
	}
	return append(files, path.Join(mount, name))
}

// limitByCgroup returns Go's part of the lowest limit in the files.
func limitByCgroup(files []string) int64 {
	lowest := int64(math.MaxInt64)
	for _, file := range files {
		text, _ := os.ReadFile(file) // a missing file means no limit, as does the word "max"
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
			lowest = min(lowest, int64(goShare*float64(limit)))
		}
	}
	return lowest
}
