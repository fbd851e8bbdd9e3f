package queue

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fairlead/fairlead/config"
)

// Whatever happens, a rate lets start exactly what a bucket of tokens would. It is full at first, and a new leader finds it as it was.
func TestRatesAgainstABucket(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := config.Rate{
			Starts: rapid.IntRange(1, 200).Draw(t, "starts"), Per: rapid.SampledFrom([]time.Duration{time.Second, time.Minute, time.Hour}).Draw(t, "per"),
		}
		burst, total := rapid.IntRange(0, 5).Draw(t, "burst"), rapid.Bool().Draw(t, "of all")
		def := config.Queue{Levels: 2, FairShare: config.FairShare{Enabled: rapid.Bool().Draw(t, "fair")}}
		if total {
			burst = max(burst, 1)
			def.Limits.Rate, def.Limits.Burst = rate, burst
		} else {
			def.Plans = map[string]config.Plan{"default": {Rate: rate, Burst: burst}}
		}
		s, pace := newStream(t, def), newTokenBucket(rate, burst)
		every := pace.tokenInterval
		burst = int(pace.fillTime / every)
		tokens, waiting := pace.fillTime, 0 // tokens count as the time that they take to come
		pass := func(d time.Duration) {
			s.now = s.now.Add(d)
			tokens = min(tokens+d, every*time.Duration(burst))
		}
		var held []Taken
		for range rapid.IntRange(1, 50).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				n := rapid.IntRange(1, 20).Draw(t, "n")
				s.publish(repeat(n, "p0.a")...)
				waiting += n
			case 1:
				pass(time.Duration(rapid.Int64Range(0, 3*int64(every)).Draw(t, "later")))
			case 2:
				pass(every)
			case 3:
				if len(held) > 0 { // what is tried again starts again
					s.settle(held[0], Nack, 0)
					held = held[1:]
					waiting++
				}
			case 4:
				if rapid.IntRange(0, 4).Draw(t, "restart") == 0 {
					s.restart()
				} else {
					s.q.Heard(s.now, "b")
					s.q.GiveUp(s.now) // forgets full buckets
				}
			case 5:
				n := rapid.IntRange(1, 10).Draw(t, "take")
				want := min(n, waiting, int(tokens/every))
				got := s.next(n)
				if len(got) != want {
					t.Fatalf("%d have started, and %d may: %s, a burst of %d, %v in the bucket", len(got), want, rate, burst, tokens)
				}
				tokens -= time.Duration(want) * every
				waiting -= want
				held = append(held, got...)
				if next := s.q.Due(s.now); waiting > 0 && tokens < every && next.Sub(s.now) != every-tokens {
					t.Fatalf("the queue wants to be called in %v, and the next one may start in %v", next.Sub(s.now), every-tokens)
				}
			}
		}
	})
}

// Others do not notice that a tenant waits for its rate.
func TestRatesHoldUpNobodyElse(t *testing.T) {
	def := fair(2)
	def.Plans = map[string]config.Plan{"default": {}, "slow": {Rate: config.Rate{Starts: 6, Per: time.Minute}, Burst: 3}}
	def.Tenants = map[string]string{"slow": "slow"}
	s := newStream(t, def)
	s.publish(repeat(100, "p0.slow")...)
	s.publish(repeat(1000, "p1.other")...)
	s.now = s.now.Add(time.Hour)
	if got := s.order(20, 4); strings.Count(got, "slow") != 3 || !strings.HasPrefix(got, "p0.slow p0.slow p0.slow p1.other") {
		t.Errorf("after a pause: %s", got)
	}
	for range 6 {
		s.now = s.now.Add(10 * time.Second)
		if got := s.order(5, 5); !strings.HasPrefix(got, "p0.slow p1.other") || strings.Count(got, "slow") != 1 {
			t.Errorf("then every ten seconds: %s", got)
		}
	}
}

// A tenant that waits for its rate is remembered once, however often the stream is listed, and comes when its time has come.
func TestListingAgainWhileARateBinds(t *testing.T) {
	def := fair(1)
	def.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: 1, Per: time.Hour}}}
	s := newStream(t, def)
	s.publish("p0.a", "p0.a")
	s.order(1, 1)
	s.restart()
	for range 100 {
		s.q.Forget()
		s.list()
	}
	if n := s.q.accounts.refills[0].Len(); n != 1 || len(s.next(2)) > 0 {
		t.Errorf("it is remembered %d times", n)
	}
	s.now = s.now.Add(time.Hour)
	if got := s.next(2); len(got) != 1 {
		t.Errorf("after an hour %d have started", len(got))
	}
}

// Another rate acts on what waits, and nobody waits longer for it than its own pace.
func TestRatesChangeLive(t *testing.T) {
	def := fair(1)
	def.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: 1, Per: time.Hour}}, "fast": {Rate: config.Rate{Starts: 10, Per: time.Second}}}
	def.Limits.Rate = config.Rate{Starts: 1, Per: time.Hour}
	s := newStream(t, def)
	s.now = s.now.Add(time.Hour)
	s.publish(repeat(100, "p0.a")...)
	started := func(what string, want int) {
		t.Helper()
		if got := len(s.next(50)); got != want {
			t.Errorf("%s: %d have started, want %d", what, got, want)
		}
	}
	started("one an hour", 1)
	def.Limits.Rate = config.Rate{}
	s.q.Define(def)
	s.list()
	started("the tenant's rate is left", 0)
	s.publishWithPlan("p0.a", "fast")
	started("ten a second, and none at once", 0)
	s.now = s.now.Add(300 * time.Millisecond)
	started("a moment later", 3)
}

// A tenant that has nothing for a moment does not come back with a full bucket.
func TestARateOutlivesItsTenant(t *testing.T) {
	def := fair(1)
	def.Plans = map[string]config.Plan{"default": {Rate: config.Rate{Starts: 1, Per: time.Hour}}}
	s := newStream(t, def)
	s.now = s.now.Add(2 * time.Hour)
	s.publish("p0.a")
	s.order(1, 1)
	s.now = s.now.Add(time.Minute)
	s.q.GiveUp(s.now)
	s.publish("p0.a")
	if got := s.next(1); len(got) > 0 {
		t.Error("two have started within a minute, and one may in an hour")
	}
}
