package fairshare

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// worstLead runs random keys, of which the first always waits and the others come and go. It returns the largest lead of any key over
// the first in any interval, as a part of the bound in DESIGN.md. choose may overrule the picker.
func worstLead(seed uint64, choose func(key int) int) (worst float64) {
	type key struct {
		weight, length, running, most int
		used, low, lead               float64
	}
	type job struct {
		key, began, ends int
		ticket           Ticket
	}
	const step = 50 * Microseconds(1e3)
	random := rand.New(rand.NewPCG(seed, 1))
	keys, slots := make([]key, 2+random.IntN(5)), 1<<random.IntN(5)
	var p TimePicker
	for i := range keys {
		keys[i] = key{weight: 1 + random.IntN(4), length: 1 << random.IntN(7)}
		p.Wake(0, strconv.Itoa(i), uint64(i))
	}
	var running []job
	for tick := range 5000 {
		now := Microseconds(tick) * step
		running = slices.DeleteFunc(running, func(j job) bool {
			if j.ends == tick {
				keys[j.key].running--
				p.End(now, strconv.Itoa(j.key), j.ticket, Microseconds(tick-j.began)*step)
			}
			return j.ends == tick
		})
		if other := strconv.Itoa(1 + random.IntN(len(keys)-1)); random.IntN(4) == 0 {
			p.Sleep(other)
		} else {
			p.Wake(now, other, uint64(tick))
		}
		for len(running) < slots {
			name, _ := p.Next(now)
			i, _ := strconv.Atoi(name)
			i = choose(i)
			k := &keys[i]
			k.running++
			k.most = max(k.most, k.running)
			running = append(running, job{i, tick, tick + 1 + random.IntN(k.length), p.Start(now, strconv.Itoa(i), Weight(k.weight)*One)})
		}
		for i := range keys {
			k := &keys[i]
			k.used += float64(k.running) / float64(k.weight)
			k.low = min(k.low, k.used-keys[0].used)
			k.lead = max(k.lead, k.used-keys[0].used-k.low)
		}
	}
	inHand := func(k key) float64 { return float64(k.most*k.length) / float64(k.weight) }
	deposit := 0.0
	for _, k := range keys {
		deposit = max(deposit, float64(k.most)*float64(Microseconds(1e6)/step)/float64(k.weight)+inHand(k)/depositDivisor)
	}
	for _, k := range keys {
		worst = max(worst, k.lead/(2*inHand(k)+inHand(keys[0])+2*deposit))
	}
	return worst
}

func TestNobodyOutrunsAWaitingKeyInTime(t *testing.T) {
	turn, control := 0, 0.0
	for seed := range uint64(40) {
		if lead := worstLead(seed, func(key int) int { return key }); lead > 1 {
			t.Errorf("seed %d: a lead of %.2f times the bound", seed, lead)
		}
		control = max(control, worstLead(seed, func(int) int { turn++; return turn % 2 }))
	}
	if control <= 1 {
		t.Error("taking turns stays within the bound, so the check cannot fail")
	}
}

// Years on a thousand slots, at the smallest weights, make the origin move.
func TestTimeSurvivesHugePassesAndForgetsIdleKeys(t *testing.T) {
	const slots, length = 1000, 10 * 24 * Microseconds(3600e6)
	var p TimePicker
	p.Wake(0, "a", 1)
	p.Wake(0, "b", 2)
	weights := map[string]Weight{"a": 1, "b": 3}
	for round := range Microseconds(280) {
		started := map[string][]Ticket{}
		for range slots {
			key, _ := p.Next(round * length)
			started[key] = append(started[key], p.Start(round*length, key, weights[key]))
		}
		for key, tickets := range started {
			for _, ticket := range tickets {
				p.End((round+1)*length, key, ticket, length)
			}
		}
		if a, b := p.keys["a"].pass, p.keys["b"].pass; min(a, b) < 0 || max(a, b) >= maxPass || max(a-b, b-a) > scaledTime(2*slots, int64(length)) {
			t.Fatalf("round %d: passes of %d and %d", round, a, b)
		}
	}
	p.Sleep("a")
	p.Sleep("b")
	if len(p.keys) > 0 {
		t.Errorf("%d idle keys are remembered", len(p.keys))
	}
}

func TestARefundCannotBeSavedUp(t *testing.T) {
	var p Picker
	p.Wake("a", 1)
	tickets := []Ticket{p.ChargeCost("a", One, MaxCost), p.ChargeCost("a", One, MaxCost)}
	p.Wake("b", 2)
	for _, ticket := range tickets {
		p.Correct("a", ticket, MaxCost, 1)
	}
	served := map[string]int{}
	for range 100 {
		key, _ := p.Next()
		served[key]++
		p.ChargeCost(key, One, 0)
	}
	if served["a"] != 50 {
		t.Errorf("served: %v", served)
	}
}
