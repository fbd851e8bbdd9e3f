package storage

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestPressure(t *testing.T) {
	for _, c := range []struct {
		held, used int64
		want       Pressure
	}{{499, 499, 0}, {900, 499, 0}, {500, 500, AtShare}, {749, 749, 2}, {750, 750, 3}, {875, 875, Exhausted}, {99, 900, 0}, {1, 1000, Exhausted}, {0, 1200, 0}} {
		byCount := Store{Used: api.Amount{Count: c.used}, Limit: api.Amount{Count: 1000}}.PressureOf(api.Amount{Count: c.held})
		byBytes := Store{Used: api.Amount{Bytes: c.used}, Limit: api.Amount{Bytes: 1000}}.PressureOf(api.Amount{Bytes: c.held})
		unlimited := Store{Used: api.Amount{Bytes: c.used}}.PressureOf(api.Amount{Bytes: c.held})
		if byCount != c.want || byBytes != c.want || unlimited != 0 {
			t.Errorf("%+v of 1,000: %d by count, %d by bytes, %d without a limit", c, byCount, byBytes, unlimited)
		}
	}
}

func TestTenantsThatGrowTogetherLeaveOnePartFree(t *testing.T) {
	for tenants := 1; tenants <= 5; tenants++ {
		s, held := Store{Limit: api.Amount{Count: 600}}, make([]api.Amount, tenants)
		for i := range 1000 {
			if h := &held[i%tenants]; s.PressureOf(*h) < AtShare {
				h.Count++
				s.Used.Count++
			}
		}
		if part := int64(600 / (tenants + 1)); held[0].Count != part || s.Free().Count != part || s.Excess(held[0]) != 1 {
			t.Errorf("%d tenants hold %v", tenants, held)
		}
	}
}

func TestEarlierSmallJobsDoNotHideLargeOnes(t *testing.T) {
	var sizes Sizes
	for i := range 100_200 {
		sizes.Add(100 + int64(i/100_000)*99_900)
	}
	if got := sizes.Estimate(200, Store{Used: api.Amount{Count: 5000, Bytes: 1 << 30}}); got < 19_500_000 || got > 20_000_000 {
		t.Errorf("200 jobs of 100 kB are estimated at %d bytes", got)
	}
}

func TestARingDropsTheStepsOfTheTenantThatHasTooMany(t *testing.T) {
	of := func(n int, key string) []DeadSteps { return slices.Repeat([]DeadSteps{{key, 10}}, n) }
	var users []DeadSteps
	for i := range 400 {
		users = append(users, DeadSteps{fmt.Sprint(i), 10})
	}
	for name, c := range map[string]struct {
		dead     []DeadSteps
		live     int64 // of the tenant busy
		from, to int   // the range of dead that goes
	}{
		"under a third":         {of(333, "busy"), 0, 0, 0},
		"beside a quiet tenant": {append(of(20, "quiet"), of(400, "busy")...), 0, 20, 107},
		"beside sleeping jobs":  {of(50, "busy"), 5000, 0, 41},
		"beside a flood":        {of(50, "quiet"), 7000, 0, 0},
		"many users":            {users, 0, 0, 67},
	} {
		held, store := map[string]int64{"busy": c.live}, Store{Used: api.Amount{Bytes: c.live}, Limit: api.Amount{Bytes: 10_000}}
		for _, d := range c.dead {
			held[d.Key] += d.Bytes
			store.Used.Bytes += d.Bytes
		}
		for i, goes := range store.Surplus(c.dead, held) {
			if goes != (c.from <= i && i < c.to) {
				t.Errorf("%s: dead letter %d goes: %t", name, i, goes)
			}
		}
	}
}

