//go:build long

package recovery

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// forgetIndexes removes the index files of a stopped server. It then rebuilds them from the blocks, as it does after a crash.
func forgetIndexes(s *harness.NATSServer) {
	s.T.Helper()
	files, _ := filepath.Glob(filepath.Join(s.Dir, "jetstream", "*", "streams", "*", "msgs", "index.db"))
	if len(files) == 0 {
		s.T.Fatal("the store has no index files")
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			s.T.Fatal(err)
		}
	}
}

// Each tick overwrites its schedule. The server keeps no record of that, so its earlier versions return when the index is rebuilt.
func TestDeletedSchedulesStayDeletedWhenNATSIsKilled(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	harness.OnEachServer(t, func(t *testing.T, server *harness.NATSServer) {
		s := harness.Settings{NATS: server.URL, YAML: harness.ScheduledQueue}
		a := harness.StartAgent(t, s)
		for _, key := range []string{"deleted", "erased", "kept", "renewed"} {
			a.SetSchedule(key, key, "", api.HeaderEvery, "1s")
		}
		for _, key := range []string{"deleted", "erased", "renewed"} {
			a.AwaitTick(key, key, time.Now())
		}
		a.DeleteSchedule("deleted", "deleted")
		a.DeleteSchedule("renewed", "renewed")
		a.SetSchedule("renewed", "renewed", "", api.HeaderEvery, "1s")
		a.MustRun("erase", "jobs", "erased", "--yes")
		ended := time.Now()
		for range 2 { // each crash brings back one more version
			a.Kill()
			server.Kill()
			server.Start()
			a = harness.StartAgent(t, s)
			a.AwaitTick("kept", "kept", time.Now())
			harness.Equal(t, "the schedules", a.ListSchedules("max=100"), "acme/yearly kept/kept renewed/renewed")
			server.AwaitStored("FL_SCHEDULES_jobs", 2)
		}
		for _, job := range listJobsOf(a, "jobs") {
			if job.Key == "erased" || job.Key == "deleted" && job.EnqueuedAt.After(ended) {
				t.Errorf("%s was published at %v", job.ID, job.EnqueuedAt)
			}
		}
	})
}

func listJobsOf(a *harness.Agent, queue string) []api.Job {
	a.T.Helper()
	var list api.JobList
	a.Get("/v1/queues/"+queue+"/jobs?state=waiting&max=1000", &list)
	return list.Jobs
}

// The marker of a deletion expires, and its block is removed. Then nothing in the bucket hides the record that it has replaced, whose own
// block stays because of other records.
func TestRemovedSettingsStayRemovedWhenNATSRebuildsItsIndex(t *testing.T) {
	harness.Slow(t)
	const markersGone = 2*wire.MarkerAge + time.Minute // the server writes a marker of its own when ours expires
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		s := harness.Settings{NATS: server.URL, YAML: harness.PlannedQueue}
		a := harness.StartAgent(t, s)
		for _, key := range []string{"erased", "kept"} {
			a.MustRun("weight", "jobs", key, "2")
			a.MustRun("weight", "jobs", key, "3")
			a.MustRun("plan", "jobs", key, "premium")
			a.MustRun("pause", "jobs", "--key", key)
		}
		a.MustRun("pause", "jobs")
		write, filler := server.Publisher(), strings.Repeat("x", 500_000)
		for i := range 8 {
			write(fmt.Sprint("$KV.fairlead.filler", i), filler)
		}
		fillBlock := func() {
			for range 9 {
				write("$KV.fairlead.overwritten", filler)
			}
		}
		fillBlock()
		a.MustRun("resume", "jobs")
		a.MustRun("erase", "jobs", "erased", "--yes")
		fillBlock()
		for _, agentStays := range []bool{true, false} {
			a.Stop()
			time.Sleep(markersGone)
			if agentStays {
				a = harness.StartAgent(t, s)
			}
			server.Restart(func() { forgetIndexes(server) })
			if !agentStays {
				a = harness.StartAgent(t, s)
			}
			time.Sleep(10 * time.Second)
			set := a.Queue("jobs").Controls
			if set.Paused != nil || len(set.PausedKeys) != 1 || len(set.Weights) != 1 {
				t.Errorf("in force: %+v", set)
			}
			harness.Equal(t, "the erased tenant has its plan", strings.Contains(a.MustRun("plan", "jobs", "erased"), "premium"), false)
			harness.Equal(t, "the other tenant has its plan", strings.Contains(a.MustRun("plan", "jobs", "kept"), "premium"), true)
		}
		a.Stop()
		time.Sleep(markersGone)
		for _, subject := range server.Subjects("KV_fairlead") {
			if strings.Contains(subject, "erased") {
				t.Errorf("the bucket still has %s", subject)
			}
		}
	})
}

