package socket

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// runBurst fills a window with up to most lines, and answers them together after a time for each. It returns how many there were.
func runBurst(t *testing.T, w *window, most int, each time.Duration, stored bool) int {
	t.Helper()
	var tickets []ticket
	for len(tickets) < min(most, w.size) {
		one, err := w.enter(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		tickets = append(tickets, one)
	}
	time.Sleep(time.Duration(len(tickets)) * each)
	for _, one := range tickets {
		w.leave(one, broker.Receipt{Duplicate: !stored}, nil)
	}
	return len(tickets)
}

func TestWindowFitsASlowServer(t *testing.T) {
	for _, each := range []time.Duration{time.Millisecond, 7 * time.Millisecond, 30 * time.Millisecond} {
		for name, before := range map[string]func(*testing.T, *window){
			"nothing":    func(*testing.T, *window) {},
			"a trickle":  func(t *testing.T, w *window) { runBurst(t, w, 1, each, true) },
			"duplicates": func(t *testing.T, w *window) { runBurst(t, w, maxWindow, 0, false) },
		} {
			synctest.Test(t, func(t *testing.T) {
				w := newWindow()
				for range maxWindow {
					before(t, w)
				}
				for range 100 {
					if n := runBurst(t, w, maxWindow, each, true); time.Duration(n)*each >= wire.AnswerWait || n < minWindow {
						t.Fatalf("after %s, %d lines of %v each were under way", name, n, each)
					}
				}
			})
		}
	}
}

func TestWindowOpensForAFastServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow()
		for round := range 20 {
			if n := runBurst(t, w, 2*maxWindow, 10*time.Microsecond, true); round >= 7 && n != maxWindow {
				t.Fatalf("%d lines were under way in round %d, want %d", n, round, maxWindow)
			}
		}
	})
}

func TestAFullWindowWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow()
		var last ticket
		for range initialWindow {
			last, _ = w.enter(t.Context(), false)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		time.AfterFunc(time.Second, func() { w.leave(last, broker.Receipt{Duplicate: true}, nil) })
		if next, err := w.enter(ctx, false); err != nil || next.since.Sub(last.since) != time.Second {
			t.Errorf("a line entered after %v (%v), want it to wait for one to leave", next.since.Sub(last.since), err)
		}
		if _, err := w.enter(ctx, false); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("one line too many: %v", err)
		}
	})
}

func TestSlowGroupsOpenTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWindow()
		w.size = minWindow
		for range 20 {
			tickets := make([]ticket, w.size)
			for i := range tickets {
				tickets[i], _ = w.enter(t.Context(), false)
			}
			time.Sleep(2 * slowLineThreshold) // the groups of other agents come first
			for i, one := range tickets {
				w.leave(one, broker.Receipt{Grouped: i >= 4}, nil) // the first lines of a burst go alone
			}
		}
		if w.size != maxWindow {
			t.Errorf("%d lines may be under way, want %d", w.size, maxWindow)
		}
	})
}

func TestGroupedLinesHaveABoundOfTheirOwn(t *testing.T) {
	w := newWindow()
	admitted := func(grouped bool) (n int) {
		for {
			if _, ok := w.tryEnter(grouped); !ok {
				return n
			}
			n++
		}
	}
	if n := admitted(true); n != maxGroupedLines {
		t.Errorf("%d grouped lines entered, want %d", n, maxGroupedLines)
	}
	for range maxGroupedLines {
		w.leave(ticket{since: time.Now(), load: maxGroupedLines, grouped: true}, broker.Receipt{Grouped: true}, nil)
	}
	if n := admitted(false); n != initialWindow { // each of these takes a sync, so a wide window would flood the server
		t.Errorf("%d other lines entered afterwards, want %d", n, initialWindow)
	}
}
