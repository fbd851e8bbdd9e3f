package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
)

// Leadership goes from the old release to the new one, back, and forward again.
func TestNoTickIsDoubledDuringARollingUpgrade(t *testing.T) {
	old := releasedAgent(t, withErasures)
	t.Parallel()
	server := startNATS(t)
	run := func(round int, binary string) *agent {
		return startAgent(t, settings{id: fmt.Sprint("agent-", round), nats: server.url, yaml: everySecond, binary: binary})
	}
	a := run(0, old)
	app := func() []api.Delivery { return a.app("main").take(2, 1) }
	jobs := app()
	for round, binary := range []string{"", old, ""} {
		next := run(round+1, binary)
		if round == 0 { // an old leader leaves it alone, and the new one finds it
			equal(t, "a warning without such schedules", next.warns("publish no jobs"), false)
			next.must("schedules", "set", "jobs", "call", "--every", "1s")
			eventually(t, "status names the old leader", patience, func() bool { return next.warns("publish no jobs, because the queue's leader agent-0 is older") })
		}
		if round == 1 {
			a.stop()
		} else {
			a.kill()
		}
		a = next
		for since := time.Now(); !slices.ContainsFunc(jobs, func(d api.Delivery) bool { return d.EnqueuedAt.After(since) && d.Key == "acme" }); {
			jobs = append(jobs, app()...)
		}
	}
	for since := time.Now(); jobs[len(jobs)-1].Key == "acme" || jobs[len(jobs)-1].EnqueuedAt.Before(since); {
		jobs = append(jobs, a.app("main").take(1, 1)...)
	}
	equal(t, "a warning at a follower of a current leader", run(4, "").warns("publish no jobs"), false)
	stored := map[string]uint64{}
	for _, d := range jobs {
		if seq, seen := stored[d.ID]; seen && seq != d.Seq {
			t.Errorf("%s was published twice", d.ID)
		}
		stored[d.ID] = d.Seq
	}
}

// The record of a release that has been down for three days: one tick of "hourly" is to come, and none of "done".
func TestTheProgressOfAnOlderReleaseIsHonoured(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server, fleet := scheduledFleet(t, scheduledQueue, 1)
		fleet[0].stop()
		time.Sleep(time.Minute)
		hour := time.Now().UTC().Truncate(time.Hour)
		record := fmt.Sprintf(`{"hourly":{"times":"1h0m0s","last":%q},"done":{"times":"0 * * * * UTC","last":%q}}`,
			hour.Add(-72*time.Hour).Format(time.RFC3339), hour.Format(time.RFC3339))
		if _, err := server.connect().Request("$KV.fairlead.schedule.jobs", []byte(record), patience); err != nil {
			t.Fatal(err)
		}
		yaml := strings.Replace(scheduledQueue, "schedules: [", `schedules: [{name: hourly, every: 1h}, {name: done, cron: "0 * * * *", timezone: UTC}, `, 1)
		a := startAgent(t, settings{nats: server.url, yaml: yaml})
		time.Sleep(10 * time.Second)
		all := a.ticks()
		wantEachTick(t, "hourly", all["hourly"], hour, time.Hour, 1)
		equal(t, "jobs of the schedule that was up to date", len(all["done"]), 0)
	})
}

// In a fleet of more than four, most agents watch only a part of the bucket. Each of them may have to continue from the progress.
func TestEveryAgentOfALargeFleetKnowsTheProgress(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, strings.Replace(scheduledQueue, "schedules: [", "schedules: [{name: file, every: 5s}, ", 1), 7)
		time.Sleep(30 * time.Second)
		since := time.Now()
		for _, a := range fleet {
			a.awaitTick("", "file", since)
		}
	})
}

func TestAnAgentWithOlderPermissionsOnlyLacksTheNewCalls(t *testing.T) {
	slow(t)
	t.Parallel()
	yaml := strings.Replace(everySecond, "name: jobs,", "name: jobs, fair_share: true,", 1)
	older := func(user string, flags ...string) string {
		list := slices.DeleteFunc(linesOf(permissionsOf(t, yaml, flags...)), func(p permission) bool { return strings.Contains(strings.ToLower(p.subject), "schedule") })
		return fmt.Sprintf("{user: %s, password: %[1]s, permissions: {publish: %s, subscribe: %s}}\n", user, subjects("publish", list), subjects("subscribe", list))
	}
	server := startNATSWith(t, "authorization: {users: [\n{user: owner, password: owner}\n"+older("setup", "--setup")+older("worker")+"]}", nats.UserInfo("owner", "owner"))
	worker := signedIn(t, "worker", server.url, yaml)
	for _, args := range [][]string{{"setup", "--config", signedIn(t, "setup", server.url, yaml).file}, {"validate", "--connect", "--config", worker.file}} {
		if _, stderr, code := command(t, nil, args...); code != 0 || strings.Contains(stderr, "violation") {
			t.Fatalf("%s: exit code %d, %s", args[0], code, stderr)
		}
	}
	a := worker.run(t)
	a.app("main").take(2, 1)
	a.must("erase", "jobs", "other", "--yes")
	if list := a.must("schedules", "list", "jobs"); !strings.Contains(list, "tick") {
		t.Errorf("the list lacks the file's schedule: %s", list)
	}
	if text := a.must("status") + a.errs.String(); strings.Contains(text, "violation") || strings.Contains(text, "schedules") {
		t.Errorf("before a new call: %s", text)
	}
	if _, stderr, code := command(t, a, "schedules", "set", "jobs", "s", "--every", "1s"); code != 69 || !strings.Contains(stderr, "fairlead permissions") {
		t.Errorf("setting a schedule: exit code %d, %s", code, stderr)
	}
}

// A new leader of many schedules reads them through a consumer, which the other test of permissions does not reach.
func TestSchedulesWorkWithExactlyTheirPermissions(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATSWith(t, fmt.Sprintf("authorization: {users: [{user: owner, password: owner}, {user: worker, password: worker, %s}]}",
		permissionsOf(t, scheduledQueue)), nats.UserInfo("owner", "owner"))
	setup := func() {
		if _, stderr, code := command(t, nil, "setup", "--config", signedIn(t, "owner", server.url, scheduledQueue).file); code != 0 {
			t.Fatalf("setup: exit code %d, %s", code, stderr)
		}
	}
	setup()
	if _, err := server.connect().Request("$JS.API.STREAM.DELETE.FL_SCHEDULES_jobs", nil, patience); err != nil { // as an older release sets up
		t.Fatal(err)
	}
	worker := signedIn(t, "worker", server.url, scheduledQueue)
	a := worker.run(t)
	if code, text := a.scheduleCall(http.MethodPut, "/s", "", api.HeaderEvery, "1h"); code != 503 || !strings.Contains(string(text), "run fairlead setup") {
		t.Errorf("without the stream: %d %s", code, text)
	}
	setup()
	for i := range 250 {
		a.setSchedule(fmt.Sprint(i), "s", "", api.HeaderEvery, "8760h")
	}
	a.setSchedule("acme", "sync", "", api.HeaderEvery, "1s")
	a.stop()
	a = worker.run(t)
	a.awaitTick("acme", "sync", time.Now())
	equal(t, "the log reports a missing permission", strings.Contains(a.errs.String(), "violation"), false)
}
