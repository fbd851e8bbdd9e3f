package fairshare

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// tenantQueues are tenants whose messages wait, and a Picker that decides.
type tenantQueues struct {
	p       Picker
	waiting map[string]int
	weights map[string]Weight
}

func newTenantQueues() *tenantQueues {
	return &tenantQueues{waiting: map[string]int{}, weights: map[string]Weight{}}
}

func (l *tenantQueues) arrive(key string, w Weight) { l.publish(key, w, 1) }

func (l *tenantQueues) publish(key string, w Weight, n int) {
	l.waiting[key] += n
	l.weights[key] = w
	l.p.Wake(key, 0)
}

func (l *tenantQueues) next() (string, bool) {
	key, ok := l.p.Next()
	if !ok {
		return "", false
	}
	l.p.Serve(l.weights[key])
	if l.waiting[key]--; l.waiting[key] == 0 {
		l.p.Sleep(key)
	}
	return key, true
}

// take returns how many of the next n turns each key gets.
func (l *tenantQueues) take(n int) map[string]int {
	got := map[string]int{}
	for range n {
		if key, ok := l.next(); ok {
			got[key]++
		}
	}
	return got
}

func TestThreeToOneInEveryWindowOfFour(t *testing.T) {
	l := newTenantQueues()
	l.publish("light", 1000, 1000)
	l.publish("heavy", 3000, 1000)
	var turns []string
	for i := range 1000 {
		key, _ := l.next()
		turns = append(turns, key)
		if heavy := 0; i >= 3 {
			for _, key := range turns[i-3:] {
				if key == "heavy" {
					heavy++
				}
			}
			if heavy != 3 {
				t.Fatalf("%v", turns)
			}
		}
	}
}

// 30,000 of one tenant wait, some are done, then another publishes 10.
func TestSmallBacklogIsNotBehindABigOne(t *testing.T) {
	l := newTenantQueues()
	l.publish("big", One, 30_000)
	l.take(500)
	l.publish("small", One, 10)
	if got := l.take(20)["small"]; got < 9 {
		t.Errorf("%d of the ten within 20 turns", got)
	}
}

// A message is paid for at its own weight, and one that is not valid at that of One.
func TestAMessageIsPaidAtItsWeight(t *testing.T) {
	l := newTenantQueues()
	l.publish("a", One, 1000)
	l.publish("b", One, 1000)
	for _, c := range []struct {
		weight Weight
		want   int // of 100
	}{{One, 50}, {4000, 80}, {250, 20}, {0, 50}, {MaxWeight + 1, 50}, {-1, 50}} {
		l.weights["a"] = c.weight
		if got := l.take(100)["a"]; got < c.want-1 || got > c.want+1 {
			t.Errorf("weight %d: %d of 100 turns, want %d", c.weight, got, c.want)
		}
	}
}

func TestLeadIsMeasuredInTurnsAtWeightOne(t *testing.T) {
	l := newTenantQueues()
	l.publish("heavy", 4*One, 10)
	l.publish("plain", One, 10)
	l.publish("waiting", One, 10)
	l.take(2)
	for key, want := range map[string]float64{"heavy": 0.25, "plain": 1, "waiting": 0, "unknown": 0} {
		if got := l.p.Lead(key); got != want {
			t.Errorf("%s leads by %v turns, want %v", key, got, want)
		}
	}
}

// Of equal passes the key whose message came first is next, whichever woke first; then the keys decide.
func TestTies(t *testing.T) {
	var p Picker
	for _, w := range []struct {
		key   string
		order uint64
	}{{"c", 1}, {"late", 9}, {"b", 7}, {"a", 7}, {"late", 8}, {"changed", 3}, {"changed", 0}} {
		p.Wake(w.key, w.order)
	}
	for _, want := range []string{"changed", "c", "a", "b", "late"} {
		if got, _ := p.Next(); got != want {
			t.Errorf("%q is next, want %q", got, want)
		}
		p.Serve(One)
	}
}

