package logbuffer

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// output blocks each write until the test receives it.
type output chan string

func (o output) Write(p []byte) (int, error) {
	o <- string(p)
	return len(p), nil
}

func TestDroppedLinesAreCountedWhereTheyAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(output)
		w := New(out, 4, func(lines int) { fmt.Fprint(out, "dropped ", lines) })
		write := func(lines ...string) {
			for _, line := range lines {
				fmt.Fprint(w, line) // fmt reuses its buffer, as the logger does
			}
		}
		expect := func(lines ...string) {
			t.Helper()
			for _, want := range lines {
				if got := <-out; got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}
			synctest.Wait()
		}
		write("aa", "bb", "c", "dd")
		expect("aa")
		write("ee", "ff")
		expect("bb", "dropped 2", "ee", "dropped 1")
		write("longer than the limit", "g")
		expect("longer than the limit", "dropped 1")
	})
}

func TestFlushWaitsForTheOutputUntilItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, began := make(output), time.Now()
		w := New(out, 100, nil)
		fmt.Fprint(w, "line")
		time.AfterFunc(3*time.Second, func() { <-out })
		for _, want := range []time.Duration{2 * time.Second, 3 * time.Second, 3 * time.Second} {
			w.Flush(2 * time.Second)
			if got := time.Since(began); got != want {
				t.Errorf("Flush returned at %v, want %v", got, want)
			}
		}
	})
}
