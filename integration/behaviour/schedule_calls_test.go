//go:build long

package behaviour

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// Every process sets the schedule when it boots. That must neither stop nor double it, and the next tick has the new payload.
func TestSettingAScheduleAtEveryBootMovesNoTick(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 2)
		first, answered := *fleet[1].SetSchedule("acme", "sync", "0", api.HeaderEvery, "1s").NextAt, []time.Time{time.Now()}
		for version := 1; version <= 40; version++ {
			time.Sleep(130 * time.Millisecond)
			var boots sync.WaitGroup
			for i := range 6 {
				boots.Go(func() { fleet[i%2].SetSchedule("acme", "sync", fmt.Sprint(version), api.HeaderEvery, "1000ms") })
			}
			boots.Wait()
			answered = append(answered, time.Now())
		}
		fleet[0].AwaitTick("acme", "sync", time.Now())
		jobs := fleet[0].TakeTicks()["sync"]
		harness.WantEachTick(t, "sync", jobs, first, time.Second, 6)
		for _, d := range jobs {
			version, _ := slices.BinarySearchFunc(answered, harness.TickTime(t, "sync", d), time.Time.Compare)
			if got := string(d.Payload()); got != fmt.Sprint(version-1) && got != fmt.Sprint(version) {
				t.Errorf("%s has the payload %s, and %d was set before it", d.ID, got, version-1)
			}
		}
	})
}

func TestADeletedScheduleStopsAndCanBeSetAgain(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 2)
		for _, pause := range []time.Duration{0, 0, 5 * time.Second} {
			first := *fleet[1].SetSchedule("acme", "sync", "", api.HeaderEvery, "1s").NextAt
			time.Sleep(time.Until(first.Add(2500 * time.Millisecond)))
			fleet[1].DeleteSchedule("acme", "sync")
			time.Sleep(pause)
			jobs := fleet[0].TakeTicks()["sync"]
			harness.WantEachTick(t, "sync", jobs, first, time.Second, 3)
			harness.Equal(t, "jobs", len(jobs), 3)
		}
	})
}

func TestAScheduledJobIsAnOrdinaryPublish(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		inFile := `{name: file, every: 1s, key: acme, priority: low, kind: report, headers: {Region: eu}, cost: 7, data: "text"}, `
		_, fleet := harness.StartAgents(t, strings.Replace(harness.ScheduledQueue, "schedules: [", "schedules: ["+inFile, 1), 1)
		a := fleet[0]
		a.SetSchedule("a/b é", "call", "\xff\x00", api.HeaderCron, "* * * * *", api.HeaderTimezone, "Asia/Kolkata", api.HeaderPriority, "low",
			api.HeaderKind, "report", api.HeaderPrefix+"Region", "eu", api.HeaderCost, "7", "Content-Type", "image/png", api.HeaderTTL, "30s")
		a.AwaitTick("a/b é", "call", time.Now())
		all := a.TakeTicks()
		for name, want := range map[string]string{"call": `a/b é 1 report eu 7 image/png "\xff\x00"`, "file": `acme 1 report eu 7  "text"`} {
			d := all[name][0]
			harness.Equal(t, name, fmt.Sprintf("%s %d %s %s %d %s %q", d.Key, d.Priority, d.Kind, d.Headers["region"], d.Cost, d.ContentType, d.Payload()), want)
		}
		harness.Equal(t, "the payload that GET shows", string(a.ShowSchedule("a/b é", "call").DataBase64), "\xff\x00")
	})
}

func TestTheJobsOfSchedulesShareALock(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		inFile := `{name: file, every: 1s, key: acme, lock: "crm 100%", lock_limit: 2}, `
		_, fleet := harness.StartAgents(t, strings.Replace(harness.ScheduledQueue, "schedules: [", "schedules: ["+inFile, 1), 1)
		a := fleet[0]
		set := a.SetSchedule("globex", "call", "", api.HeaderEvery, "1s", api.HeaderLock, "crm%20100%25", api.HeaderLockLimit, "2.0")
		harness.Equal(t, "the stored limit, which a leader of 1.3.0 must read", set.Options["fairlead-lock-limit"], "2")
		a.AwaitTick("globex", "call", time.Now().Add(3*time.Second))
		held := a.App("main").Hold(2)
		a.App("main").WantEmpty()
		for _, d := range held {
			harness.Equal(t, d.ID, fmt.Sprint(d.Lock, " ", d.LockLimit), "crm 100% 2")
		}
		harness.Equal(t, "each schedule has a holder", held[0].Key != held[1].Key, true)
	})
}

