package queue

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// What users are promised of priorities, shares, order and retries, as far as it is decided here. More is in stream_test.go.

func TestMixedLevels(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 3, LevelNames: []string{"high", "medium", "low"}})
	s.publish("low._", "high._", "medium._", "low._", "high._")
	if got := s.order(5, 64); got != "high._ high._ medium._ low._ low._" {
		t.Errorf("got %s", got)
	}
}

// Levels can be switched on for a queue that holds messages. Those without a priority follow the default; those of a level that is gone
// are served as the lowest one.
func TestLevelsOfFilledQueue(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 1})
	s.publish(repeat(10_000, "d._")...)
	s.order(10, 1)
	def := s.q.def
	def.Levels, def.DefaultPriority = 3, 1
	s.q.Define(def)
	s.list()
	s.publish("p0._", "p2._")
	if got := s.order(2, 1); got != "p0._ d._" {
		t.Errorf("three levels: got %s", got)
	}
	def.Levels, def.DefaultPriority = 2, 0
	s.q.Define(def)
	s.list()
	got := strings.Fields(s.order(20_000, 64))
	if len(got) != 9990 || got[len(got)-1] != "p2._" {
		t.Errorf("two levels: %d came, the last is %v", len(got), got[len(got)-1:])
	}
}

// A message that came back keeps its level, and comes before those that nobody had: with fair share, before those of its tenant.
func TestReturnedFirst(t *testing.T) {
	for _, share := range []bool{true, false} {
		s := newStream(t, config.Queue{Levels: 2, FairShare: config.FairShare{Enabled: share}})
		s.publish("p1.a", "p1.a", "p1.a")
		got := s.next(1)
		s.settle(got[0], Nack, 0)
		s.publish("p0.b")
		if next := s.next(3); next[0].Line != "p0.b" || next[1].Seq != 1 || next[1].Attempt != 2 || next[2].Seq != 2 {
			t.Errorf("share %t: got %v", share, lines(next))
		}
	}
}

// An app that comes too late is not told that its message was acked or rejected: it comes again.
func TestTooLate(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a")
	m := s.next(1)[0]
	token := s.q.state.Out[m.Seq].Token()
	s.settle(m, Lost, 0)
	for result, want := range map[Result]Status{Ack: Expired, Reject: Expired, Nack: OK} {
		if st := s.q.Settle(s.now, &Settlement{Seq: m.Seq, Delivery: token, Result: result}); st != want {
			t.Errorf("%s: %s, want %s", result, st, want)
		}
	}
	if got := s.next(1); len(got) != 1 || got[0].Attempt != 2 {
		t.Errorf("then %+v", got)
	}
}

// When high and medium both flood, low still has its turns: one in 121.
func TestGuardHelpsEachLevel(t *testing.T) {
	def := fair(3)
	def.StarvationGuard = 10
	s := newStream(t, def)
	s.publish(repeat(1500, "p0.a")...)
	s.publish(repeat(1500, "p1.a")...)
	s.publish(repeat(100, "p2.a")...)
	got := strings.Fields(s.order(1210, 8))
	count := map[string]int{}
	for _, line := range got {
		count[line]++
	}
	if fmt.Sprint(count) != "map[p0.a:1100 p1.a:100 p2.a:10]" {
		t.Errorf("got %v", count)
	}
}

// The oldest waiting message can be one that came back.
func TestOldestCameBack(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 2})
	s.publish("p1._", "p1._")
	s.settle(s.next(1)[0], Nack, 0)
	s.q.Due(s.now)
	if _, r, known := s.q.Oldest(1); known || r != (Read{From: 1, Max: 1}) {
		t.Errorf("it is known: %t, or told by %+v", known, r)
	}
	if _, _, known := s.q.Oldest(0); !known {
		t.Error("there is one in a level without messages")
	}
}

// More tenants than credit: each has the same. Without shares it is the order of arrival, and this check says so.
func TestMoreTenantsThanCredit(t *testing.T) {
	spread := func(share bool) (least, most int) {
		s := newStream(t, config.Queue{Levels: 1, FairShare: config.FairShare{Enabled: share}})
		for k := range 20 {
			s.publish(repeat(100, fmt.Sprintf("p0.t%d", k))...)
		}
		count := make([]int, 20)
		for _, line := range strings.Fields(s.order(400, 8)) {
			k := 0
			_, _ = fmt.Sscanf(line, "p0.t%d", &k)
			count[k]++
		}
		return slices.Min(count), slices.Max(count)
	}
	if least, most := spread(true); least < 19 || most > 21 {
		t.Errorf("of 400, tenants have had %d to %d", least, most)
	}
	if least, most := spread(false); least > 0 || most < 100 {
		t.Errorf("in the order of arrival the check sees %d to %d", least, most)
	}
}

// A tenant that was away gets no burst, and one that comes and goes no more than its share.
func TestNoBurst(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish(repeat(2000, "p0.steady")...)
	s.order(500, 8)
	flapping := 0
	for range 100 { // it comes with one message whenever the last one is done
		s.publish("p0.flaps")
		flapping += strings.Count(s.order(2, 1), "flaps")
	}
	if flapping > 101 {
		t.Errorf("of 200, the one that comes and goes has had %d", flapping)
	}
	s.publish(repeat(200, "p0.idle")...)
	if n := strings.Count(s.order(100, 8), "idle"); n > 51 {
		t.Errorf("of 100, the one that was away has had %d", n)
	}
}

