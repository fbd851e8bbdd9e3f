//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"
	"time"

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

// The busy tenant publishes so many jobs at a time, and all of them fail together.
func TestFailedJobsThatWaitDoNotLockOtherTenantsOut(t *testing.T) {
	for _, letters := range []string{"{overflow: ring}", "{overflow: wait}", "{overflow: ring, evicted: true}"} {
		for _, atOnce := range []int{1, 3, 10} {
			harness.RunVirtually(t, fmt.Sprint(letters, ", ", atOnce, " at once"), func(t *testing.T) {
				a := startJobsQueue(t, "fair_share: {storage: true}, dead_letters: "+letters+
					", storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 10, overflow: ring}").At(1)
				app, failed := a.App("main"), 0
				for accepted := atOnce; accepted > 0; {
					for accepted = 0; accepted < atOnce && tryPublishAtLevel(a, 0, "busy", strings.Repeat("x", 100_000)) == ""; {
						accepted++
					}
					for _, d := range app.Hold(int(a.Queue("jobs").Waiting)) {
						a.SettleOne(d, api.Settlement{Result: api.Reject})
						failed++
					}
					harness.Eventually(t, "each failed job is a dead letter, or waits to become one", harness.Timeout, func() bool {
						q := a.Queue("jobs")
						return int(q.Dead)+q.FailedWaiting >= failed
					})
				}
				harness.Equal(t, "the failed jobs in the ring", a.Queue("jobs").FailedWaiting, 5)
				for range 10 {
					a.Publish("jobs", "q", api.HeaderKey, "quiet")
				}
				harness.Equal(t, "another tenant's jobs, which are half of the rest", listWaiting(a), "q q q")
				harness.Equal(t, "the failed jobs that are left", a.Queue("jobs").FailedWaiting, 5)
			})
		}
	}
}

func TestARingIsWholeWhileItsDeadLettersHaveRoom(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "fair_share: {storage: true}, storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 10, overflow: ring}").At(1)
		failOne := func() {
			a.Publish("jobs", strings.Repeat("x", 200_000))
			a.SettleOne(a.App("main").Hold(1)[0], api.Settlement{Result: api.Reject})
		}
		capacity := func() uint64 {
			for range 12 {
				a.Publish("jobs", strings.Repeat("x", 50_000))
			}
			defer a.MustRun("purge", "jobs", "--yes")
			return a.Queue("jobs").Waiting
		}
		failOne()
		harness.Equal(t, "the jobs while six more dead letters fit", capacity(), 10)
		failOne()
		harness.Equal(t, "the jobs while two more fit", capacity(), 7)
		failOne()
		harness.Equal(t, "the jobs while none fits", capacity(), 5)
		a.MustRun("dead", "purge", "jobs", "--yes")
		harness.Equal(t, "the jobs after a purge", capacity(), 10)
	})
}

// The backlog is far larger than the dead letters. In 1.4.0 the busy tenant held 20 jobs, and the quiet one got ten.
func TestABacklogThatBeginsToFailLeavesHalfOfItsRing(t *testing.T) {
	for _, letters := range []string{"{overflow: ring}", "{overflow: wait}", "{overflow: ring, evicted: true}"} {
		for name, failures := range map[string]int{"some fail": 3, "all fail": 40} {
			harness.RunVirtually(t, letters+", "+name, func(t *testing.T) {
				a := startJobsQueue(t, "fair_share: {storage: true}, dead_letters: "+letters+
					", storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 40, overflow: ring}").At(1)
				for range 40 {
					a.Publish("jobs", strings.Repeat("x", 100_000), api.HeaderKey, "busy")
				}
				app, failed := a.App("main"), 0
				for ; failed < failures; failed++ {
					next := app.Pull(1, time.Second)
					if len(next) == 0 {
						break
					}
					a.SettleOne(next[0], api.Settlement{Result: api.Reject})
				}
				for range 10 {
					a.Publish("jobs", "q", api.HeaderKey, "quiet")
				}
				harness.Equal(t, "the quiet tenant's jobs", strings.Count(listWaiting(a), "q"), 10)
				harness.Eventually(t, "each failed job is a dead letter, or waits to become one", harness.Timeout, func() bool {
					q := a.Queue("jobs")
					return int(q.Dead)+q.FailedWaiting >= failed
				})
			})
		}
	}
}

func TestFullDeadLettersCostARingNoFollowUps(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "fair_share: {storage: true}, storage: {dead_letter_bytes: 1MiB}, limits: {max_messages: 10, overflow: ring}").At(1)
		app := a.App("main")
		a.Publish("jobs", strings.Repeat("x", 600_000), api.HeaderKey, "a")
		a.SettleOne(app.Hold(1)[0], api.Settlement{Result: api.Reject})
		a.Publish("jobs", "parent", api.HeaderKey, "a")
		parent := app.Hold(1)[0]
		for range 7 {
			a.Publish("jobs", "f", api.HeaderKey, "a", api.HeaderDelivery, parent.Token)
		}
		a.SettleOne(parent, api.Settlement{Result: api.Reject})
		for range 2 {
			a.Publish("jobs", "q", api.HeaderKey, "quiet")
		}
		harness.Equal(t, "the follow-ups", strings.Count(listWaiting(a), "f"), 7)
	})
}

func TestEvictedJobsThatWaitDoNotLockOtherTenantsOut(t *testing.T) {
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
