package harness

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// HighWaterMiB returns the agent's peak resident memory in MiB. It skips the test on systems without /proc.
func HighWaterMiB(a *Agent) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid))
	found := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(text)
	if found == nil {
		a.T.Skip("this system does not tell the memory of a process")
	}
	kib, _ := strconv.Atoi(string(found[1]))
	return kib >> 10
}

// CPUTime returns the processor time that a process has used. It skips the test on systems without /proc.
func CPUTime(t *testing.T, p *Process) time.Duration {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Cmd.Process.Pid))
	if err != nil {
		t.Skip("no /proc here: ", err)
	}
	// What stands in brackets is the program's name, which can hold anything. utime and stime follow as numbers 12 and 13.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	ticks := 0
	for _, f := range fields[11:13] {
		n, err := strconv.Atoi(f)
		if err != nil {
			t.Fatal(err)
		}
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond // the kernel shows hundredths everywhere
}