// A deploy stops every agent across a tick. The dedup window is long, which once made all missed ticks come.
func TestAfterAnOutageOnlyTheLatestTickPublishes(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		yaml := strings.Replace(harness.ScheduledQueue, "schedules: [", "schedules: [{name: file, every: 1h}, ", 1)
		server, fleet := harness.StartAgents(t, yaml, 1)
		a := fleet[0]
		a.SetSchedule("acme", "call", "", api.HeaderCron, "@hourly")
		time.Sleep(2 * time.Second)
		for _, outage := range []time.Duration{time.Hour, 72 * time.Hour} {
			a.Stop()
			server.Restart(func() { time.Sleep(outage) })
			a = harness.StartAgent(t, harness.Settings{ID: "agent-0", NATS: server.URL, YAML: yaml})
			time.Sleep(10 * time.Second)
			all := a.TakeTicks()
			for _, name := range []string{"file", "call"} {
				harness.WantEachTick(t, name, all[name], time.Now().Truncate(time.Hour), time.Hour, 1)
			}
		}
	})
}

func TestAllTicksPublishOnceWhileLeadersAreKilled(t *testing.T) {
	harness.Slow(t)
	harness.Virtually(t, func(t *testing.T) {
		const tenants = 250 // more than a new leader reads one by one
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 3)
		first := map[string]time.Time{}
		for i := range tenants {
			name := fmt.Sprint("s", i)
			first[name] = *fleet[2].SetSchedule(name, name, "", api.HeaderEvery, "4s").NextAt
		}
		for range 2 {
			time.Sleep(5 * time.Second)
			leader := fleet[0].Queue("jobs").Leader
			i := slices.IndexFunc(fleet, func(a *harness.Agent) bool {
				var s api.AgentStatus
				a.Get("/v1/status", &s)
				return s.Agent == leader
			})
			fleet[i].Kill()
			fleet = slices.Delete(fleet, i, i+1)
		}
		time.Sleep(10 * time.Second)
		all := fleet[0].TakeTicks()
		for name, at := range first {
			harness.WantEachTick(t, name, all[name], at, 4*time.Second, 4)
		}
		harness.Equal(t, "schedules in the status", fleet[0].Queue("jobs").APISchedules, tenants)
	})
}

func TestATickIsSkippedWhileThePreviousJobIsUnfinished(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		a := fleet[0]
		first := *a.SetSchedule("acme", "sync", "", api.HeaderEvery, "1s", api.HeaderDedup, "unfinished").NextAt
		time.Sleep(time.Until(first.Add(3500 * time.Millisecond)))
		running := a.App("main").Hold(1)[0]
		time.Sleep(3 * time.Second)
		harness.Equal(t, "jobs behind the running one", a.Queue("jobs").Waiting, 0)
		harness.Equal(t, "the error of a skipped tick", a.ShowSchedule("acme", "sync").LastError, "")
		a.SettleOne(running, api.Settlement{Result: api.Ack})
		harness.WantEachTick(t, "sync", a.App("main").Take(1, 1), first.Add(7*time.Second), time.Second, 1)
	})
}

func TestARefusedTickIsReportedAndDelaysNoOther(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, strings.Replace(harness.ScheduledQueue, "max_messages_per_key: 1000", "max_messages_per_key: 12", 1), 2)
		a := fleet[1]
		for range 12 {
			a.Publish("jobs", "", api.HeaderKey, "full")
		}
		a.SetSchedule("full", "refused", "", api.HeaderEvery, "1s")
		first := *a.SetSchedule("acme", "other", "", api.HeaderEvery, "1s").NextAt
		time.Sleep(time.Until(first.Add(8500 * time.Millisecond)))
		if s := a.ShowSchedule("full", "refused"); s.LastAt != nil || !strings.Contains(s.LastError, "max_messages_per_key") {
			t.Errorf("the refused schedule: %+v", s)
		}
		harness.Equal(t, "status warns", a.HasWarning("1 of its schedules cannot publish"), true)
		others := a.TakeTicks()["other"]
		harness.WantEachTick(t, "other", others, first, time.Second, 9)
		harness.Equal(t, "the delay of the last other tick", others[8].EnqueuedAt.Sub(harness.TickTime(t, "other", others[8])), 0)
		room := time.Now()
		a.AwaitTick("full", "refused", room)
		if jobs := a.TakeTicks()["refused"]; len(jobs) > 2 || a.ShowSchedule("full", "refused").LastError != "" {
			t.Errorf("with room again, %d jobs came, and the schedule is %+v", len(jobs), a.ShowSchedule("full", "refused"))
		}
		harness.Eventually(t, "the warning goes", harness.Timeout, func() bool { return !a.HasWarning("schedules") })
	})
}

