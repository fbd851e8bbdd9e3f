//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const sharedRing = "priority_levels: 2, fair_share: {storage: true}, limits: {max_messages: 10, overflow: ring}"

// A script lists publishes, such as "3a0" for three jobs of tenant a at level 0. Each job is named after its tenant, its level
// and its number within the tenant. "run" lets all waiting jobs start.
func TestASharedRingEvictsFromItsLargestTenant(t *testing.T) {
	for name, c := range map[string]struct{ script, waiting, refusal string }{
		"one tenant keeps ten":            {script: "12a1", waiting: "a1-3 a1-4 a1-5 a1-6 a1-7 a1-8 a1-9 a1-10 a1-11 a1-12"},
		"a flood spares a small tenant":   {script: "2b1 12a0", waiting: "b1-1 b1-2 a0-5 a0-6 a0-7 a0-8 a0-9 a0-10 a0-11 a0-12"},
		"the lowest level goes first":     {script: "8a0 2a1 2b0", waiting: "a0-1 a0-2 a0-3 a0-4 a0-5 a0-6 a0-7 a0-8 b0-1 b0-2"},
		"urgent jobs keep only a share":   {script: "10a0 7b1", waiting: "a0-6 a0-7 a0-8 a0-9 a0-10 b1-3 b1-4 b1-5 b1-6 b1-7"},
		"a third tenant gets in":          {script: "5a0 5b0 2c1", waiting: "a0-2 a0-3 a0-4 a0-5 b0-2 b0-3 b0-4 b0-5 c1-1 c1-2"},
		"a tenant's own higher jobs stay": {script: "1b1 9a0 1a1", waiting: "b1-1 a0-1 a0-2 a0-3 a0-4 a0-5 a0-6 a0-7 a0-8 a0-9", refusal: "lower_than_all"},
		"running jobs push nobody out":    {script: "9a0 run 1b1 1a0", waiting: "b1-1", refusal: "max_messages"},
		"single jobs go by age":           {script: "1z1 1y0 1x1 1w1 1v1 1u1 1t1 1s1 1r1 1q1 1a1 1b1", waiting: "y0-1 w1-1 v1-1 u1-1 t1-1 s1-1 r1-1 q1-1 a1-1 b1-1"},
		"a share protects a higher level": {script: "2a0 2b0 2c0 2d0 2e0 1f1", waiting: "a0-1 a0-2 b0-1 b0-2 c0-1 c0-2 d0-1 d0-2 e0-1 e0-2", refusal: "lower_than_all"},
	} {
		for _, inBatches := range []bool{false, true} {
			harness.RunVirtually(t, fmt.Sprint(name, ", in batches ", inBatches), func(t *testing.T) {
				p, numbers, refusal := startJobsQueue(t, sharedRing), map[string]int{}, ""
				for i, step := range strings.Fields(c.script) {
					a := p.At(i % 2)
					if step == "run" {
						a.App("main").Hold(numbers["a"])
						continue
					}
					var count, level int
					var tenant rune
					if _, err := fmt.Sscanf(step, "%d%c%d", &count, &tenant, &level); err != nil {
						t.Fatal(err)
					}
					key, lines := string(tenant), ""
					for range count {
						numbers[key]++
						payload := fmt.Sprintf("%s%d-%d", key, level, numbers[key])
						if lines += fmt.Sprintf(`{"data":%q,"key":%q,"priority":%d}`+"\n", payload, key, level); !inBatches {
							refusal += tryPublishAtLevel(a, level, key, payload)
						}
					}
					if inBatches {
						for _, r := range a.BatchText("jobs", []byte(lines)) {
							if r.Error != nil {
								refusal += r.Error.Reason
							}
						}
					}
				}
				harness.Equal(t, "the waiting jobs", listWaiting(p.At(0)), c.waiting)
				harness.Equal(t, "the refusal", refusal, c.refusal)
			})
		}
	}
}

