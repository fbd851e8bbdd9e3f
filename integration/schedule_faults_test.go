package integration

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/wire"
)

// forgetIndexes removes the index files of a stopped server. It then rebuilds them from the blocks, as it does after a crash.
func (s *natsServer) forgetIndexes() {
	s.t.Helper()
	files, _ := filepath.Glob(filepath.Join(s.dir, "jetstream", "*", "streams", "*", "msgs", "index.db"))
	if len(files) == 0 {
		s.t.Fatal("the store has no index files")
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			s.t.Fatal(err)
		}
	}
}

// Each tick overwrites its schedule. The server keeps no record of that, so its earlier versions return when the index is rebuilt.
func TestDeletedSchedulesStayDeletedWhenNATSIsKilled(t *testing.T) {
	slow(t)
	t.Parallel()
	onEachServer(t, func(t *testing.T, server *natsServer) {
		s := settings{nats: server.url, yaml: scheduledQueue}
		a := startAgent(t, s)
		for _, key := range []string{"deleted", "erased", "kept", "renewed"} {
			a.setSchedule(key, key, "", api.HeaderEvery, "1s")
		}
		for _, key := range []string{"deleted", "erased", "renewed"} {
			a.awaitTick(key, key, time.Now())
		}
		a.deleteSchedule("deleted", "deleted")
		a.deleteSchedule("renewed", "renewed")
		a.setSchedule("renewed", "renewed", "", api.HeaderEvery, "1s")
		a.must("erase", "jobs", "erased", "--yes")
		ended := time.Now()
		for range 2 { // each crash brings back one more version
			a.kill()
			server.kill()
			server.start()
			a = startAgent(t, s)
			a.awaitTick("kept", "kept", time.Now())
			equal(t, "the schedules", a.listSchedules("max=100"), "acme/yearly kept/kept renewed/renewed")
			server.awaitStored("FL_SCHEDULES_jobs", 2)
		}
		for _, job := range listJobsOf(a, "jobs") {
			if job.Key == "erased" || job.Key == "deleted" && job.EnqueuedAt.After(ended) {
				t.Errorf("%s was published at %v", job.ID, job.EnqueuedAt)
			}
		}
	})
}

func listJobsOf(a *agent, queue string) []api.Job {
	a.t.Helper()
	var list api.JobList
	a.get("/v1/queues/"+queue+"/jobs?state=waiting&max=1000", &list)
	return list.Jobs
}

// The marker of a deletion expires, and its block is removed. Then nothing in the bucket hides the record that it has replaced, whose own
// block stays because of other records.
func TestRemovedSettingsStayRemovedWhenNATSRebuildsItsIndex(t *testing.T) {
	slow(t)
	const markersGone = 2*wire.MarkerAge + time.Minute // the server writes a marker of its own when ours expires
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		s := settings{nats: server.url, yaml: plannedQueue}
		a := startAgent(t, s)
		for _, key := range []string{"erased", "kept"} {
			a.must("weight", "jobs", key, "2")
			a.must("weight", "jobs", key, "3")
			a.must("plan", "jobs", key, "premium")
			a.must("pause", "jobs", "--key", key)
		}
		a.must("pause", "jobs")
		write, filler := server.publisher(), strings.Repeat("x", 500_000)
		for i := range 8 {
			write(fmt.Sprint("$KV.fairlead.filler", i), filler)
		}
		fillBlock := func() {
			for range 9 {
				write("$KV.fairlead.overwritten", filler)
			}
		}
		fillBlock()
		a.must("resume", "jobs")
		a.must("erase", "jobs", "erased", "--yes")
		fillBlock()
		for _, agentStays := range []bool{true, false} {
			a.stop()
			time.Sleep(markersGone)
			if agentStays {
				a = startAgent(t, s)
			}
			server.restart(server.forgetIndexes)
			if !agentStays {
				a = startAgent(t, s)
			}
			time.Sleep(10 * time.Second)
			set := a.queue("jobs").Controls
			if set.Paused != nil || len(set.PausedKeys) != 1 || len(set.Weights) != 1 {
				t.Errorf("in force: %+v", set)
			}
			equal(t, "the erased tenant has its plan", strings.Contains(a.must("plan", "jobs", "erased"), "premium"), false)
			equal(t, "the other tenant has its plan", strings.Contains(a.must("plan", "jobs", "kept"), "premium"), true)
		}
		a.stop()
		time.Sleep(markersGone)
		for _, subject := range server.subjects("KV_fairlead") {
			if strings.Contains(subject, "erased") {
				t.Errorf("the bucket still has %s", subject)
			}
		}
	})
}