func TestErasingATenantDeletesItsSchedules(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 2)
		a := fleet[1]
		for _, key := range []string{"gone", "gone-2"} {
			a.SetSchedule(key, key, "", api.HeaderEvery, "1s")
			a.SetSchedule(key, "later", "", api.HeaderCron, "0 0 1 6 *")
		}
		a.AwaitTick("gone", "gone", time.Now())
		var erased api.Erased
		if err := a.AdminCall(http.MethodPost, "/v1/queues/jobs/keys/gone/erase", "", &erased); err != nil || erased.Schedules != 2 {
			t.Fatalf("%+v, %v", erased, err)
		}
		time.Sleep(3 * time.Second)
		harness.Equal(t, "jobs of the erased tenant", len(a.TakeTicks()["gone"]), 0)
		harness.Equal(t, "what is left", a.ListSchedules("max=100"), "acme/yearly gone-2/gone-2 gone-2/later")
	})
}

func TestSchedulesAreListedAndLimitedByTenant(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 2)
		a := fleet[0]
		harness.Equal(t, "before the first call", a.ListSchedules("max=1"), "acme/yearly")
		for _, ref := range []string{"b/x.y", "acme/zebra", "/plain", "acme/daily", "a b/*"} {
			key, name, _ := strings.Cut(ref, "/")
			a.SetSchedule(key, name, "", api.HeaderCron, "@daily")
		}
		for _, most := range []string{"max=1", "max=2", "max=6", ""} {
			harness.Equal(t, most, fleet[1].ListSchedules(most), "/plain a b/* acme/daily acme/yearly acme/zebra b/x.y")
		}
		harness.Equal(t, "one tenant", a.ListSchedules("key=acme&max=2"), "acme/daily acme/yearly acme/zebra")
		harness.Equal(t, "no tenant", a.ListSchedules("key="), "/plain")

		var racers sync.WaitGroup
		codes := make([]int, 20)
		for i := range codes {
			racers.Go(func() {
				codes[i], _ = fleet[i%2].ScheduleCall(http.MethodPut, fmt.Sprint("/s", i/2), "", api.HeaderKey, "racer", api.HeaderEvery, "1h")
			})
		}
		racers.Wait()
		slices.Sort(codes)
		harness.Equal(t, "the answers for ten names, each sent twice", fmt.Sprint(codes), fmt.Sprint(slices.Concat(slices.Repeat([]int{200}, 10), slices.Repeat([]int{429}, 10))))
		stored := strings.Fields(a.ListSchedules("key=racer"))
		harness.Equal(t, "stored", len(stored), 5)
		a.SetSchedule("racer", strings.TrimPrefix(stored[0], "racer/"), "replaced at the limit", api.HeaderEvery, "2h")
	})
}

