package leader

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// cpuTime returns the processor time that f takes on its own thread, which other programs hardly change.
func cpuTime(f func()) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
	f()
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
	return time.Duration(after.Nano() - before.Nano())
}

// heartbeatRound returns what the leader spends on one second of beats from agents that hold 64 jobs each.
func heartbeatRound(t *testing.T, agents int) time.Duration {
	const each = 64
	w, state := &stubWorld{}, journal.NewState()
	var beats []*Request
	for i := range uint64(agents) {
		b := &queue.Beat{Boot: fmt.Sprint("agent", i), Open: 2}
		for seq := i*each + 1; seq <= (i+1)*each; seq++ {
			state.Out[seq] = journal.Running{Line: "p0.a", Boot: b.Boot, Take: 1, Attempt: 1}
			b.Held = append(b.Held, queue.Holding{Seq: seq, Take: 1})
		}
		beats = append(beats, &Request{Boot: b.Boot, Beat: b, Peer: Peer{Features: ownAbilities}})
	}
	l, least, answers := leaderOf(w, state), time.Hour, 0
	for range 5 {
		least = min(least, cpuTime(func() {
			for _, r := range beats {
				l.Handle(r, func(*Answer) { answers++ }, nil)
			}
			l.tick()
			w.settle()
		}))
	}
	if answers != 5*agents || len(state.Out) != agents*each {
		t.Fatalf("%d answers, and %d jobs are out", answers, len(state.Out))
	}
	return least
}

// Ten times the agents would cost a hundred times as much if each beat looked at all deliveries.
func TestBeatsOfAThousandAgents(t *testing.T) {
	agents := scaletest.Size(1000)
	tenth, full := heartbeatRound(t, agents/10), heartbeatRound(t, agents)
	scaletest.Report(t, "%v of CPU a second", full.Round(ms/100))
	if full > 50*tenth && full > 50*ms {
		t.Error("the cost of a beat grows with the fleet")
	}
	if timed() && full > 50*ms {
		t.Error("beats take more than 50 ms a second")
	}
}