// The rule in the words of DESIGN.md, with passes that are never forgotten while somebody waits, and a linear search.
func TestAgainstTheRule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p Picker
		pass, order, virtual := map[string]float64{}, map[string]uint64{}, 0.0 // order has the keys with work
		best := func() (next string) {
			for key := range order {
				if next == "" || pass[key] < pass[next] || pass[key] == pass[next] && (order[key] < order[next] || order[key] == order[next] && key < next) {
					next = key
				}
			}
			return next
		}
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			key := rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}).Draw(t, "key")
			switch rapid.IntRange(0, 4).Draw(t, "step") {
			case 0, 1:
				if _, ok := order[key]; !ok {
					pass[key] = max(pass[key], virtual)
				}
				order[key] = uint64(rapid.IntRange(0, 3).Draw(t, "order"))
				p.Wake(key, order[key])
			case 2:
				delete(order, key)
				p.Sleep(key)
			default:
				w := rapid.SampledFrom([]Weight{250, 500, 1000, 2000, 4000}).Draw(t, "weight") // whose passes are exact
				if next := best(); next != "" {
					virtual = pass[next]
					pass[next] += float64(One) / float64(w)
				}
				p.Serve(w)
			}
			if len(order) == 0 {
				pass, virtual = map[string]float64{}, 0
			}
			if next, ok := p.Next(); next != best() || ok != (next != "") {
				t.Fatalf("%q is next, want %q", next, best())
			}
		}
	})
}

// Ten thousand tenants come, are served and go, beside one whose backlog never ends: only those in debt are remembered, and not too many.
func TestMemoryFollowsDebts(t *testing.T) {
	l := newTenantQueues()
	l.publish("busy", One, 1<<30)
	for i := range 10_000 {
		l.arrive(fmt.Sprint(i), One)
		l.take(2)
		if len(l.p.keys) > 3 {
			t.Fatalf("%d keys after %d tenants", len(l.p.keys), i)
		}
	}
	for i := range maxDebts + 1000 { // each starts at virtual time, which stands still
		l.arrive(fmt.Sprint("new", i), One)
		l.take(1)
	}
	if n := len(l.p.keys); n > maxDebts+2 {
		t.Errorf("%d debts are remembered", n)
	}
	l.p.Sleep("busy")
	if n := len(l.p.keys); n != 0 {
		t.Errorf("%d keys are left when nobody has work", n)
	}
}

// The numbers do not end, and shares do not notice when their origin moves.
func TestPassesAreRebased(t *testing.T) {
	var p Picker
	p.Wake("light", 0)
	p.Wake("lighter", 0)
	n := map[string]int{}
	for range 30_000 {
		key, _ := p.Next()
		n[key]++
		p.Serve(map[string]Weight{"light": 2, "lighter": 1}[key])
		for _, e := range p.keys {
			if p.virtual > rebaseAbove || e.pass-p.virtual > turnStride {
				t.Fatalf("virtual time is %d, and %s is at %d", p.virtual, e.key, e.pass)
			}
		}
	}
	if n["light"] != 20_000 {
		t.Errorf("%v, want 2 to 1", n)
	}
}

// Where nobody pays, the message that arrived first is next, whoever has had how many turns.
func TestFreeTurnsAreTakenInTheOrderOfArrival(t *testing.T) {
	var p Picker
	next := map[string]uint64{"a": 1, "b": 4, "c": 2} // and so on, by steps
	for key, order := range next {
		p.Wake(key, order)
	}
	for last := uint64(0); last < 300; {
		key, _ := p.Next()
		if next[key] < last {
			t.Fatalf("%s has its turn for message %d, after %d", key, next[key], last)
		}
		last = next[key]
		p.Serve(Free)
		if next[key] += map[string]uint64{"a": 5, "b": 1, "c": 7}[key]; next[key]%3 == 0 {
			p.Sleep(key) // leaving and coming back changes nothing
		}
		p.Wake(key, next[key])
	}
}
