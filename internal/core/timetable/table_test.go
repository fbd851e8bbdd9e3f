package timetable

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testloop"
)

var noon = time.Date(2029, 1, 1, 12, 0, 0, 0, time.UTC)

func takeAll(table *Table, now time.Time) (refs []Ref) {
	for run, ok := table.Take(now); ok; run, ok = table.Take(now) {
		refs = append(refs, run.Ref)
	}
	return refs
}

func TestWakeNeverPostpones(t *testing.T) {
	var table Table
	ref := Ref{Name: "a"}
	for _, minutes := range []time.Duration{5, 2, 9} {
		table.Wake(ref, noon.Add(minutes*time.Minute), false)
	}
	table.Wake(ref, time.Time{}, false)
	if got := takeAll(&table, noon.Add(2*time.Minute-1)); got != nil {
		t.Errorf("before its time: %v", got)
	}
	if got := takeAll(&table, noon.Add(time.Hour)); !slices.Equal(got, []Ref{ref}) {
		t.Errorf("after all three times: %v, want it once", got)
	}
}

func TestAScheduleThatIsSetAgainDuringItsRunStays(t *testing.T) {
	var table Table
	again, gone := Ref{Name: "again"}, Ref{Name: "gone"}
	table.Wake(again, noon, false)
	table.Wake(gone, noon, true)
	takeAll(&table, noon)
	table.Wake(again, noon.Add(time.Minute), false)
	table.Done(Outcome{Ref: again, Gone: true}, noon)
	table.Done(Outcome{Ref: gone, Gone: true}, noon)
	if got := takeAll(&table, noon.Add(time.Minute)); !slices.Equal(got, []Ref{again}) || table.Len() != 1 || table.Failing() != 0 {
		t.Errorf("runs %v, %d entries, %d failing", got, table.Len(), table.Failing())
	}
}

func TestALargeTenantLeavesRoomForOthers(t *testing.T) {
	var table Table
	for i := range 1000 {
		table.Wake(Ref{Key: "whale", Name: fmt.Sprint(i)}, noon, false)
	}
	if got := takeAll(&table, noon); len(got) != maxRunningPerTenant {
		t.Fatalf("one tenant has %d runs, want %d", len(got), maxRunningPerTenant)
	}
	for i := range 1000 {
		table.Wake(Ref{Key: fmt.Sprint(i), Name: "a"}, noon.Add(time.Second), false)
	}
	got := takeAll(&table, noon.Add(time.Second))
	if table.Running() != MaxRunning || slices.ContainsFunc(got, func(r Ref) bool { return r.Key == "whale" }) {
		t.Errorf("%d run, and these have joined: %v", table.Running(), got)
	}
}

func TestRetriesBackOffUntilTheNextTick(t *testing.T) {
	var table Table
	ref, now, tick := Ref{Name: "a"}, noon, noon.Add(150*time.Second)
	table.Wake(ref, now, false)
	var pauses []float64
	for turn := 0; now.Before(tick); turn = testloop.Next(turn) {
		takeAll(&table, now)
		table.Done(Outcome{Ref: ref, Retry: true, Failing: true, Next: tick}, now)
		pauses, now = append(pauses, table.Next().Sub(now).Seconds()), table.Next()
	}
	if want := []float64{0.5, 1, 2, 4, 8, 16, 32, 60, 26.5}; !slices.Equal(pauses, want) || table.Failing() != 1 {
		t.Errorf("pauses %v with %d failing, want %v with 1", pauses, table.Failing(), want)
	}
}

func TestForgetKeepsUnsavedProgress(t *testing.T) {
	var table Table
	kept, unsaved := Ref{Name: "kept"}, &Progress{Through: noon}
	table.Wake(kept, noon, false)
	table.Wake(Ref{Name: "dropped"}, noon.Add(time.Hour), true)
	takeAll(&table, noon)
	table.Done(Outcome{Ref: kept, Retry: true, Unsaved: unsaved}, noon)
	table.Forget()
	if run, _ := table.Take(noon.Add(2 * time.Hour)); run.Unsaved != unsaved || table.Len() != 1 || table.Failing() != 0 {
		t.Errorf("run %+v, %d entries, %d failing", run, table.Len(), table.Failing())
	}
}