func TestAnEstimateUsesItsBestEvidence(t *testing.T) {
	store := Store{Used: api.Amount{Count: 1000, Bytes: 500_000}}
	for name, c := range map[string]struct{ writes, sample, count, want int64 }{
		"the store's mean":          {0, 0, 100, 50_000},
		"a sample":                  {0, 10, 100, 1000},
		"a sample and a few writes": {2, 10, 100, 1180},
		"a few writes":              {2, 0, 100, 10_000},
		"enough writes":             {fewWrites, 10, 100, 10_000},
		"the only tenant":           {2, 10, 1000, 500_000},
	} {
		var sizes Sizes
		for range c.writes {
			sizes.Add(100)
		}
		sizes.SetSample(c.sample)
		if got := sizes.Estimate(c.count, store); got != c.want {
			t.Errorf("%s: got %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestLosingTheExcessJustEndsTheRefusals(t *testing.T) {
	alone := func(jobs int64) Store {
		return Store{Used: api.Amount{Count: jobs, Bytes: 10 * jobs}, Limit: api.Amount{Bytes: 1000}}
	}
	for jobs := range int64(101) {
		s := alone(jobs)
		atShare := s.Holding(api.StoreJobs, s.Used).AtShare
		if atShare != (jobs >= 50) || s.IsCrowded() != atShare || atShare && jobs-s.Excess(s.Used) != 49 {
			t.Errorf("%d of 100 jobs: at the share: %t, crowded: %t, excess: %d", jobs, atShare, s.IsCrowded(), s.Excess(s.Used))
		}
	}
}

func TestPartOfAStoreIsReservedForBegunWork(t *testing.T) {
	s := Store{Used: api.Amount{Bytes: 1000}, Limit: api.Amount{Bytes: 3200}}
	if jobs, steps := s.FreeForNewWork(), s.FreeForFirstSteps(); jobs != 2100 || steps != 2000 {
		t.Errorf("new jobs may use %d bytes, and first steps %d", jobs, steps)
	}
}

func TestTheMoreMessagesATenantHasTheLongerItsMeanSize(t *testing.T) {
	sizes := Sizes{writes: 1 << 30, means: [9]float32{1, 2, 3, 4, 5, 6, 7, 8, 9}}
	for count, mean := range map[int64]int64{63: 1, 64: 2, 256: 3, 1 << 29: 9} {
		expect.Equal(t, fmt.Sprint("the bytes of ", count), sizes.Estimate(count, Store{Used: api.Amount{Count: 1 << 30, Bytes: 1 << 40}}), count*mean)
	}
}

func TestARingSparesATenantThatHasFallenBelowTheAverage(t *testing.T) {
	store := Store{Used: api.Amount{Bytes: 400}, Limit: api.Amount{Bytes: 700}}
	var dead []DeadSteps
	for _, key := range []string{"a", "a", "b", "b", "c", "c", "d", "d"} {
		dead = append(dead, DeadSteps{Key: key, Bytes: 50})
	}
	held := map[string]int64{"a": 100, "b": 100, "c": 100, "d": 100}
	expect.Equal(t, "the dropped ones", store.Surplus(dead, held), []bool{true, false, true, false, true, false, true, false})
}

func TestALoneTenantExceedsHalfOfARingByWhatItsDeadLettersTake(t *testing.T) {
	const jobBytes = 9 << 10 // a dead letter takes 10 KiB
	for _, c := range []struct{ deadUsed, deadLimit, want int64 }{
		{0, 0, 100}, {1 << 30, 0, 100}, {0, 1000 << 10, 100}, {0, 400 << 10, 70}, {150 << 10, 400 << 10, 55}, {200 << 10, 400 << 10, 50}, {400 << 10, 400 << 10, 50},
	} {
		dead, ring := Store{Used: api.Amount{Bytes: c.deadUsed}, Limit: api.Amount{Bytes: c.deadLimit}}, Store{Limit: api.Amount{Count: 100}}
		for ring.Free().Count > 0 && ring.AsRing(dead).PressureOf(ring.Used) < AtShare {
			ring.Used = sum(ring.Used, api.Amount{Count: 1, Bytes: jobBytes})
		}
		expect.Equal(t, fmt.Sprintf("the jobs beside %d of %d bytes", c.deadUsed, c.deadLimit), ring.Used.Count, c.want)
	}
}
