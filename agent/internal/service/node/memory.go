package node

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/internal/member/agentwide"
)

const (
	// goShare is the part of a container's limit that Go can use. The chart sets GOMEMLIMIT to it.
	goShare = 0.8
	// memoryInterval is how long a measurement is reused.
	memoryInterval = time.Second
)

// cgroupLimitFiles hold a container's memory limit under cgroup v2 and v1.
var cgroupLimitFiles = []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"}

// memoryMeter measures the process's memory for all members of an agent. It is safe for concurrent use. The zero value is
// ready to use.
type memoryMeter struct {
	mu     sync.Mutex
	at     time.Time
	latest agentwide.MemoryUse
}

// use returns a recent measurement.
func (m *memoryMeter) use(now time.Time) agentwide.MemoryUse {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.at) >= memoryInterval {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		m.at, m.latest = now, agentwide.MemoryUse{Live: int64(live[0].Value.Uint64()), Limit: min(debug.SetMemoryLimit(-1), limitByCgroup(cgroupLimitFiles))}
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