func TestBadSchedulesAreRefused(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		_, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		a := fleet[0]
		for _, c := range []struct {
			name, data, headers string
			code                int
			says                string
		}{
			{"s", "", "", 400, "does not say when to run"},
			{"s", "", "Cron|@daily|Every|1m", 400, "both"},
			{"s", "", "Every|999ms", 400, "between 1s"},
			{"s", "", "Every|1m|Timezone|UTC", 400, "not to an interval"},
			{"s", "", "Cron|* * * * * *", 400, "five fields"},
			{"s", "", "Cron|0 0 30 2 *", 400, "cron"},
			{"s", "", "Cron|0 8 * * 1 \u202e", 400, `found 6: [0 8 * * 1 \\u202e]`},
			{"s", "", "Cron|@every 1m", 400, "interval"},
			{"s", "", "Cron|TZ=Asia/Tokyo 0 8 * * *", 400, "cron"},
			{"s", "", "Cron|@daily|Timezone|Mars/Olympus", 400, "time zone"},
			{"s", "", "Cron|@daily|Timezone|Local", 400, "time zone"},
			{"s", "", "Every|1m|Id|1", 400, "Fairlead-Id"},
			{"s", "", "Every|1m|Delay|1s", 400, "Fairlead-Delay"},
			{"s", "", "Every|1m|At|2030-01-01T00:00:00Z", 400, "Fairlead-At"},
			{"s", "", "Every|1m|Replace|true", 400, "Fairlead-Replace"},
			{"s", "", "Every|1m|Dedup|always", 400, "dedup"},
			{"s", "", "Every|1m|Priority|9", 400, "priority"},
			{"s", "", "Every|1m|Colour|red", 400, "unknown"},
			{"a%0Ab", "", "Every|1m", 400, "name"},
			{strings.Repeat("n", 129), "", "Every|1m", 400, "name"},
			{"yearly", "", "Every|1m|Key|acme", 409, "configuration file"},
			{"s", strings.Repeat("x", 16<<10+1), "Every|1m", 413, "16384"},
		} {
			headers := strings.FieldsFunc(c.headers, func(r rune) bool { return r == '|' })
			for i := 0; i < len(headers); i += 2 {
				headers[i] = "Fairlead-" + headers[i]
			}
			if code, text := a.ScheduleCall(http.MethodPut, "/"+c.name, c.data, headers...); code != c.code || !strings.Contains(string(text), c.says) {
				t.Errorf("%.20s %s: %d %s, want %d with %q", c.name, c.headers, code, text, c.code, c.says)
			}
		}
		harness.Equal(t, "what is stored", a.ListSchedules(""), "acme/yearly")
		a.SetSchedule("", "s", strings.Repeat("x", 16<<10), api.HeaderEvery, "1h")
		for _, method := range []string{http.MethodPut, http.MethodGet, http.MethodDelete} {
			if answer, text, err := a.Call(a.HTTP, method, "/v1/queues/closed/schedules/s", nil, api.HeaderEvery, "1m"); err != nil || answer.StatusCode != 403 {
				t.Errorf("%s by an app, on a queue without the limit: %s %v", method, text, err)
			}
		}
	})
}

// An absence is no proof: NATS may have failed to load the stream.
func TestALostStreamOfSchedulesIsReported(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server, fleet := harness.StartAgents(t, harness.ScheduledQueue, 1)
		a := fleet[0]
		a.SetSchedule("acme", "sync", "", api.HeaderEvery, "1h")
		harness.Eventually(t, "status counts it", harness.Timeout, func() bool { return a.Queue("jobs").APISchedules == 1 })
		if _, err := server.Connect().Request("$JS.API.STREAM.DELETE.FL_SCHEDULES_jobs", nil, harness.Timeout); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, "status warns", harness.Timeout, func() bool { return a.HasWarning("schedules cannot be read", "run fairlead setup") })
		code, _ := a.ScheduleCall(http.MethodGet, "/sync?key=acme", "")
		harness.Equal(t, "the status of a GET", code, 503)
		a.SetSchedule("acme", "sync", "", api.HeaderEvery, "1s")
		a.AwaitTick("acme", "sync", time.Now())
		harness.Equal(t, "status still warns", a.HasWarning("schedules"), false)
	})
}

// A starting agent creates the stream for a queue that may have schedules. That must not hide a loss.
func TestALostStreamOfSchedulesIsReportedAfterARestart(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		server := harness.StartNATS(t)
		settings := harness.Settings{NATS: server.URL, YAML: "queues: [{name: jobs, limits: {max_schedules_per_key: 1}}]"}
		a := harness.StartAgent(t, settings)
		a.SetSchedule("acme", "sync", "", api.HeaderEvery, "1h")
		harness.Eventually(t, "status counts it", harness.Timeout, func() bool { return a.Queue("jobs").APISchedules == 1 })
		a.Stop()
		if _, err := server.Connect().Request("$JS.API.STREAM.DELETE.FL_SCHEDULES_jobs", nil, harness.Timeout); err != nil {
			t.Fatal(err)
		}
		a = harness.StartAgent(t, settings)
		time.Sleep(time.Minute)
		harness.Equal(t, "status warns", a.HasWarning("schedules cannot be read", "run fairlead setup"), true)
	})
}
