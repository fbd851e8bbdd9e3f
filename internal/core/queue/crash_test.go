package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// A story has each start as attempt/max_attempts, then s for a suspect, a for alone, and + if the job waited for a backoff.
func TestWhatAnAttemptCosts(t *testing.T) {
	ends := map[rune]Settlement{
		'n': {Result: Nack, Delay: Backoff},
		'e': {Result: Lost},
		'b': {Result: Lost, Crashed: true},
		'l': {Result: Lost, Crashed: true, Witness: SawNobody},
		'o': {Result: Lost, Crashed: true, Witness: SawOthers},
		't': {Result: TimedOut, Crashed: true},
		'w': {Result: Lost, Stop: WorkerStop},
		'd': {Result: Lost, Stop: AgentStop},
	}
	for _, c := range []struct {
		name        string
		attempts    int
		ends, story string
	}{
		{"a drain on the last attempt", 1, "ddn", "1/1 2/2 3/3 dead"},
		{"deploys", 3, "wwwwwn", "1/3 2/4 3/5 4/6 5/7 6/8"},
		{"deploys, unprotected", 2, "ww", "1/2 2/2 dead"},
		{"expired leases", 3, "eee", "1/3 2/3 3/3 dead"},
		{"a bystander on its last attempt", 3, "nnbn", "1/3 2/3+ 3/3+ 4/4 dead"},
		{"a bystander, unprotected", 2, "bb", "1/2 2/2a dead"},
		{"a crasher among others", 5, "bbbbbb", "1/5 2/6 3/7s 4/8s 5/9a 6/9a+ dead"},
		{"a crasher by itself", 5, "lllll", "1/5 2/5 3/5a+ 4/5a+ 5/5a+ dead"},
		{"a crasher keeps the excuses of deploys", 3, "wwwwbbll", "1/3 2/4 3/5 4/6 5/7 6/8 7/9s 8/9a+ dead"},
		{"one crash alone may be bad luck", 3, "bbln", "1/3 2/4 3/5s 4/5a+"},
		{"timeouts in a blocked process", 3, "tttttt", "1/3 2/4 3/5s 4/6s 5/7a 6/7a+ dead"},
		{"alone, but beside an abandoned handler", 3, "oooooo", "5/7a 6/8a"},
		{"no limit", 0, "bbw", "1/0 2/0 3/0s"},
		{"no excuses left", 3, strings.Repeat("d", 23), "20/22 21/23 22/23 23/23a dead"},
	} {
		f := newFleet(t, retrying(1, c.attempts), 0, 0)
		f.publish("p0.a")
		var story []string
		waited := ""
		for _, end := range c.ends {
			m := f.next(1)[0]
			story = append(story, fmt.Sprint(m.Attempt, "/", m.MaxAttempts, []string{"", "s", "a"}[m.Isolation], waited))
			f.settleWith(m, ends[end])
			f.failover()
			if waited = ""; !f.q.jobs.IsReady(1) {
				f.now, waited = f.now.Add(time.Second), "+"
			}
		}
		if f.q.state.Back[1].Final == MaxAttempts {
			story = append(story, "dead")
		}
		if got := strings.Join(story, " "); !strings.HasSuffix(" "+got, " "+c.story) {
			t.Errorf("%s: %s; want %s", c.name, got, c.story)
		}
	}
}

func TestHealthyJobsAreClearedInFewRounds(t *testing.T) {
	for _, c := range []struct {
		how                           Settlement
		slots, tenants, kills, rounds int
	}{
		{Settlement{Result: Lost, Stop: WorkerStop}, 8, 1, 2, 1},
		{Settlement{Result: Lost, Crashed: true}, 16, 1, 2, 5},
		{Settlement{Result: Lost, Crashed: true}, 16, 16, 2, 6},
		{Settlement{Result: Lost, Crashed: true}, 256, 3, 2, 6},
	} {
		f := newFleet(t, retrying(1, 3), 1, c.slots)
		f.publish("p0.earlier")
		f.run(time.Second)
		f.length = func(Taken) time.Duration { return 20 * time.Second }
		for i := range c.slots {
			f.publish(fmt.Sprint("p0.t", i%c.tenants))
		}
		for range c.kills {
			f.run(time.Second)
			f.kill(f.workers[0], c.how)
		}
		if f.run(time.Duration(c.rounds)*20*time.Second + time.Second); f.q.state.Finished.Floor() <= f.last || len(f.dead) > 0 {
			t.Errorf("%+v: acked %v, dead %v", c, f.acked, f.dead)
		}
	}
}

