package leader

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
	"github.com/fairlead/fairlead/internal/scaletest"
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

// beatRound returns what the leader spends on one second of beats from agents that hold 64 jobs each.
func beatRound(t *testing.T, agents int) time.Duration {
	const each = 64
	w, state := &still{}, journal.NewState()
	var beats []*Request
	for i := range uint64(agents) {
		b := &queue.Beat{Boot: fmt.Sprint("agent", i), Open: 2}
		for seq := i*each + 1; seq <= (i+1)*each; seq++ {
			state.Out[seq] = journal.Running{Line: "p0.a", Delivery: journal.Delivery{Boot: b.Boot, Take: 1}, Attempt: 1}
			b.Held = append(b.Held, queue.Holding{Seq: seq, Take: 1})
		}
		beats = append(beats, &Request{Boot: b.Boot, Beat: b, Peer: Peer{Features: journal.KnownFeatures()}})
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
	tenth, full := beatRound(t, agents/10), beatRound(t, agents)
	scaletest.Report(t, "%v of CPU a second", full.Round(ms/100))
	if full > 50*tenth && full > 50*ms {
		t.Error("the cost of a beat grows with the fleet")
	}
}

// A leader recovers 200,000 jobs that back off, and writes them into a snapshot, in short steps.
func TestNoLongStepWithManyRetries(t *testing.T) {
	if os.Getenv("FAIRLEAD_SLOW") == "" {
		t.Skip("it bounds processor time; set FAIRLEAD_SLOW=1")
	}
	jobs := scaletest.Size(200_000)
	s, state := emptyScene(t), journal.NewState()
	for i := range jobs {
		m := s.srv.store(fmt.Sprint("p0.k", i%100))
		state.Apply(&journal.Op{Kind: journal.Back, Seq: m.seq, Line: m.line, Attempt: 1, Until: epoch.Add(time.Hour), Why: "connection refused"})
	}
	state.Seen = journal.Mark{Seq: uint64(jobs), At: epoch}
	record := journal.Record{Part: &journal.Part{Number: 1, Of: 1, Data: state.Encode()}}
	if _, err := s.srv.append(s.srv.lastJ, record.Encode(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.srv.append(s.srv.lastJ, journal.Beginning(s.srv.lastJ)); err != nil {
		t.Fatal(err)
	}
	s.start(0)
	m, aside := s.agents[0].member, time.Duration(0)
	m.o.aside = func(work, done func()) {
		aside += cpuTime(work)
		done()
	}
	measure := func(what string, over func() bool) {
		longest := time.Duration(0)
		for !over() {
			aside = 0
			took := cpuTime(s.step)
			longest = max(longest, took-aside)
		}
		scaletest.Report(t, "%s: %v", what, longest.Round(ms/100))
		if longest > 50*ms {
			t.Fail()
		}
	}
	measure("recovery", m.Leads)
	anchor := m.lead.log.Anchor()
	m.lead.log.RequestSnapshot()
	measure("snapshot", func() bool { return m.lead.log.Anchor() != anchor })
	measure("idle", func() bool { return s.now > 20*sec })
}