func TestWhichTickIsDue(t *testing.T) {
	const never = -1
	for _, c := range []struct {
		name               string
		every, gap, uptime time.Duration
		refused            bool
		want               time.Duration // after noon, which is the last tick that was dealt with
	}{
		{name: "before its time", every: time.Hour, gap: time.Hour - 1, uptime: time.Hour, want: never},
		{name: "at its time", every: time.Hour, gap: time.Hour, uptime: time.Hour, want: time.Hour},
		{name: "a change of leader", every: time.Second, gap: 8 * time.Second, uptime: time.Hour, want: time.Second},
		{name: "a quick restart", every: time.Second, gap: 3 * time.Second, want: time.Second},
		{name: "no agent ran for a few seconds", every: time.Second, gap: 5 * time.Second, want: 5 * time.Second},
		{name: "NATS was away", every: time.Second, gap: 20 * time.Second, uptime: time.Hour, want: 20 * time.Second},
		{name: "three days", every: time.Hour, gap: 72*time.Hour + time.Minute, uptime: 100 * time.Hour, want: 72 * time.Hour},
		{name: "after a refusal", every: time.Second, gap: 3 * time.Second, uptime: time.Hour, refused: true, want: 3 * time.Second},
	} {
		now, want := noon.Add(c.gap), noon.Add(c.want)
		if c.want == never {
			want = time.Time{}
		}
		horizon := Horizon(now, now.Add(-c.uptime), 168*time.Hour)
		if got := (Progress{Through: noon, Refused: c.refused}).Due(Times{Every: c.every}, now, horizon); !got.Equal(want) {
			t.Errorf("%s: %v, want %v", c.name, got, want)
		}
	}
}

func TestIntervalsAreSpreadOverTenants(t *testing.T) {
	var perMinute [60]int
	for i := range 6000 {
		times := Spread(time.Hour, Ref{Key: fmt.Sprint("tenant-", i), Name: "sync"})
		next := times.Next(noon)
		if !times.Next(next).Equal(next.Add(time.Hour)) || !times.previous(next.Add(1)).Equal(next) || next.Sub(noon) > time.Hour {
			t.Fatalf("%+v ticks at %v, and then at %v", times, next, times.Next(next))
		}
		perMinute[next.Minute()]++
	}
	if least, most := slices.Min(perMinute[:]), slices.Max(perMinute[:]); least < 60 || most > 140 {
		t.Errorf("a minute has %d to %d ticks, want about 100", least, most)
	}
}

func TestABurstOfManyTenantsRunsInOrderWithinBounds(t *testing.T) {
	var table Table
	due, n := time.Unix(1_797_500_000, 0), 2*maxWaitingTenants
	for i := range n {
		table.Wake(Ref{Key: fmt.Sprint("a\n", i), Name: "report"}, due.Add(time.Hour), false)
		table.Wake(Ref{Key: fmt.Sprint("a\n", i), Name: "report"}, due, false)
	}
	for done := 0; done < n; {
		var runs []Run
		for run, ok := table.Take(due); ok; run, ok = table.Take(due) {
			runs = append(runs, run)
		}
		if len(runs) != MaxRunning || !table.Next().IsZero() || len(table.tenants) > maxWaitingTenants+MaxRunning {
			t.Fatalf("after %d: %d runs, %d lanes, and the next alarm at %v", done, len(runs), len(table.tenants), table.Next())
		}
		for _, run := range runs {
			if want := (Ref{Key: fmt.Sprint("a\n", done), Name: "report"}); run.Ref != want {
				t.Fatalf("%q runs, want %q", run.Ref, want)
			}
			table.Done(Outcome{Ref: run.Ref}, due)
			done++
		}
	}
}

func TestADeletedScheduleIsKeptOnlyIfItWasRecreatedDuringItsRun(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		var table Table
		now, ref := time.Unix(9, 0), Ref{Name: "s"}
		table.Wake(ref, now, false)
		if takeAll(&table, now); recreated {
			table.Wake(ref, now, false)
		}
		table.Done(Outcome{Ref: ref, Gone: true}, now)
		expect.Equal(t, "the schedule is kept", len(table.entries) == 1, recreated)
	}
}

func TestAScheduleThatWaitsForItsTurnRunsOnceAfterAPause(t *testing.T) {
	var table Table
	now, first, second := time.Unix(9, 0), Ref{Key: "a"}, Ref{Key: "b"}
	table.Wake(first, now.Add(-time.Second), false)
	table.Wake(second, now, false)
	table.Take(now)
	table.Wake(second, now.Add(-time.Second), false)
	table.Done(Outcome{Ref: first, Unreadable: true}, now)
	expect.Equal(t, "the pause", table.Next().Sub(now), unreadablePause)
	expect.Equal(t, "the runs", takeAll(&table, table.Next()), []Ref{second})
}