func TestALastAttemptNeedsNoEmptyWorker(t *testing.T) {
	s := newStream(t, retrying(1, 3))
	s.publish("p0.killed", "p0.failing")
	killed := s.next(1)[0]
	s.settle(s.next(1)[0], Nack, 0)
	s.settle(s.next(1)[0], Nack, 0)
	s.settleWith(killed, Settlement{Result: Lost, Crashed: true})
	for _, m := range s.expect(2, "") {
		if m.Isolation != journal.Shared {
			t.Errorf("got %+v", m)
		}
	}
}

// Two workers at one agent run 4 s jobs of three tenants, and a fourth sends a crasher every 3 s.
func TestAStreamOfCrashersComesOutOfItsTenantsShare(t *testing.T) {
	for variant := range 48 {
		pick := func(n int) int { i := variant % n; variant /= n; return i }
		fuse := []time.Duration{fleetStep, 500 * time.Millisecond, 2 * time.Second}[pick(3)]
		restart, spread := []time.Duration{200 * time.Millisecond, time.Second}[pick(2)], []uint64{1, 100}[pick(2)]
		backoff, healthy := []time.Duration{100 * time.Millisecond, 5 * time.Second}[pick(2)], pick(2)
		def := fair(1)
		def.FairShare.By, def.Retry = config.ShareByTime, config.Retry{MaxAttempts: 3, Backoff: []time.Duration{backoff}}
		f := newFleet(t, def, 2, 8)
		f.restart, f.workers[1].boot = restart, f.workers[0].boot
		crashers := map[uint64]bool{}
		f.length = func(m Taken) time.Duration {
			if crashers[m.Seq] {
				return fuse
			}
			return 4*time.Second + time.Duration(m.Seq*37%spread)*fleetStep
		}
		f.outcome = func(m Taken) Settlement {
			if crashers[m.Seq] {
				return Settlement{Result: Lost, Crashed: true}
			}
			return Settlement{Result: Ack}
		}
		for range 200 {
			f.publish("p0.a", "p0.b", "p0.c")
		}
		f.run(time.Second)
		for i := range 20 {
			if i == 6 {
				clear(f.useful)
			}
			f.publish("p0.poison")
			crashers[f.last] = true
			f.publish(repeat(healthy, "p0.poison")...)
			f.run(3 * time.Second)
		}
		part := 100 * (f.useful["a"] + f.useful["b"] + f.useful["c"]) / (16 * 42 * time.Second)
		if part < 70 || f.dead["a"]+f.dead["b"]+f.dead["c"] > 0 {
			t.Errorf("fuse %v, restart %v, spread %d, backoff %v, healthy %d: the others have %d %%; dead: %v", fuse, restart, spread, backoff, healthy, part, f.dead)
		}
	}
}

// On a single worker, every isolation period idles all slots.
func TestIsolationTakesOneTenantsShare(t *testing.T) {
	f := newFleet(t, retrying(1, 3), 1, 8)
	f.restart, f.length = time.Second, func(Taken) time.Duration { return 200 * time.Millisecond }
	f.publish(repeat(100, "p0.poison")...)
	for i := range 9000 {
		f.publish(fmt.Sprint("p0.t", i%9))
	}
	f.run(time.Minute)
	clear(f.useful)
	crashes := f.crashes
	f.run(2 * time.Minute)
	var useful time.Duration
	for _, d := range f.useful {
		useful += d
	}
	if part := 100 * useful / (8 * 2 * time.Minute); part < 87 || f.crashes < crashes+5 {
		t.Errorf("nine tenants of ten have %d %% of the time, beside %d crashes", part, f.crashes-crashes)
	}
}
