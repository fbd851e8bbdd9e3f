package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// publishWithPlan publishes a message that names its tenant's plan.
func (s *stream) publishWithPlan(line, plan string) {
	m := s.store(line)
	m.Plan = plan
	s.q.Stored(line, journal.Mark{Seq: m.Seq, At: s.now}, plan)
}

// planned is a definition with two plans.
func planned() config.Queue {
	def := fair(2)
	def.Plans = map[string]config.Plan{"default": {InFlight: 2}, "premium": {InFlight: 4, Weight: 3000}}
	return def
}

// All together never have more than limits.in_flight, and the next one is who would have been without the limit.
func TestInFlightInTotal(t *testing.T) {
	def := fair(2)
	def.Limits.InFlight = 3
	s := newStream(t, def)
	s.publish("p1.a", "p1.a", "p1.b", "p0.c", "p1.b")
	got := s.next(9)
	if names := lines(got); fmt.Sprint(names) != "[p0.c p1.a p1.b]" || s.q.HasWork(s.now) {
		t.Fatalf("got %v", names)
	}
	s.publish("p0.b")
	s.settle(got[1], Nack, 0)
	if names := lines(s.next(9)); fmt.Sprint(names) != "[p0.b]" {
		t.Errorf("then %v", names)
	}
	def.Limits.InFlight = 0
	s.q.Define(def)
	s.list()
	if names := lines(s.next(9)); len(names) != 3 {
		t.Errorf("without a limit: %v", names)
	}
}

// A tenant has what its plan says: by the file, by what a publisher has named last, or by the default one. A new plan acts on what waits,
// and another leader knows it.
func TestPlansOfTenants(t *testing.T) {
	def := planned()
	def.Tenants = map[string]string{"filed": "premium"}
	s := newStream(t, def)
	waiting := func(want string) {
		t.Helper()
		got := s.next(99)
		count := map[string]int{}
		for _, m := range got {
			count[m.Key]++
			s.settle(m, Unused, 0)
		}
		if fmt.Sprint(count) != want {
			t.Errorf("got %v, want %s", count, want)
		}
	}
	for _, key := range []string{"filed", "named", "plain"} {
		s.publish(repeat(3, "p0."+key)...)
		s.publish(repeat(3, "p1."+key)...)
	}
	waiting("map[filed:4 named:2 plain:2]")
	s.publishWithPlan("p1.named", "premium")
	s.publishWithPlan("p1.filed", "default")
	s.publishWithPlan("p1.plain", "unheard-of")
	waiting("map[filed:4 named:4 plain:2]")
	s.restart()
	waiting("map[filed:4 named:4 plain:2]")
	s.publishWithPlan("p0.named", "default")
	waiting("map[filed:4 named:2 plain:2]")
	s.restart() // older messages that name another plan are read again
	waiting("map[filed:4 named:2 plain:2]")
}

// concurrency_per_key is for tenants whose plan sets no in_flight.
func TestPlansBesideACap(t *testing.T) {
	def := fair(1)
	def.ConcurrencyPerKey = 1
	def.Plans = map[string]config.Plan{"heavy": {Weight: 2000}, "broad": {InFlight: 3}}
	def.Tenants = map[string]string{"heavy": "heavy", "broad": "broad"}
	s := newStream(t, def)
	for _, key := range []string{"heavy", "broad", "none"} {
		s.publish(repeat(5, "p0."+key)...)
	}
	if got := strings.Join(lines(s.next(99)), " "); strings.Count(got, "broad") != 3 || strings.Count(got, "heavy") != 1 || strings.Count(got, "none") != 1 {
		t.Errorf("got %s", got)
	}
}

// A weight by command counts before the file's, that before the plan's, that before the message's own. Each acts on what waits.
func TestRanksOfWeights(t *testing.T) {
	def := fair(1)
	s := newStream(t, def)
	for range 500 {
		for _, line := range []string{"p0.a", "p0.b"} {
			m := s.store(line)
			if line == "p0.a" {
				m.Weight = 2 * fairshare.One
			}
			s.q.Stored(line, journal.Mark{Seq: m.Seq, At: s.now}, "")
		}
	}
	of100 := func(what string, want int) {
		t.Helper()
		s.order(12, 4) // turns of the old weight
		if n := strings.Count(s.order(120, 4), "a"); n < want-1 || n > want+1 {
			t.Errorf("%s: of 120, a has had %d, want %d", what, n, want)
		}
	}
	of100("the message's own", 80)
	def.Plans = map[string]config.Plan{"default": {}, "premium": {Weight: 3000}}
	s.q.Define(def)
	s.list()
	s.publishWithPlan("p0.a", "premium")
	of100("the plan's", 90)
	def.FairShare.Weights = map[string]config.Weight{"a": 4000}
	s.q.Define(def)
	s.list()
	of100("the file's", 96)
	s.q.Control(api.QueueControls{Weights: []api.SetWeight{{Key: "a", Weight: 5}}})
	of100("the command's", 100)
}