func TestFailedJobsThatWaitDoNotLockOtherTenantsOut(t *testing.T) {
	for _, letters := range []string{"{overflow: ring}", "{overflow: wait}", "{overflow: ring, evicted: true}"} {
		harness.RunVirtually(t, letters, func(t *testing.T) {
			a := startJobsQueue(t, "fair_share: {storage: true}, history: 1h, dead_letters: "+letters+
				", storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 10, overflow: ring}").At(1)
			app := a.App("main")
			for failed := 1; failed <= 30 && a.Queue("jobs").FailedWaiting < 10; failed++ {
				a.Publish("jobs", strings.Repeat("x", 100_000), api.HeaderKey, "busy")
				a.SettleOne(app.Hold(1)[0], api.Settlement{Result: api.Reject})
				harness.Eventually(t, "the job is a dead letter, or waits to become one", harness.Timeout, func() bool {
					q := a.Queue("jobs")
					return int(q.Dead)+q.FailedWaiting == failed
				})
			}
			harness.Equal(t, "the failed jobs that fill the ring", a.Queue("jobs").FailedWaiting, 10)
			harness.Equal(t, "the failing tenant's publish", tryPublishAtLevel(a, 0, "busy", "x"), "max_messages")
			a.Publish("jobs", "q1", api.HeaderKey, "quiet")
			a.BatchText("jobs", []byte(strings.Repeat(`{"data":"q","key":"quiet"}`+"\n", 4)))
			harness.Equal(t, "the waiting jobs", listWaiting(a), "q1 q q q q")
			a.Publish("jobs", "q6", api.HeaderKey, "quiet")
			harness.Equal(t, "the waiting jobs, beyond the share", listWaiting(a), "q q q q q6")
			harness.Equal(t, "the failed jobs that are left", a.Queue("jobs").FailedWaiting, 5)
			var evicted api.JobList
			if err := a.AdminCall("GET", "/v1/queues/jobs/jobs?state=evicted&key=busy", "", &evicted); err != nil {
				t.Fatal(err)
			}
			harness.Equal(t, "its jobs that the history shows as evicted", len(evicted.Jobs), 5)
			a.MustRun("dead", "purge", "jobs", "--yes")
			harness.Equal(t, "the failed jobs after a purge", a.Queue("jobs").FailedWaiting, 0)
		})
	}
}

func TestARingKeepsFailedJobsThatLockNobodyOut(t *testing.T) {
	for name, c := range map[string]struct{ failing, each, kept int }{"under half": {1, 5, 5}, "many tenants": {6, 2, 11}} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			a := startJobsQueue(t, "fair_share: {storage: true}, storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 12, overflow: ring}").At(1)
			app := a.App("main")
			fail := func(key string, size int) {
				a.Publish("jobs", strings.Repeat("x", size), api.HeaderKey, key)
				a.SettleOne(app.Hold(1)[0], api.Settlement{Result: api.Reject})
			}
			fail("earlier", 900_000) // it leaves no room for the others' dead letters
			for i := range c.failing * c.each {
				fail(fmt.Sprint("failing", i%c.failing), 200_000)
			}
			harness.Eventually(t, "the failed jobs wait", harness.Timeout, func() bool { return a.Queue("jobs").FailedWaiting == c.failing*c.each })
			for i := range 12 - c.kept {
				a.Publish("jobs", "x", api.HeaderKey, fmt.Sprint("healthy", i))
			}
			a.Publish("jobs", "x", api.HeaderKey, "healthy0")
			harness.Equal(t, "the failed jobs", a.Queue("jobs").FailedWaiting, c.kept)
		})
	}
}

func TestARingWhoseEvictedJobsMayWaitKeepsItsShares(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "fair_share: {storage: true}, dead_letters: {evicted: true, overflow: wait}, "+
			"storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 10, overflow: ring}").At(1)
		for range 20 {
			tryPublishAtLevel(a, 0, "busy", strings.Repeat("x", 100_000))
		}
		harness.Equal(t, "another tenant's refusal", tryPublishAtLevel(a, 0, "quiet", "x"), "")
	})
}

func TestABatchOfSeveralTenantsFillsASharedRingEvenly(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "fair_share: {storage: true}, limits: {max_messages: 90, overflow: ring}").At(1)
		a.Batch("jobs", harness.BatchJobs(200, "a", harness.BatchJob{Key: "a"})...)
		a.BatchText("jobs", []byte(strings.Repeat(`{"data":"b","key":"b"}`+"\n"+`{"data":"b","key":"b"}`+"\n"+`{"data":"c","key":"c"}`+"\n", 100)))
		waiting := listWaiting(a)
		harness.Equal(t, "the jobs of each tenant", fmt.Sprint(strings.Count(waiting, "a"), strings.Count(waiting, "b"), strings.Count(waiting, "c")), "30 30 30")
		harness.Equal(t, "the status says that a tenant is at its share", a.HasWarning("holds its share"), false)
	})
}

