package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/testkit/scaletest"
)

// scaleRows lists the rows of the table that --scale prints. Their tests report measurements through package scaletest.
var scaleRows = []row{
	{name: "fleet", fault: "200 idle agents", promises: "traffic per agent at most 30% above that of 10", tests: []string{"TestAnIdleFleetCostsTheSamePerAgent"}},
	{name: "beats", fault: "1,000 agents holding 64 jobs each, simulated", promises: "50 ms of CPU a second", tests: []string{"TestBeatsOfAThousandAgents"}, pkg: "./internal/leader"},
	{name: "queues", fault: "50 idle queues, three agents", promises: "under 10 messages a second per queue; spread within 45 s", tests: []string{"TestIdleQueuesSpreadAndStayQuiet"}},
	{name: "payloads", fault: "400 tenants with ten 100 KB jobs each", promises: "128 MiB", tests: []string{"TestLargeJobsOfManyTenantsFitInMemory"}},
	{name: "expired", fault: "an urgent job beside 200,000 expired ones", promises: "0.25 s, same leader", tests: []string{"TestFloodOfExpiredJobs"}},
	{name: "whale", fault: "an urgent job beside one tenant's 100,000, at 10 ms round trip", promises: "0.25 s, same leader", tests: []string{"TestUrgentJobsBesideADistantWhale"}},
	{name: "parked", fault: "a job for a waiting app, at 100 ms round trip", promises: "four round trips", tests: []string{"TestParkedTakeSavesRoundTrips"}},
	{name: "handlers", fault: "512 handlers instead of 64, at 20 ms round trip", promises: "three times the throughput", tests: []string{"TestThroughputGrowsWithFreeHandlers"}},
	{name: "delayed", fault: "an urgent job due just after 20,000 others", promises: "at most 128 enter before it", tests: []string{"TestAHighDelayedMessageOvertakesAFlood"}, pkg: "./internal/broker"},
	{name: "rejects", fault: "50,000 rejects at once", promises: "an ack overtakes them", tests: []string{"TestFloodOfRejects"}},
	{name: "dead-summary", fault: "a summary of 100,000 dead letters with errors of 4 KB, in 50,001 groups", promises: "5 s and 200 MiB", tests: []string{"TestASummaryOfManyDeadLetters"}},
	{name: "retries-memory", fault: "200,000 jobs backing off, and a failover", promises: "200 MiB", tests: []string{"TestFloodOfRetries"}},
	{name: "retries-steps", fault: "200,000 jobs backing off, simulated", promises: "no payload reread; no step over 50 ms", tests: []string{"TestNoLongStepWithManyRetries"}, pkg: "./internal/leader"},
	{name: "steps", fault: "failover, reload and status with 100,000 tenants, a million finished jobs, or 1,000 silent agents, simulated", promises: "no step over 50 ms", tests: []string{"TestNoLongStepInALargeQueue"}, pkg: "./internal/leader"},
	{name: "reload", fault: "a new definition with 100,000 tenants and 200,000 jobs backing off", promises: "no job lost, same leader", tests: []string{"TestAReloadOfALargeQueueDeliversEachJobOnce"}},
	{name: "reload-limits", fault: "new limits for 100,000 tenants", promises: "pulls under 250 ms", tests: []string{"TestAReloadOfLimitsDelaysNoPull"}},
	{name: "plans", fault: "100,000 assigned plans", promises: "200 MiB; idle traffic at most 30% above that without", tests: []string{"TestManyAssignedPlansCostLittle"}},
	{name: "schedules", fault: "100,000 schedules that are due at once, and a failover", promises: "one job each; 200 MiB; other agents and idle traffic stay flat", tests: []string{"TestManySchedulesAreDueAtOnce"}},
	{name: "locks", fault: "100,000 jobs behind one lock, or with different locks, and a failover", promises: "other pulls under 250 ms; the leader grows by less than 20 MiB", tests: []string{"TestAFloodOfBlockedJobsHoldsNobodyUp"}},
	{name: "sleeping", fault: "100,000 sleeping jobs with three steps each", promises: "200 MiB; their steps go within ten minutes", tests: []string{"TestSleepingJobsWithStepsCostLittle"}},
	{name: "million-tenants", fault: "a million tenants with one job each, and a failover", promises: "512 MiB; the order holds", tests: []string{"TestAMillionTenants"}},
	{name: "million-sleeping", fault: "a million sleeping jobs, and a failover", promises: "768 MiB; none wakes early", tests: []string{"TestAMillionSleepingJobs"}},
	{name: "signals", fault: "100,000 jobs that wait for a signal", promises: "the idle traffic of one job", tests: []string{"TestJobsThatWaitForSignalsCauseNoTraffic"}},
	{name: "paused-kind", fault: "100,000 jobs of a paused kind, and a crash", promises: "other kinds start within 250 ms", tests: []string{"TestAPausedKindHoldsNobodyUp"}},
	{name: "sick-pod", fault: "one pod of three fails every job", promises: "it takes under a tenth of the attempts", tests: []string{"TestASickPodTakesFewJobsAndRecovers"}},
	{name: "storage", fault: "10,000 tenants with and without `fair_share.storage`", promises: "no refusal; the same speed below half full, and 80% above", tests: []string{"TestTheSpeedWithSharesOfStorage"}},
	{name: "give-way", fault: "short jobs beside eight slots full of long ones", promises: "a tenth of the wait", tests: []string{"TestGivingWayShortensTheWaitBesideLongJobs"}},
	{name: "estimates", fault: "`expected_at` for 15,000 jobs of 200 bursty tenants", promises: "70% within a factor of two", tests: []string{"TestMostEstimatesAreWithinAFactorOfTwo"}},
	{name: "lookups", fault: "a lookup with an estimate among 100,000 tenants", promises: "as fast as among 10,000", tests: []string{"TestALookupCostsTheSameWithMoreTenants"}},
	{name: "scrapes", fault: "30 agents scraped, 100,000 tenants", promises: "no listing, same leader", tests: []string{"TestScrapedAgentsShareOneCount"}},
	{name: "evictions", fault: "64 evictions among 100,000 tenants, simulated", promises: "no scan of the tenants", tests: []string{"TestEvictionDoesNotDependOnTheNumberOfTenants"}, pkg: "./internal/core/backlog"},
	{name: "restart", fault: "10,000 running jobs, or 1,000 of 1 MB, through each stop and a kill, embedded and on a cluster", promises: "a new start within 3 s; 256 MiB; no job runs twice", tests: []string{"TestARestartUnderLoad"}},
	{name: "paused", fault: "640,000 jobs of 1 KB behind a paused one", promises: "status answers; at most 80,000 stored", tests: []string{"TestAFloodBehindAPausedJobIsCleaned"}},
	{name: "hung", fault: "a million jobs of 2 KB behind a hung one of the same tenant, at 2 ms round trip", promises: "status answers; at most 1 GiB stored", tests: []string{"TestAFloodBehindItsOwnTenantsJobStaysWithinTheBound"}},
}

