package queue

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"
)

// The name in a message may be a slice of all its headers, which a holder must not keep in memory through a long backoff.
func TestHoldersShareOneCopyOfTheirLocksName(t *testing.T) {
	s := newStream(t, fair(1))
	originals := map[*byte]bool{}
	for range 4 {
		originals[unsafe.StringData(s.locked(1, "p0.a", strings.Clone("import-17"), 3).Lock)] = true
	}
	check := func(when string) {
		t.Helper()
		copies := map[*byte]bool{}
		for seq, name := range s.q.state.Locks {
			copies[unsafe.StringData(name)] = true
			if originals[unsafe.StringData(name)] {
				t.Errorf("%s, job %d keeps the name from a message", when, seq)
			}
		}
		if len(s.q.state.Locks) != 3 || len(copies) != 1 {
			t.Errorf("%s, %d holders have %d copies of the name", when, len(s.q.state.Locks), len(copies))
		}
	}
	holders := s.next(9)
	check("at first")
	s.ack(holders[:1])
	s.next(9)
	check("after the blocked job has started")
}

func TestAFreeLockCostsTwoAllocations(t *testing.T) {
	const jobs = 1000
	perJob := func(lockOf func(int) string) float64 {
		s, stored := newStream(t, fair(1)), 0
		return testing.AllocsPerRun(5, func() {
			for range jobs {
				s.locked(1, "p0.a", lockOf(stored), 0)
				stored++
			}
			for left := jobs; left > 0; left -= 50 {
				s.ack(s.next(50))
			}
		}) / jobs
	}
	names := make([]string, 6*jobs) // AllocsPerRun adds a run to warm up
	for i := range names {
		names[i] = fmt.Sprint("doc-", i)
	}
	without, with := perJob(func(int) string { return "" }), perJob(func(i int) string { return names[i] })
	if with-without > 2.5 { // the lock and its name, and a share of the maps' growth
		t.Errorf("a job takes %.2f allocations with a lock, and %.2f without", with, without)
	}
}