func TestOneBatchSparesASmallTenantOfASharedRing(t *testing.T) {
	for i := range 2 {
		harness.RunVirtually(t, fmt.Sprint("through agent ", i), func(t *testing.T) {
			a := startJobsQueue(t, "fair_share: {storage: true}, limits: {max_messages: 20, overflow: ring}").At(i)
			a.Batch("jobs", harness.BatchJobs(5, "b", harness.BatchJob{Key: "b"})...)
			a.Batch("jobs", harness.BatchJobs(300, "a", harness.BatchJob{Key: "a"})...)
			waiting := listWaiting(a)
			harness.Equal(t, "the jobs of each tenant", fmt.Sprint(strings.Count(waiting, "a"), strings.Count(waiting, "b")), "15 5")
		})
	}
}

func TestARetryTakesRoomOnlyFromAnotherTenantsFlood(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, sharedRing).At(1)
		for _, key := range []string{"a", "b", "b"} {
			a.Publish("jobs", key+"-failed", api.HeaderKey, key)
			a.SettleOne(a.App("main").Hold(1)[0], api.Settlement{Result: api.Reject})
		}
		a.AwaitDead("jobs", 3)
		a.Batch("jobs", harness.BatchJobs(12, "a", harness.BatchJob{Key: "a"})...)
		totals, _, _ := harness.Command(t, a, "dead", "retry", "jobs", "--all") // the flooding tenant's letter comes first
		harness.WantText(t, totals, `"retried":2`)
		before := listWaiting(a)
		harness.Equal(t, "the retried jobs", strings.Count(before, "b-failed"), 2)
		_, _, code := harness.Command(t, a, "dead", "retry", "jobs", "--key", "a")
		harness.Equal(t, "the exit code of the flooding tenant's own retry", code, 1)
		harness.Equal(t, "the waiting jobs", listWaiting(a), before)
	})
}

func TestARingStillSharesItsBytes(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "fair_share: {storage: true}, limits: {max_messages: 90, max_bytes: 1MiB, overflow: ring}").At(1)
		for range 100 {
			a.Publish("jobs", strings.Repeat("x", 20_000), api.HeaderKey, "a")
		}
		if waiting := a.Queue("jobs").Waiting; waiting < 24 || waiting > 28 {
			t.Errorf("%d jobs of 20 kB wait, want about half of 1 MiB", waiting)
		}
	})
}

func TestARefusalForAShareOfTheCountSaysHowToGetAll(t *testing.T) {
	for limits, byCount := range map[string]bool{"max_messages: 10": true, "max_messages: 1000, max_bytes: 1MiB": false} {
		harness.RunVirtually(t, limits, func(t *testing.T) {
			a := startJobsQueue(t, "fair_share: {storage: true}, limits: {"+limits+"}").At(1)
			var refusal *api.Error
			for i := 0; refusal == nil && i < 100; i++ {
				_, refusal = a.TryPublish("jobs", strings.Repeat("x", 20_000))
			}
			harness.Equal(t, "the reason", refusal.Reason, api.ReasonShare)
			hasAdvice := strings.Contains(refusal.Message, "about half of max_messages") && strings.Contains(refusal.Message, "fair_share: {storage: false}")
			harness.Equal(t, refusal.Message, hasAdvice, byCount)
		})
	}
}

func TestARingThatBecomesALimitSharesItsCountAgain(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: "queues: [{name: jobs, " + sharedRing + "}]"})
		a.Batch("jobs", harness.BatchJobs(8, "a", harness.BatchJob{Key: "a"})...)
		a.Reload("overflow: ring", "overflow: reject", "")
		harness.Eventually(t, "the limit applies", harness.Timeout, func() bool { return !strings.Contains(fmt.Sprint(a.Queue("jobs").Definition), "overflow:ring") })
		harness.Equal(t, "the busy tenant", tryPublishAtLevel(a, 0, "a", "x"), api.ReasonShare)
		harness.Equal(t, "another tenant", tryPublishAtLevel(a, 0, "b", "x"), "")
	})
}