// sizingTest is the name of the test that reports the lines of the sizing table.
const sizingTest = "TestSizing"

// measurement holds the results and the output of the scale tests at one load size.
type measurement struct {
	size   string
	passed map[string]bool
	output string
}

// measure runs the tests of the rows at the given load size, one at a time, and builds each package only once. The
// tests' log goes to stderr, so that stdout has only the table.
func measure(rows []row, size string) (measurement, error) {
	if size != scaletest.Usual && size != scaletest.Tenth {
		return measurement{}, fmt.Errorf("faults: --size %q: say usual, tenth or both", size)
	}
	tests := map[string][]string{}
	for _, r := range rows {
		tests[r.pkg] = append(tests[r.pkg], r.tests...)
	}
	env := append(os.Environ(), "FAIRLEAD_SLOW=1", scaletest.Variable+"="+size)
	all := map[string]bool{}
	var output strings.Builder
	for _, pkg := range slices.Sorted(maps.Keys(tests)) {
		passed, err := runRowTests(row{pkg: pkg, tests: tests[pkg]}, env, 0, io.MultiWriter(os.Stderr, &output), true)
		if err != nil {
			return measurement{}, err
		}
		maps.Copy(all, passed)
	}
	return measurement{size, all, output.String()}, nil
}

// runScale runs the scale tests at the given size, which is "usual", "tenth" or "both". It prints the table, and
// reports whether all tests passed.
func runScale(rows []row, size string) (held bool, err error) {
	sizes := []string{size}
	if size == "both" {
		sizes = []string{scaletest.Tenth, scaletest.Usual}
	}
	outcomes := make([]measurement, len(sizes))
	for i, size := range sizes {
		if outcomes[i], err = measure(rows, size); err != nil {
			return false, err
		}
	}
	return writeScaleTable(os.Stdout, rows, outcomes), nil
}

// writeScaleTable writes a Markdown table with a column for each load size, and reports whether all tests passed. A
// test that reported no measurement counts as failed.
func writeScaleTable(w io.Writer, rows []row, outcomes []measurement) (held bool) {
	held = true
	fmt.Fprint(w, "| row | case at the usual size | target |")
	for _, o := range outcomes {
		fmt.Fprintf(w, " %s |", o.size)
	}
	fmt.Fprintf(w, "\n| --- | --- | --- |%s\n", strings.Repeat(" --- |", len(outcomes)))
	for _, r := range rows {
		fmt.Fprintf(w, "| `%s` | %s | %s |", r.name, r.fault, r.promises)
		for _, o := range outcomes {
			var cell []string
			for _, name := range r.tests {
				figures := scaletest.Figures(o.output, name)
				if !o.passed[name] || len(figures) == 0 {
					held = false
					cell = append(cell, "**failed**")
				}
				cell = append(cell, figures...)
			}
			fmt.Fprintf(w, " %s |", strings.Join(cell, "; "))
		}
		fmt.Fprintln(w)
	}
	return held
}

// runSizing runs the sizing test, prints the table lines that the test reports, and returns whether the test passed.
func runSizing(size string) (held bool, err error) {
	if size == "both" {
		size = scaletest.Usual
	}
	o, err := measure([]row{{tests: []string{sizingTest}}}, size)
	if err != nil {
		return false, err
	}
	fmt.Println(strings.Join(scaletest.Figures(o.output, sizingTest), "\n"))
	return o.passed[sizingTest], nil
}
