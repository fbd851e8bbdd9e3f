package bench

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of the times in /proc. Linux fixes it for programs, whatever the kernel's own rate is.
const clockTick = 10 * time.Millisecond

// childrenCPU returns the CPU time that this process's running children have used: the servers, the agents and the
// workers. It returns 0 on a system without Linux's /proc.
func childrenCPU() (total time.Duration) {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path) // the process may have ended
		if parent, used := parseStat(stat); parent == os.Getpid() {
			total += used
		}
	}
	return total
}

// parseStat returns a process's parent and CPU time from its file stat in /proc, or zeros if stat is too short.
func parseStat(stat []byte) (parent int, used time.Duration) {
	const parentField, userField, systemField = 1, 11, 12 // after the program's name, which may contain anything
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= systemField {
		return 0, 0
	}
	parent, _ = strconv.Atoi(fields[parentField])
	user, _ := strconv.Atoi(fields[userField])
	system, _ := strconv.Atoi(fields[systemField])
	return parent, time.Duration(user+system) * clockTick
}

// recordCPU stores the CPU time of one job of case c, and returns it with its ratio to the baseline's. It returns nothing
// if the time could not be measured.
func (b *bench) recordCPU(c Case, perJob time.Duration) []Value {
	b.cpu[c.Name] = float64(perJob)
	if perJob <= 0 {
		return nil
	}
	values := []Value{{float64(perJob), "cpu-ns"}}
	if theirs := b.cpu[c.baselineName()]; theirs > 0 {
		values = append(values, Value{float64(perJob) / theirs, timeRatio + "baseline-cpu"})
	}
	return values
}
