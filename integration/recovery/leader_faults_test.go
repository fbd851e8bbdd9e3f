//go:build long

package recovery

import (
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// Whoever leads is killed, again and again. Apps outlive their agents and ack at others. Never are more of a key in their hands than
// may be.
func TestTheCapHoldsThroughKillsOfLeaders(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	p := harness.StartPool(t, harness.StartNATS(t), 3, `
queues: [{name: jobs, fair_share: true, concurrency_per_key: 2, ack_wait: 4s}]
capsules: [{name: main, queues: [jobs], concurrency: 10}]
`)
	const keys = 5
	kills := harness.BySize(10, 3)
	count, stop := harness.NewKeyCount(), make(chan struct{})
	// On a busy machine, the short jobs below may never overlap. So one key reaches its cap first.
	total := 2
	for i := range total {
		p.At(0).Publish("jobs", fmt.Sprint(i), "Fairlead-Key", "k0")
	}
	held := p.At(0).App("main").Hold(total)
	for _, d := range held {
		count.Add(d.Key, 1)
	}
	for i, d := range held {
		count.Add(d.Key, -1)
		p.Settle(0, &held[i], api.Settlement{Result: api.Ack})
	}
	var apps sync.WaitGroup
	for i := range 12 {
		apps.Go(func() {
			p.Work(i, stop, func(d *api.Delivery) api.Settlement {
				count.Add(d.Key, 1)
				time.Sleep(20 * time.Millisecond) // the handler's work
				count.Add(d.Key, -1)
				return api.Settlement{Result: api.Ack}
			})
		})
	}
	for range kills {
		for i := range 40 * keys {
			p.At(i).Publish("jobs", fmt.Sprint(total+i), "Fairlead-Key", fmt.Sprint("k", i%keys))
		}
		total += 40 * keys
		harness.Eventually(t, "work flows", harness.Timeout, func() bool { return len(count.Finished()) > total-30*keys })
		p.Kill(p.Leader())
	}
	harness.Eventually(t, "all is done", 2*harness.Timeout, func() bool { return len(count.Finished()) >= total })
	close(stop)
	apps.Wait()
	harness.Equal(t, "messages that were done", len(count.Finished()), total)
	most := 0
	for _, n := range count.Most {
		most = max(most, n)
	}
	harness.Equal(t, "the most in the hands of apps of a key", most, 2)
}

// The same with ordered keys: each key in its order, one at a time, whoever leads.
func TestOrderedKeysThroughKillsOfLeaders(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	p := harness.StartPool(t, harness.StartNATS(t), 3, `
queues: [{name: jobs, ordered_keys: true, ack_wait: 4s}]
capsules: [{name: main, queues: [jobs], concurrency: 10}]
`)
	const keys, each = 8, 40
	kills := harness.BySize(10, 3)
	o := &keyOrder{running: map[string]string{}, failed: map[string]string{}, done: map[string][]string{}, tries: map[string][]int{}, fails: map[string]int{}}
	stop := make(chan struct{})
	var apps sync.WaitGroup
	for i := range 12 {
		apps.Go(func() {
			p.Work(i, stop, func(d *api.Delivery) api.Settlement {
				o.begin(d)
				time.Sleep(5 * time.Millisecond) // the handler's work
				return o.end(d)
			})
		})
	}
	for round := range kills {
		for i := round * each; i < (round+1)*each; i++ {
			for k := range keys {
				name := fmt.Sprintf("k%d-%d", k, i)
				if i%10 == 3 {
					o.mu.Lock()
					o.fails[name] = 1
					o.mu.Unlock()
				}
				p.At(i).Publish("jobs", name, "Fairlead-Key", fmt.Sprint("k", k))
			}
		}
		harness.Eventually(t, "work flows", 2*harness.Timeout, func() bool { return o.finished() > keys*each*round+keys*each/4 })
		p.Kill(p.Leader())
	}
	harness.Eventually(t, "all is done", 3*harness.Timeout, func() bool { return o.finished() >= keys*each*kills })
	close(stop)
	apps.Wait()
	o.check(t, keys)
}

// The leader stands still, another one leads, and the first one goes on: it decides nothing more and says why. What its app had is
// still the app's.
func TestAFrozenLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	p := harness.StartPool(t, harness.StartNATS(t), 3, `
queues: [{name: jobs, ack_wait: 60s}]
capsules: [{name: main, queues: [jobs], concurrency: 10}]
`)
	first := p.Leader()
	frozen, other := p.At(first), p.At(first+1)
	frozen.Publish("jobs", "held")
	held := frozen.App("main").Pull(1, harness.Timeout)
	harness.Equal(t, "what the leader's app has", strings.Join(harness.Payloads(held), " "), "held")

	frozen.Signal(syscall.SIGSTOP)
	from := time.Now()
	for i := range 50 {
		other.Publish("jobs", fmt.Sprint(i))
	}
	harness.Equal(t, "what others get meanwhile", len(other.App("main").Take(50, 5)), 50)
	t.Logf("the others were served %v after the leader stood still", time.Since(from))
	time.Sleep(time.Until(from.Add(time.Duration(harness.BySize(20, 5)) * time.Second)))
	frozen.Signal(syscall.SIGCONT)

	harness.Equal(t, "the ack of the one who held on", frozen.SettleOne(held[0], api.Settlement{Result: api.Ack}), api.StatusOK)
	harness.Eventually(t, "the frozen one says why it does not lead any more", harness.Timeout, func() bool {
		return strings.Contains(frozen.Stderr.String(), "this agent does not lead the queue any more")
	})
	if now := p.Leader(); now == first {
		t.Errorf("%s leads again", p.Settings[first].ID)
	}
	other.Publish("jobs", "last")
	harness.Equal(t, "what comes after that", strings.Join(harness.Payloads(frozen.App("main").Pull(5, harness.Timeout)), " "), "last")
}