// Whoever looks for a tenant's messages reads no others, however many those are.
func TestUnfinishedOfATenant(t *testing.T) {
	s := newStream(t, fair(2))
	s.publish(append(repeat(100, "p0.flood"), "p0.a", "p1.a")...)
	key := "a"
	got := s.q.Unfinished(0, &key)
	if len(got) != 1 || got[0].Filter != "p0.a" || got[0].From > 101 {
		t.Errorf("%+v", got)
	}
	if s.ack(s.next(102)); len(s.q.Unfinished(0, &key)) != 0 {
		t.Error("something is left")
	}
}

// The numbers say which limits are why something waits, and none where nothing waits.
func TestWhatIsHeldBack(t *testing.T) {
	def := fair(2)
	def.Limits.InFlight = 4
	def.Plans = map[string]config.Plan{"default": {InFlight: 2}, "slow": {Rate: config.Rate{Starts: 60, Per: time.Hour}}}
	def.Tenants = map[string]string{"slow": "slow"}
	s := newStream(t, def)
	s.now = s.now.Add(time.Hour)
	s.publish(repeat(3, "p0.a")...)
	s.publish("p1.a", "p0.slow", "p0.slow", "p0.b", "p0.b")
	said := func(keys int) (text string) {
		for _, h := range s.q.Numbers(s.now, keys).Held {
			text += fmt.Sprintln(h.Says, h.Because, h.Limit, h.Per)
		}
		return text
	}
	const slow = "slow has 1 job waiting: no more than 60 may start per hour rate 60 hour\n"
	if got := said(9); got != "" {
		t.Errorf("before anything has started: %s", got)
	}
	got := s.next(4)
	if got := said(9); got != "4 jobs are waiting: 4 of 4 in flight in_flight 4 \na has 2 jobs waiting: 2 of 2 in flight in_flight 2 \n"+slow {
		t.Errorf("got %s of %v", got, s.q.state.Out)
	}
	if got := said(1); got != "4 jobs are waiting: 4 of 4 in flight in_flight 4 \na has 2 jobs waiting: 2 of 2 in flight in_flight 2 \n" {
		t.Errorf("with one tenant: %s", got)
	}
	s.ack(got)
	if got := said(9); got != slow {
		t.Errorf("when all is done: %s", got)
	}
	s.now = s.now.Add(time.Minute)
	if got := said(9); got != "" {
		t.Errorf("a minute later: %s", got)
	}
}

// With very many tenants at their limits, each beat asks what holds back the most: only that is put into words.
func TestOfManyHeldBackFewAreTold(t *testing.T) {
	def := fair(1)
	def.ConcurrencyPerKey = 1
	s := newStream(t, def)
	for i := range 1000 {
		s.publish(repeat(2, fmt.Sprint("p0.t", i))...)
	}
	s.next(1000)
	if allocated := testing.AllocsPerRun(1, func() { s.q.HeldBack(s.now, 1) }); allocated > 50 {
		t.Errorf("it allocates %v times", allocated)
	}
}

func TestADueJobDoesNotUndoALaterChangeOfPlan(t *testing.T) {
	def := fair(1)
	def.Plans = map[string]config.Plan{"free": {}, "pro": {}}
	for published, want := range map[time.Duration]string{-time.Minute: "pro", 0: "pro", time.Minute: "free"} {
		s := newStream(t, def)
		s.q.RepeatPlan(s.now, "a", "pro", s.now)
		s.q.RepeatPlan(s.now.Add(time.Hour), "a", "free", s.now.Add(published))
		if got := s.q.PlanOf("a"); got != want {
			t.Errorf("published %v later: the plan is %q, want %q", published, got, want)
		}
	}
}

func TestAPlanThatEveryMessageRepeatsIsJournalledOnce(t *testing.T) {
	s := newStream(t, planned())
	for range 3 {
		s.publishWithPlan("p0.a", "premium")
	}
	s.fill()
	expect.Equal(t, "the operations", len(s.effects().Ops), 1)
}
