package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// periodicTable returns a table of so many periods, each of which has the rows that period adds.
func periodicTable(periods int, period func(i int, add func(arrival float64, tenant string, duration float64))) string {
	var text strings.Builder
	text.WriteString("arrival,tenant,duration\n")
	for i := range periods {
		period(i, func(arrival float64, tenant string, duration float64) {
			fmt.Fprintf(&text, "%g,%s,%g\n", arrival, tenant, duration)
		})
	}
	return text.String()
}

func TestNothingIsMisplacedWithoutRivals(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"nobody waits": periodicTable(10_000, func(i int, add func(float64, string, float64)) {
			add(float64(i), fmt.Sprint(i*7919%1000), 0.1+float64(i%7)/10)
		}),
		"tenants wait only for their own jobs": periodicTable(200, func(i int, add func(float64, string, float64)) {
			for range 20 + i%3*20 {
				add(float64(i), fmt.Sprint(i%3), 1)
			}
		}),
	} {
		for order, r := range replayAll(t, text, 0.5) {
			if r.Misplaced > 1e-6 {
				t.Errorf("%s, order %d: %+v", name, order, r)
			}
		}
	}
}

// The tenants take turns to flood, so what each gains in one flood it loses in the next.
func TestFloodsCountAlikeInShortAndLongTraces(t *testing.T) {
	longtest.Only(t)
	t.Parallel()
	floods := func(i int, add func(float64, string, float64)) {
		for j := range 400 {
			add(float64(400*i), fmt.Sprint(i%2), 1+float64(j%7)/10)
			if j%2 == 0 {
				add(float64(400*i+j), fmt.Sprint(1-i%2), 1)
			}
		}
	}
	short, long := replayAll(t, periodicTable(20, floods), 0.9), replayAll(t, periodicTable(200, floods), 0.9)
	t.Logf("%+v\n%+v", short, long)
	for order := range short {
		if math.Abs(short[order].Misplaced-long[order].Misplaced) > 0.015 {
			t.Errorf("order %d: %+v in the short trace, %+v in the long one", order, short[order], long[order])
		}
	}
	if long[0].Misplaced < 0.15 || long[2].Misplaced > 0.05 {
		t.Errorf("arrival, turns and time: %+v", long)
	}
}

func TestTenantsThatOutnumberTheSlotsMayTakeTurns(t *testing.T) {
	t.Parallel()
	r := replayAll(t, periodicTable(500*40, func(i int, add func(float64, string, float64)) { add(0, fmt.Sprint(i/40), 1) }), 2)
	if r[0].Misplaced < 0.4 || r[1].Misplaced > 0.02 || r[2].Misplaced > 0.02 {
		t.Errorf("arrival, turns and time: %+v", r)
	}
}

func TestArrivalOrderAgreesWithBruteForce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		trace := &Trace{Tenants: 2 + random.IntN(5)}
		o := Options{Slots: 1 + random.IntN(8), Load: 0.5 + random.Float64()}
		for at := 0.0; len(trace.Jobs) < 400; at += random.Float64() {
			tenant := random.IntN(trace.Tenants)
			for range 1 + random.IntN(1+tenant*tenant) {
				trace.Jobs = append(trace.Jobs, Job{Arrival: at, Tenant: tenant, Duration: 0.01 + random.ExpFloat64()})
			}
		}
		got, err := Run(trace, o)
		if err != nil {
			t.Fatal(err)
		}
		want := bruteForce(trace, o)
		if math.Abs(got.Misplaced-want.Misplaced) > 1e-6 || (got.P50-want.P50).Abs() > time.Microsecond || (got.P99-want.P99).Abs() > time.Microsecond {
			t.Errorf("seed %d: got %+v, want %+v", seed, got, want)
		}
	}
}

// playedJob is a job with its times, in seconds.
type playedJob struct {
	tenant              int
	arrival, start, end float64
}

// bruteForce replays a trace in the order of arrival, without the scheduler.
func bruteForce(trace *Trace, o Options) Result {
	work, total := make([]float64, trace.Tenants), 0.0
	for _, j := range trace.Jobs {
		work[j.Tenant] += j.Duration
		total += j.Duration
	}
	span := total / o.Load / float64(o.Slots)
	free := make([]float64, o.Slots)
	var jobs []playedJob
	var waits []time.Duration
	for _, j := range trace.Jobs {
		slices.Sort(free)
		arrival := span * j.Arrival / trace.Jobs[len(trace.Jobs)-1].Arrival
		start := max(arrival, free[0])
		free[0] = start + j.Duration
		jobs = append(jobs, playedJob{j.Tenant, arrival, start, free[0]})
		if work[j.Tenant] < total/float64(trace.Tenants) {
			waits = append(waits, time.Duration((min(start, span)-arrival)*float64(time.Second)))
		}
	}
	window := 20 * total / float64(len(jobs)) * max(1, float64(trace.Tenants)/float64(o.Slots))
	misplaced, worked := 0.0, 0.0
	for from := 0.0; from < span; from += window {
		used, due := usedAndDue(jobs, trace.Tenants, from, min(from+window, span))
		for i := range used {
			worked += used[i]
			misplaced += max(used[i]-due[i], 0)
		}
	}
	slices.Sort(waits)
	return Result{Misplaced: misplaced / worked, P50: waits[len(waits)/2], P99: waits[len(waits)*99/100]}
}

// usedAndDue counts all jobs anew between any two events, and divides the busy slots among the tenants, the most modest first.
func usedAndDue(jobs []playedJob, tenants int, from, to float64) (used, due []float64) {
	used, due = make([]float64, tenants), make([]float64, tenants)
	events := []float64{from, to}
	for _, j := range jobs {
		events = append(events, j.arrival, j.end)
	}
	events = slices.DeleteFunc(events, func(at float64) bool { return at < from || at > to })
	slices.Sort(events)
	for i, at := range events[:len(events)-1] {
		length, busy, demand := events[i+1]-at, 0.0, make([]float64, tenants)
		for _, j := range jobs {
			if j.arrival <= at && at < j.end {
				demand[j.tenant]++
			}
			if j.start <= at && at < j.end {
				used[j.tenant] += length
				busy++
			}
		}
		for left := tenants; left > 0; left-- {
			modest := slices.Index(demand, slices.Min(demand))
			share := min(demand[modest], busy/float64(left))
			due[modest] += share * length
			busy -= share
			demand[modest] = math.Inf(1)
		}
	}
	return used, due
}