// An older copy of the server's folder is put back. What it has is delivered, or was acked; what comes in later is not mixed up with
// what had its numbers before.
func TestAnOlderCopyOfNATS(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	p := harness.StartPool(t, server, 2, `
queues: [{name: jobs, ack_wait: 30s}]
capsules: [{name: main, queues: [jobs], concurrency: 100}]
`)
	publish := func(name string, n int) (want []string) {
		for i := range n {
			want = append(want, fmt.Sprint(name, i))
			harness.Eventually(t, "the message is stored", harness.Timeout, func() bool { _, refused := p.At(i).TryPublish("jobs", want[i]); return refused == nil })
		}
		return want
	}
	publish("done", 10)
	app := p.At(0).App("main")
	app.Take(10, 5)
	app.Flush()
	early := publish("early", 20)
	harness.Eventually(t, "what was acked is noted", harness.Timeout, func() bool { return p.At(0).Queue("jobs").Waiting == 20 })

	copied := harness.TempDir(t)
	server.Kill()
	if out, err := exec.Command("cp", "-a", server.Dir+"/.", copied).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	server.Start()
	publish("late", 30)
	harness.Equal(t, "what comes before the copy is put back", len(app.Take(45, 5)), 45)
	app.Flush()

	server.Kill()
	harness.LogFault(t, "older copy", "nats-server")
	server.Dir = copied
	server.Start()
	more := publish("new", 40)
	want := map[string]bool{}
	for _, name := range append(early, more...) {
		want[name] = true
	}
	harness.Eventually(t, "everything that is there comes", 2*harness.Timeout, func() bool {
		got, err := app.TryPull(10, time.Second)
		if err != nil {
			return false
		}
		for i := range got {
			delete(want, string(got[i].Payload()))
		}
		app.Ack(got...)
		return len(want) == 0
	})
	app.Flush()
	harness.Eventually(t, "nothing is left", harness.Timeout, func() bool { q := p.At(1).Queue("jobs"); return q.Waiting+q.InFlight+q.Delayed == 0 })
}

// journalHandover is a hand-over, as the journal has it.
type journalHandover struct {
	level int
	key   string
	again bool // it was handed out before
}