// fillWithSchedules sets schedules of ever smaller sizes, until not even the smallest fits.
func (a *agent) fillWithSchedules(every string) (n int) {
	a.t.Helper()
	for _, size := range []int{16_000, 2000, 200, 0} {
		for ; ; n++ {
			code, text := a.scheduleCall(http.MethodPut, fmt.Sprint("/s", n), strings.Repeat("x", size), api.HeaderEvery, every)
			if code == http.StatusTooManyRequests {
				break
			} else if code != http.StatusOK {
				a.t.Fatalf("PUT: %d %s", code, text)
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
	virtually(t, func(t *testing.T) {
		s := settings{nats: startNATS(t).url, yaml: fmt.Sprintf(tightSchedules, 1)}
		a := startAgent(t, s)
		n := a.fillWithSchedules("1h")
		a.stop()
		time.Sleep(time.Hour)
		for _, want := range []int{n, 0} {
			a = startAgent(t, s)
			time.Sleep(5 * time.Second)
			equal(t, "the schedules that have published", len(a.ticks()), want)
			a.stop()
		}
	})
}

// A cluster refuses even a write that replaces a larger message, unless there is room for both.
func TestAFullStreamOfSchedulesKeepsTheirProgressInACluster(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{nats: startCluster(t).url, yaml: fmt.Sprintf(tightSchedules, 3)})
	n := a.fillWithSchedules("2s")
	filled := time.Now()
	for i := range n {
		a.awaitTick("", fmt.Sprint("s", i), filled)
	}
}

// The leader is far from NATS and has to make room for each job. So it always has ticks that have read their schedule and wait to be stored.
func TestErasingATenantWaitsForItsTicks(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := startNATS(t)
		network := server.link(t)
		yaml := strings.Replace(scheduledQueue, "max_schedules_per_key: 5, max_messages_per_key: 1000", "max_schedules_per_key: 50, max_messages: 5, overflow: ring", 1)
		leader := startAgent(t, settings{id: "leader", nats: network.url, yaml: yaml})
		eventually(t, "it leads", patience, func() bool { return leader.queue("jobs").Leader == "leader" })
		a := startAgent(t, settings{id: "member", nats: server.url, yaml: "coordination: {lead: false}\n" + yaml})
		for i := range 30 {
			a.setSchedule("gone", fmt.Sprint("s", i), "", api.HeaderEvery, "1s")
		}
		a.awaitTick("gone", "s29", time.Now())
		network.change(linkState{delay: 50 * time.Millisecond})
		time.Sleep(3 * time.Second)
		a.must("erase", "jobs", "gone", "--yes")
		time.Sleep(time.Minute)
		equal(t, "jobs of the erased tenant", a.queue("jobs").Waiting, 0)
	})
}

func TestTheLatestPublishOrScheduleNamesThePlan(t *testing.T) {
	virtually(t, func(t *testing.T) {
		yaml := strings.Replace(plannedQueue, "max_delayed_per_key: 3", "max_schedules_per_key: 3", 1)
		_, fleet := scheduledFleet(t, yaml, 2)
		wantPlan := func(when, want string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			if got := fleet[0].must("plan", "jobs", "acme"); !strings.Contains(got, want) {
				t.Errorf("%s: %s, want %s", when, got, want)
			}
		}
		fleet[1].setSchedule("acme", "sync", "", api.HeaderEvery, "1s", api.HeaderPlan, "free")
		wantPlan("after the first ticks", "free")
		fleet[1].publish("jobs", "", api.HeaderKey, "acme", api.HeaderPlan, "premium")
		wantPlan("after a publish and more ticks", "premium")
		fleet[0].stop()
		fleet[0] = fleet[1]
		wantPlan("after a restart", "premium")
		fleet[1].setSchedule("acme", "yearly", "", api.HeaderCron, "@yearly", api.HeaderPlan, "free")
		wantPlan("after another schedule was set", "free")
	})
}
