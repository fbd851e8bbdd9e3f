package agentwide

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// goShare is the part of a container's limit that Go can use. The chart sets GOMEMLIMIT to it.
	goShare = 0.8
	// crowdedShare is the part of Go's limit above which live data leaves too little room for garbage and for a failover.
	crowdedShare = 0.7
	// memoryStep rounds the recommended limit, so that it does not change all the time.
	memoryStep = 64 << 20
	// memoryInterval is how long a measurement is reused.
	memoryInterval = time.Second
)

// cgroupLimitFiles hold a container's memory limit under cgroup v2 and v1.
var cgroupLimitFiles = []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"}

// MemoryUse is a measurement of the process's memory, in bytes.
type MemoryUse struct {
	Live  int64 // what the last garbage collection has left
	Limit int64 // GOMEMLIMIT, or Go's part of the container's limit if that is less
}

// Needed returns the memory limit that the container should have, or 0 if the current limit leaves enough room.
func (u MemoryUse) Needed() int64 {
	if float64(u.Live) <= crowdedShare*float64(u.Limit) {
		return 0
	}
	return (2*u.Live/memoryStep + 1) * memoryStep
}

// Memory measures the process's memory for all members of an agent. It is safe for concurrent use. The zero value is
// ready to use.
type Memory struct {
	mu     sync.Mutex
	at     time.Time
	latest MemoryUse
}

// Use returns a recent measurement. A nil Memory returns zeros.
func (m *Memory) Use(now time.Time) MemoryUse {
	if m == nil {
		return MemoryUse{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.at) >= memoryInterval {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		m.at, m.latest = now, MemoryUse{int64(live[0].Value.Uint64()), min(debug.SetMemoryLimit(-1), limitByCgroup(cgroupLimitFiles))}
	}
	return m.latest
}

// limitByCgroup returns Go's part of the limit in the first of the files that has one.
func limitByCgroup(files []string) int64 {
	for _, file := range files {
		text, _ := os.ReadFile(file) // a missing file means no limit, as does the word "max"
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
			return int64(goShare * float64(limit))
		}
	}
	return math.MaxInt64
}
