//go:build long

package upgrade

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Leadership goes from the old release to the new one, back, and forward again.
func TestNoTickIsDoubledDuringARollingUpgrade(t *testing.T) {
	old := harness.ReleasedAgent(t, harness.PreviousRelease)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	run := func(round int, binary string) *harness.Agent {
		return harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("agent-", round), NATS: server.URL, YAML: harness.EverySecond, Binary: binary})
	}
	a := run(0, old)
	app := func() []api.Delivery { return a.App("main").Take(2, 1) }
	jobs := app()
	for round, binary := range []string{"", old, ""} {
		next := run(round+1, binary)
		if round == 0 {
			next.MustRun("schedules", "set", "jobs", "call", "--every", "1s")
		}
		if round == 1 {
			a.Stop()
		} else {
			a.Kill()
		}
		a = next
		for since := time.Now(); !slices.ContainsFunc(jobs, func(d api.Delivery) bool { return d.EnqueuedAt.After(since) && d.Key == "acme" }); {
			jobs = append(jobs, app()...)
		}
	}
	for since := time.Now(); jobs[len(jobs)-1].Key == "acme" || jobs[len(jobs)-1].EnqueuedAt.Before(since); {
		jobs = append(jobs, a.App("main").Take(1, 1)...)
	}
	stored := map[string]uint64{}
	for _, d := range jobs {
		if seq, seen := stored[d.ID]; seen && seq != d.Seq {
			t.Errorf("%s was published twice", d.ID)
		}
		stored[d.ID] = d.Seq
	}
}

// Stores of 0.4.0 and earlier have this record. Its agents have been down for three days: one tick of "hourly" is to come, and none of "done".
func TestTheProgressOfAnOlderReleaseIsHonoured(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		fleet[0].Stop()
		time.Sleep(time.Minute)
		hour := time.Now().UTC().Truncate(time.Hour)
		record := fmt.Sprintf(`{"hourly":{"times":"1h0m0s","last":%q},"done":{"times":"0 * * * * UTC","last":%q}}`,
			hour.Add(-72*time.Hour).Format(time.RFC3339), hour.Format(time.RFC3339))
		if _, err := server.Connect().Request("$KV.fairlead.schedule.jobs", []byte(record), harness.Timeout); err != nil {
			t.Fatal(err)
		}
		yaml := strings.Replace(harness.ScheduledQueue, "schedules: [", `schedules: [{name: hourly, every: 1h}, {name: done, cron: "0 * * * *", timezone: UTC}, `, 1)
		a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: yaml})
		time.Sleep(10 * time.Second)
		all := a.TakeTicks()
		harness.WantEachTick(t, "hourly", all["hourly"], hour, time.Hour, 1)
		harness.Equal(t, "jobs of the schedule that was up to date", len(all["done"]), 0)
	})
}

// In a fleet of more than four, most agents watch only a part of the bucket. Each of them may have to continue from the progress.
func TestEveryAgentOfALargeFleetKnowsTheProgress(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, strings.Replace(harness.ScheduledQueue, "schedules: [", "schedules: [{name: file, every: 5s}, ", 1), 7)
		time.Sleep(30 * time.Second)
		since := time.Now()
		for _, a := range fleet {
			a.AwaitTick("", "file", since)
		}
	})
}

func TestAnAgentWithOlderPermissionsOnlyLacksTheNewCalls(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	yaml := strings.Replace(harness.EverySecond, "name: jobs,", "name: jobs, fair_share: true,", 1)
	older := func(user string, flags ...string) string {
		list := slices.DeleteFunc(harness.ParsePermissions(harness.PermissionsOf(t, yaml, flags...)), func(p harness.Permission) bool { return strings.Contains(strings.ToLower(p.Subject), "schedule") })
		return fmt.Sprintf("{user: %s, password: %[1]s, permissions: {publish: %s, subscribe: %s}}\n", user, harness.FormatSubjects("publish", list), harness.FormatSubjects("subscribe", list))
	}
	server := harness.StartNATSWith(t, "authorization: {users: [\n{user: owner, password: owner}\n"+older("setup", "--setup")+older("worker")+"]}", nats.UserInfo("owner", "owner"))
	worker := harness.NewUserIdentity(t, "worker", server.URL, yaml)
	for _, args := range [][]string{{"setup", "--config", harness.NewUserIdentity(t, "setup", server.URL, yaml).File}, {"validate", "--connect", "--config", worker.File}} {
		if _, stderr, code := harness.Command(t, nil, args...); code != 0 || strings.Contains(stderr, "violation") {
			t.Fatalf("%s: exit code %d, %s", args[0], code, stderr)
		}
	}
	a := worker.Run(t)
	a.App("main").Take(2, 1)
	a.MustRun("erase", "jobs", "other", "--yes")
	if list := a.MustRun("schedules", "list", "jobs"); !strings.Contains(list, "tick") {
		t.Errorf("the list lacks the file's schedule: %s", list)
	}
	if text := a.MustRun("status") + a.Stderr.String(); strings.Contains(text, "violation") || strings.Contains(text, "schedules") {
		t.Errorf("before a new call: %s", text)
	}
	if _, stderr, code := harness.Command(t, a, "schedules", "set", "jobs", "s", "--every", "1s"); code != 69 || !strings.Contains(stderr, "fairlead permissions") {
		t.Errorf("setting a schedule: exit code %d, %s", code, stderr)
	}
}

// A new leader of many schedules reads them through a consumer, which the other test of permissions does not reach.
func TestSchedulesWorkWithExactlyTheirPermissions(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATSWith(t, fmt.Sprintf("authorization: {users: [{user: owner, password: owner}, {user: worker, password: worker, %s}]}",
		harness.PermissionsOf(t, harness.ScheduledQueue)), nats.UserInfo("owner", "owner"))
	setup := func() {
		if _, stderr, code := harness.Command(t, nil, "setup", "--config", harness.NewUserIdentity(t, "owner", server.URL, harness.ScheduledQueue).File); code != 0 {
			t.Fatalf("setup: exit code %d, %s", code, stderr)
		}
	}
	setup()
	if _, err := server.Connect().Request("$JS.API.STREAM.DELETE.FL_SCHEDULES_jobs", nil, harness.Timeout); err != nil { // a store of 0.4.0 lacks it
		t.Fatal(err)
	}
	worker := harness.NewUserIdentity(t, "worker", server.URL, harness.ScheduledQueue)
	a := worker.Run(t)
	if code, text := a.ScheduleCall(http.MethodPut, "/s", "", api.HeaderEvery, "1h"); code != 503 || !strings.Contains(string(text), "run fairlead setup") {
		t.Errorf("without the stream: %d %s", code, text)
	}
	setup()
	for i := range 250 {
		a.SetSchedule(fmt.Sprint(i), "s", "", api.HeaderEvery, "8760h")
	}
	a.SetSchedule("acme", "sync", "", api.HeaderEvery, "1s")
	a.Stop()
	a = worker.Run(t)
	a.AwaitTick("acme", "sync", time.Now())
	harness.Equal(t, "the log reports a missing permission", strings.Contains(a.Stderr.String(), "violation"), false)
}