// followHandovers follows a queue's journal: what was handed out, in this order, term by term.
func followHandovers(t *testing.T, server *harness.NATSServer) (terms func() [][]journalHandover) {
	t.Helper()
	var mu sync.Mutex
	var all [][]journalHandover
	seen := map[uint64]bool{}
	if _, err := server.Connect().Subscribe("fl.j.jobs", func(m *nats.Msg) {
		r, err := journal.Decode(m.Data)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			t.Errorf("a record of the journal: %v", err)
			return
		}
		if r.Lead || len(all) == 0 {
			all = append(all, nil)
		}
		for i := range r.Ops {
			if op := &r.Ops[i]; op.Kind == journal.Out {
				level, key, _ := strings.Cut(strings.TrimPrefix(op.Line, "p"), ".")
				n, err := strconv.Atoi(level)
				if err != nil {
					t.Errorf("the journal says that %q was handed out", op.Line)
				}
				all[len(all)-1] = append(all[len(all)-1], journalHandover{n, key, seen[op.Seq]})
				seen[op.Seq] = true
			}
		}
	}); err != nil {
		t.Fatal(err)
	}
	return func() [][]journalHandover { mu.Lock(); defer mu.Unlock(); return slices.Clone(all) }
}

// Four agents with pulls of 1, 8 and 64: over all together levels are strict, and shares never more than a turn off. While they are
// restarted one after the other, it is so again within two rounds after each change of the leader.
func TestOrderOverFourAgentsAtEveryPullSize(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	p := harness.StartPool(t, server, 4, `
queues: [{name: jobs, priority_levels: 3, fair_share: {enabled: true, weights: {heavy: 3}}}]
capsules: [{name: main, queues: [jobs], concurrency: 1000}]
`)
	terms := followHandovers(t, server)
	const each = 2500
	for level := range 3 {
		for _, key := range []string{"heavy", "light"} {
			p.At(level).Batch("jobs", harness.BatchJobs(each, "x", harness.BatchJob{Key: key, Priority: level})...)
		}
	}
	stop := make(chan struct{})
	var apps sync.WaitGroup
	for i, most := range []int{1, 8, 64, 8} {
		apps.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				app := p.At(i).App("main")
				got, err := app.TryPull(most, 200*time.Millisecond)
				if err != nil {
					time.Sleep(10 * time.Millisecond)
				}
				for k := range got {
					p.Settle(i, &got[k], api.Settlement{Result: api.Ack})
				}
			}
		})
	}
	for i := range 4 {
		before := p.At(i + 1).Queue("jobs").Waiting
		harness.Eventually(t, "work flows", harness.Timeout, func() bool { return p.At(i+1).Queue("jobs").Waiting+1200 < before })
		a := p.At(i)
		a.Stop()
		p.Restart(i)
	}
	close(stop)
	apps.Wait()
	looked := 0
	for _, term := range terms() {
		looked += checkTurns(t, term)
	}
	if looked < 2500 {
		t.Errorf("only %d hand-overs were looked at", looked)
	}
}

// checkTurns checks a term: no level before the one above is empty, and inside a level three heavy ones for a light one, never more than a
// turn off. The first two rounds are left out. It returns how many it looked at.
func checkTurns(t *testing.T, term []journalHandover) (looked int) {
	t.Helper()
	level, heavy, n := 0, 0, 0
	for i, o := range term {
		switch {
		case o.again:
			continue
		case o.level < level:
			t.Fatalf("number %d of %d of a term is of level %d, behind one of level %d", i, len(term), o.level, level)
		case o.level > level:
			level, heavy, n = o.level, 0, 0
		}
		if i < 8 || !slices.ContainsFunc(term[i:], func(later journalHandover) bool { return later.level == level && later.key == "heavy" && !later.again }) {
			continue // one of the two has no more, but for what comes back
		}
		if n++; o.key == "heavy" {
			heavy++
		}
		if looked++; math.Abs(float64(heavy)-0.75*float64(n)) > 1.5 {
			t.Fatalf("%d of %d of level %d were heavy, at number %d of a term: %v", heavy, n, level, i, term[max(i-12, 0):i+1])
		}
	}
	return looked
}