// fillWithSchedules sets schedules of ever smaller sizes, until not even the smallest fits.
func fillWithSchedules(a *harness.Agent, every string) (n int) {
	a.T.Helper()
	for _, size := range []int{16_000, 2000, 200, 0} {
		for ; ; n++ {
			code, text := a.ScheduleCall(http.MethodPut, fmt.Sprint("/s", n), strings.Repeat("x", size), api.HeaderEvery, every)
			if code == http.StatusTooManyRequests {
				break
			} else if code != http.StatusOK {
				a.T.Fatalf("PUT: %d %s", code, text)
			}
		}
	}
	return n
}

const tightSchedules = `
queues: [{name: jobs, dedup_window: 1s, limits: {max_schedules_per_key: 1000}, storage: {schedule_bytes: 1MiB, replicas: %d}}]
capsules: [{name: main, queues: [jobs], concurrency: 10000}]
`

func TestAFullStreamOfSchedulesKeepsTheirProgress(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		s := harness.Settings{NATS: harness.StartNATS(t).URL, YAML: fmt.Sprintf(tightSchedules, 1)}
		a := harness.StartAgent(t, s)
		n := fillWithSchedules(a, "1h")
		a.Stop()
		time.Sleep(time.Hour)
		for _, want := range []int{n, 0} {
			a = harness.StartAgent(t, s)
			time.Sleep(5 * time.Second)
			harness.Equal(t, "the schedules that have published", len(a.TakeTicks()), want)
			a.Stop()
		}
	})
}

// A cluster refuses even a write that replaces a larger message, unless there is room for both.
func TestAFullStreamOfSchedulesKeepsTheirProgressInACluster(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{NATS: harness.StartCluster(t).URL, YAML: fmt.Sprintf(tightSchedules, 3)})
	n := fillWithSchedules(a, "2s")
	filled := time.Now()
	for i := range n {
		a.AwaitTick("", fmt.Sprint("s", i), filled)
	}
}

// The leader is far from NATS and has to make room for each job. So it always has ticks that have read their schedule and wait to be stored.
func TestErasingATenantWaitsForItsTicks(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		network := server.Link(t)
		yaml := strings.Replace(harness.ScheduledQueue, "max_schedules_per_key: 5, max_messages_per_key: 1000", "max_schedules_per_key: 50, max_messages: 5, overflow: ring", 1)
		leader := harness.StartAgent(t, harness.Settings{ID: "leader", NATS: network.URL, YAML: yaml})
		harness.Eventually(t, "it leads", harness.Timeout, func() bool { return leader.Queue("jobs").Leader == "leader" })
		a := harness.StartAgent(t, harness.Settings{ID: "member", NATS: server.URL, YAML: "coordination: {lead: false}\n" + yaml})
		for i := range 30 {
			a.SetSchedule("gone", fmt.Sprint("s", i), "", api.HeaderEvery, "1s")
		}
		a.AwaitTick("gone", "s29", time.Now())
		network.Change(harness.LinkState{Delay: 50 * time.Millisecond})
		time.Sleep(3 * time.Second)
		a.MustRun("erase", "jobs", "gone", "--yes")
		time.Sleep(time.Minute)
		harness.Equal(t, "jobs of the erased tenant", a.Queue("jobs").Waiting, 0)
	})
}

func TestTheLatestPublishOrScheduleNamesThePlan(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		yaml := strings.Replace(harness.PlannedQueue, "max_delayed_per_key: 3", "max_schedules_per_key: 3", 1)
		_, fleet := harness.StartAgents(t, yaml, 2)
		wantPlan := func(when, want string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if got := fleet[0].MustRun("plan", "jobs", "acme"); !strings.Contains(got, want) {
				t.Errorf("%s: %s, want %s", when, got, want)
			}
		}
		fleet[1].SetSchedule("acme", "sync", "", api.HeaderEvery, "1s", api.HeaderPlan, "free")
		wantPlan("after the first ticks", "free")
		fleet[1].Publish("jobs", "", api.HeaderKey, "acme", api.HeaderPlan, "premium")
		wantPlan("after a publish and more ticks", "premium")
		fleet[0].Stop()
		fleet[0] = fleet[1]
		wantPlan("after a restart", "premium")
		fleet[1].SetSchedule("acme", "yearly", "", api.HeaderCron, "@yearly", api.HeaderPlan, "free")
		wantPlan("after another schedule was set", "free")
	})
}