// Another message's long delay holds nobody up, unless keys are ordered.
func TestDelaysOfOthers(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		s := newStream(t, config.Queue{Levels: 1, OrderedKeys: ordered})
		s.publish("p0.a", "p0.a", "p0.b")
		s.settle(s.next(1)[0], Nack, 24*time.Hour)
		want := "p0.a p0.b"
		if ordered {
			want = "p0.b"
		}
		if got := s.order(9, 9); got != want {
			t.Errorf("ordered %t: got %s, want %s", ordered, got, want)
		}
	}
}

// What counts as an attempt: a nack, and an app or an agent that went away with the message. What nobody had does not.
func TestAttempts(t *testing.T) {
	for result, attempt := range map[Result]int{Nack: 2, Lost: 2, Unused: 1} {
		s := newStream(t, fair(1))
		s.publish("p0.a")
		s.settle(s.next(1)[0], result, 0)
		s.restart()
		if got := s.next(1); len(got) != 1 || got[0].Attempt != attempt {
			t.Errorf("after %s: got %+v", result, got)
		}
	}
}

// Delays and attempts survive another leader.
func TestRetrySurvives(t *testing.T) {
	s := newStream(t, config.Queue{Levels: 1, Retry: config.Retry{MaxAttempts: 2}})
	s.publish("p0.a")
	s.settle(s.next(1)[0], Nack, time.Minute)
	s.restart()
	s.now = s.now.Add(time.Minute - 1)
	if got := s.next(1); len(got) > 0 {
		t.Errorf("%v came too soon", lines(got))
	}
	s.now = s.now.Add(1)
	s.settle(s.next(1)[0], Nack, 0)
	s.restart()
	if d := takeAndReset(&s.effects().GivenUp); len(d) != 1 {
		t.Errorf("givenUp: %v", d)
	}
}

// Very many messages can come back at once, when what their handlers need is away for a while. Each is read once, and few are in memory.
func TestManyComeBackAtOnce(t *testing.T) {
	longtest.Only(t)
	const all = 20_000
	for _, tenants := range []int{1, 1000} {
		s := newStream(t, fair(1))
		for i := range all {
			s.publish(fmt.Sprintf("p0.t%d", i%tenants))
		}
		for i, m := range s.next(all) {
			s.settle(m, Nack, time.Minute-time.Duration(i)) // the last one is due first
		}
		s.now, s.reads = s.now.Add(time.Minute), 0
		for _, m := range s.messages {
			m.Size = maxRereadBytes / 100
		}
		for seq := uint64(1); seq <= all; seq++ {
			got := s.next(1)
			if len(got) != 1 || got[0].Seq != seq {
				t.Fatalf("%d tenants: %v came, not %d", tenants, got, seq)
			}
			if s.ack(got); len(s.q.rereads.fetched) > 110 {
				t.Fatalf("%d tenants: %d messages are in memory", tenants, len(s.q.rereads.fetched))
			}
		}
		if s.reads != all || s.q.rereads.size != 0 {
			t.Errorf("%d tenants: there were %d reads for %d messages; %d bytes are left", tenants, s.reads, all, s.q.rereads.size)
		}
	}
}

// When very many are due at the same time, in any order, the leader goes on soon: none of them costs much more than one of few. What counts is
// the processor's time.
func TestVeryManyAreDueAtOnce(t *testing.T) {
	longtest.Only(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	worked := func() int64 { // the user time of getrusage follows the kernel's ticks, and can stand still for a whole step
		var used unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used); err != nil {
			t.Fatal(err)
		}
		return used.Nano()
	}
	each := func(n int) int64 {
		state := journal.NewState()
		for i := range n {
			state.Back[uint64(i+1)] = journal.Returned{Line: "p0.a", Until: start.Add(time.Duration(i * 7919 % n))}
		}
		q := New(fair(1), state, start.Add(-1), nil)
		began := worked()
		q.Due(start.Add(time.Hour))
		return (worked() - began) / int64(n)
	}
	if few, many := each(10_000), each(160_000); many > 5*few {
		t.Errorf("of few each takes %d ns, of many %d", few, many)
	}
}

// A dead letter tells all of why its message failed. Of what is tried again the journal has the beginning: there can be very many, with
// long errors.
func TestWhyIsKeptOfTheGivenUp(t *testing.T) {
	s := newStream(t, fair(1))
	s.publish("p0.a", "p0.a")
	why := "no connection " + strings.Repeat("é", 500)
	for i, m := range s.next(2) {
		s.q.Settle(s.now, &Settlement{Seq: m.Seq, Delivery: s.q.State().Out[m.Seq].Delivery, Result: []Result{Nack, Reject}[i], Delay: time.Hour, Reason: why})
	}
	short := s.q.State().Back[1].Why
	if !strings.HasPrefix(short, "no connection é") || len(short) > 60 || !utf8.ValidString(short) || s.q.State().Back[2].Why != why {
		t.Errorf("tried again: %q, given up: %q", short, s.q.State().Back[2].Why)
	}
}
