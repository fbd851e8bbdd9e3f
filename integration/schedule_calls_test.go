package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const scheduledQueue = `
queues:
  - name: jobs
    priority_levels: [high, low]
    fair_share: true
    dedup_window: 168h
    limits: {max_schedules_per_key: 5, max_messages_per_key: 1000}
    schedules: [{name: yearly, cron: "@yearly", key: acme}]
  - {name: closed}
capsules:
  - {name: main, queues: [jobs], concurrency: 10000}
`

// scheduleCall sends a request about the schedules of queue jobs, and returns the status and the body.
func (a *agent) scheduleCall(method, path, body string, headers ...string) (int, []byte) {
	a.t.Helper()
	answer, text, err := a.call(a.http, method, "/v1/queues/jobs/schedules"+path, []byte(body), headers...)
	if err != nil {
		a.t.Errorf("%s %s: %v", method, path, err)
		return 0, nil
	}
	return answer.StatusCode, text
}

// setSchedule sets a schedule that must be accepted.
func (a *agent) setSchedule(key, name, data string, headers ...string) (s api.Schedule) {
	a.t.Helper()
	code, text := a.scheduleCall(http.MethodPut, "/"+url.PathEscape(name), data, append(headers, api.HeaderKey, url.PathEscape(key))...)
	if err := json.Unmarshal(text, &s); code != http.StatusOK || err != nil {
		a.t.Errorf("PUT %s of %s: %d %s", name, key, code, text)
	}
	return s
}

func (a *agent) showSchedule(key, name string) (s api.Schedule) {
	a.t.Helper()
	a.get("/v1/queues/jobs/schedules/"+url.PathEscape(name)+"?key="+url.QueryEscape(key), &s)
	return s
}

func (a *agent) deleteSchedule(key, name string) {
	a.t.Helper()
	if code, text := a.scheduleCall(http.MethodDelete, "/"+name+"?key="+key, ""); code != http.StatusNoContent {
		a.t.Fatalf("DELETE %s of %s: %d %s", name, key, code, text)
	}
}

// awaitTick waits until a schedule has published a tick that is later than a time.
func (a *agent) awaitTick(key, name string, after time.Time) {
	a.t.Helper()
	eventually(a.t, fmt.Sprint(name, " ticks after ", after), patience, func() bool {
		last := a.showSchedule(key, name).LastAt
		return last != nil && last.After(after)
	})
}

// ticks finishes the jobs that wait, and returns them by the names of their schedules.
func (a *agent) ticks() map[string][]api.Delivery {
	a.t.Helper()
	all := map[string][]api.Delivery{}
	for _, d := range a.app("main").take(int(a.queue("jobs").Waiting), 100) {
		name, _, _ := strings.Cut(d.ID, "@")
		all[name] = append(all[name], d)
	}
	return all
}

// wantEachTick checks that the jobs are those of consecutive ticks, from the first one on.
func wantEachTick(t *testing.T, name string, jobs []api.Delivery, first time.Time, every time.Duration, least int) {
	t.Helper()
	for i, d := range jobs {
		if want := first.Add(time.Duration(i) * every); !timeOf(t, name, d).Equal(want) || d.EnqueuedAt.Before(want) {
			t.Fatalf("job %d is %s, published at %v; want the tick of %v", i, d.ID, d.EnqueuedAt, want)
		}
	}
	if len(jobs) < least {
		t.Errorf("%s has %d jobs, want %d or more", name, len(jobs), least)
	}
}

func scheduledFleet(t *testing.T, yaml string, n int) (*natsServer, []*agent) {
	t.Helper()
	server := startNATS(t)
	var fleet []*agent
	for i := range n {
		fleet = append(fleet, startAgent(t, settings{id: fmt.Sprint("agent-", i), nats: server.url, yaml: yaml}))
	}
	return server, fleet
}

// Every process sets the schedule when it boots. That must neither stop nor double it, and the next tick has the new payload.
func TestSettingAScheduleAtEveryBootMovesNoTick(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 2)
		first, answered := *fleet[1].setSchedule("acme", "sync", "0", api.HeaderEvery, "1s").NextAt, []time.Time{time.Now()}
		for version := 1; version <= 40; version++ {
			time.Sleep(130 * time.Millisecond)
			var boots sync.WaitGroup
			for i := range 6 {
				boots.Go(func() { fleet[i%2].setSchedule("acme", "sync", fmt.Sprint(version), api.HeaderEvery, "1000ms") })
			}
			boots.Wait()
			answered = append(answered, time.Now())
		}
		fleet[0].awaitTick("acme", "sync", time.Now())
		jobs := fleet[0].ticks()["sync"]
		wantEachTick(t, "sync", jobs, first, time.Second, 6)
		for _, d := range jobs {
			version, _ := slices.BinarySearchFunc(answered, timeOf(t, "sync", d), time.Time.Compare)
			if got := string(d.Payload()); got != fmt.Sprint(version-1) && got != fmt.Sprint(version) {
				t.Errorf("%s has the payload %s, and %d was set before it", d.ID, got, version-1)
			}
		}
	})
}

func TestADeletedScheduleStopsAndCanBeSetAgain(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 2)
		for _, pause := range []time.Duration{0, 0, 5 * time.Second} {
			first := *fleet[1].setSchedule("acme", "sync", "", api.HeaderEvery, "1s").NextAt
			time.Sleep(time.Until(first.Add(2500 * time.Millisecond)))
			fleet[1].deleteSchedule("acme", "sync")
			time.Sleep(pause)
			jobs := fleet[0].ticks()["sync"]
			wantEachTick(t, "sync", jobs, first, time.Second, 3)
			equal(t, "jobs", len(jobs), 3)
		}
	})
}

func TestAScheduledJobIsAnOrdinaryPublish(t *testing.T) {
	virtually(t, func(t *testing.T) {
		inFile := `{name: file, every: 1s, key: acme, priority: low, kind: report, headers: {Region: eu}, cost: 7, data: "text"}, `
		_, fleet := scheduledFleet(t, strings.Replace(scheduledQueue, "schedules: [", "schedules: ["+inFile, 1), 1)
		a := fleet[0]
		a.setSchedule("a/b é", "call", "\xff\x00", api.HeaderCron, "* * * * *", api.HeaderTimezone, "Asia/Kolkata", api.HeaderPriority, "low",
			api.HeaderKind, "report", api.HeaderPrefix+"Region", "eu", api.HeaderCost, "7", "Content-Type", "image/png", api.HeaderTTL, "30s")
		a.awaitTick("a/b é", "call", time.Now())
		all := a.ticks()
		for name, want := range map[string]string{"call": `a/b é 1 report eu 7 image/png "\xff\x00"`, "file": `acme 1 report eu 7  "text"`} {
			d := all[name][0]
			equal(t, name, fmt.Sprintf("%s %d %s %s %d %s %q", d.Key, d.Priority, d.Kind, d.Headers["region"], d.Cost, d.ContentType, d.Payload()), want)
		}
		equal(t, "the payload that GET shows", string(a.showSchedule("a/b é", "call").DataBase64), "\xff\x00")
	})
}

func TestTheJobsOfSchedulesShareALock(t *testing.T) {
	virtually(t, func(t *testing.T) {
		inFile := `{name: file, every: 1s, key: acme, lock: "crm 100%", lock_limit: 2}, `
		_, fleet := scheduledFleet(t, strings.Replace(scheduledQueue, "schedules: [", "schedules: ["+inFile, 1), 1)
		a := fleet[0]
		set := a.setSchedule("globex", "call", "", api.HeaderEvery, "1s", api.HeaderLock, "crm%20100%25", api.HeaderLockLimit, "2.0")
		equal(t, "the stored limit, which older leaders must read", set.Options["fairlead-lock-limit"], "2")
		a.awaitTick("globex", "call", time.Now().Add(3*time.Second))
		held := a.app("main").hold(2)
		a.app("main").empty()
		for _, d := range held {
			equal(t, d.ID, fmt.Sprint(d.Lock, " ", d.LockLimit), "crm 100% 2")
		}
		equal(t, "each schedule has a holder", held[0].Key != held[1].Key, true)
	})
}

// A deploy stops every agent across a tick. The dedup window is long, which once made all missed ticks come.
func TestAfterAnOutageOnlyTheLatestTickPublishes(t *testing.T) {
	virtually(t, func(t *testing.T) {
		yaml := strings.Replace(scheduledQueue, "schedules: [", "schedules: [{name: file, every: 1h}, ", 1)
		server, fleet := scheduledFleet(t, yaml, 1)
		a := fleet[0]
		a.setSchedule("acme", "call", "", api.HeaderCron, "@hourly")
		time.Sleep(2 * time.Second)
		for _, outage := range []time.Duration{time.Hour, 72 * time.Hour} {
			a.stop()
			server.restart(func() { time.Sleep(outage) })
			a = startAgent(t, settings{id: "agent-0", nats: server.url, yaml: yaml})
			time.Sleep(10 * time.Second)
			all := a.ticks()
			for _, name := range []string{"file", "call"} {
				wantEachTick(t, name, all[name], time.Now().Truncate(time.Hour), time.Hour, 1)
			}
		}
	})
}

func TestAllTicksPublishOnceWhileLeadersAreKilled(t *testing.T) {
	slow(t)
	virtually(t, func(t *testing.T) {
		const tenants = 250 // more than a new leader reads one by one
		_, fleet := scheduledFleet(t, scheduledQueue, 3)
		first := map[string]time.Time{}
		for i := range tenants {
			name := fmt.Sprint("s", i)
			first[name] = *fleet[2].setSchedule(name, name, "", api.HeaderEvery, "4s").NextAt
		}
		for range 2 {
			time.Sleep(5 * time.Second)
			leader := fleet[0].queue("jobs").Leader
			i := slices.IndexFunc(fleet, func(a *agent) bool {
				var s api.AgentStatus
				a.get("/v1/status", &s)
				return s.Agent == leader
			})
			fleet[i].kill()
			fleet = slices.Delete(fleet, i, i+1)
		}
		time.Sleep(10 * time.Second)
		all := fleet[0].ticks()
		for name, at := range first {
			wantEachTick(t, name, all[name], at, 4*time.Second, 4)
		}
		equal(t, "schedules in the status", fleet[0].queue("jobs").APISchedules, tenants)
	})
}

func TestATickIsSkippedWhileThePreviousJobIsUnfinished(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 1)
		a := fleet[0]
		first := *a.setSchedule("acme", "sync", "", api.HeaderEvery, "1s", api.HeaderDedup, "unfinished").NextAt
		time.Sleep(time.Until(first.Add(3500 * time.Millisecond)))
		running := a.app("main").hold(1)[0]
		time.Sleep(3 * time.Second)
		equal(t, "jobs behind the running one", a.queue("jobs").Waiting, 0)
		equal(t, "the error of a skipped tick", a.showSchedule("acme", "sync").LastError, "")
		a.say(running, api.Settlement{Result: api.Ack})
		wantEachTick(t, "sync", a.app("main").take(1, 1), first.Add(7*time.Second), time.Second, 1)
	})
}

func TestARefusedTickIsReportedAndDelaysNoOther(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, strings.Replace(scheduledQueue, "max_messages_per_key: 1000", "max_messages_per_key: 12", 1), 2)
		a := fleet[1]
		for range 12 {
			a.publish("jobs", "", api.HeaderKey, "full")
		}
		a.setSchedule("full", "refused", "", api.HeaderEvery, "1s")
		first := *a.setSchedule("acme", "other", "", api.HeaderEvery, "1s").NextAt
		time.Sleep(time.Until(first.Add(8500 * time.Millisecond)))
		if s := a.showSchedule("full", "refused"); s.LastAt != nil || !strings.Contains(s.LastError, "max_messages_per_key") {
			t.Errorf("the refused schedule: %+v", s)
		}
		equal(t, "status warns", a.warns("1 of its schedules cannot publish"), true)
		others := a.ticks()["other"]
		wantEachTick(t, "other", others, first, time.Second, 9)
		equal(t, "the delay of the last other tick", others[8].EnqueuedAt.Sub(timeOf(t, "other", others[8])), 0)
		room := time.Now()
		a.awaitTick("full", "refused", room)
		if jobs := a.ticks()["refused"]; len(jobs) > 2 || a.showSchedule("full", "refused").LastError != "" {
			t.Errorf("with room again, %d jobs came, and the schedule is %+v", len(jobs), a.showSchedule("full", "refused"))
		}
		eventually(t, "the warning goes", patience, func() bool { return !a.warns("schedules") })
	})
}

func TestErasingATenantDeletesItsSchedules(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 2)
		a := fleet[1]
		for _, key := range []string{"gone", "gone-2"} {
			a.setSchedule(key, key, "", api.HeaderEvery, "1s")
			a.setSchedule(key, "later", "", api.HeaderCron, "0 0 1 6 *")
		}
		a.awaitTick("gone", "gone", time.Now())
		var erased api.Erased
		if err := a.operate(http.MethodPost, "/v1/queues/jobs/keys/gone/erase", "", &erased); err != nil || erased.Schedules != 2 {
			t.Fatalf("%+v, %v", erased, err)
		}
		time.Sleep(3 * time.Second)
		equal(t, "jobs of the erased tenant", len(a.ticks()["gone"]), 0)
		equal(t, "what is left", a.listSchedules("max=100"), "acme/yearly gone-2/gone-2 gone-2/later")
	})
}

// listSchedules follows all pages of a list.
func (a *agent) listSchedules(query string) string {
	a.t.Helper()
	var all []string
	for after := ""; ; {
		var page api.ScheduleList
		a.get("/v1/queues/jobs/schedules?"+query+"&after="+after, &page)
		for _, s := range page.Schedules {
			all = append(all, s.Key+"/"+s.Name)
		}
		if after = page.Next; after == "" {
			return strings.Join(all, " ")
		}
	}
}

func TestSchedulesAreListedAndLimitedByTenant(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 2)
		a := fleet[0]
		equal(t, "before the first call", a.listSchedules("max=1"), "acme/yearly")
		for _, ref := range []string{"b/x.y", "acme/zebra", "/plain", "acme/daily", "a b/*"} {
			key, name, _ := strings.Cut(ref, "/")
			a.setSchedule(key, name, "", api.HeaderCron, "@daily")
		}
		for _, most := range []string{"max=1", "max=2", "max=6", ""} {
			equal(t, most, fleet[1].listSchedules(most), "/plain a b/* acme/daily acme/yearly acme/zebra b/x.y")
		}
		equal(t, "one tenant", a.listSchedules("key=acme&max=2"), "acme/daily acme/yearly acme/zebra")
		equal(t, "no tenant", a.listSchedules("key="), "/plain")

		var racers sync.WaitGroup
		codes := make([]int, 20)
		for i := range codes {
			racers.Go(func() {
				codes[i], _ = fleet[i%2].scheduleCall(http.MethodPut, fmt.Sprint("/s", i/2), "", api.HeaderKey, "racer", api.HeaderEvery, "1h")
			})
		}
		racers.Wait()
		slices.Sort(codes)
		equal(t, "the answers for ten names, each sent twice", fmt.Sprint(codes), fmt.Sprint(slices.Concat(slices.Repeat([]int{200}, 10), slices.Repeat([]int{429}, 10))))
		stored := strings.Fields(a.listSchedules("key=racer"))
		equal(t, "stored", len(stored), 5)
		a.setSchedule("racer", strings.TrimPrefix(stored[0], "racer/"), "replaced at the limit", api.HeaderEvery, "2h")
	})
}

func TestBadSchedulesAreRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, fleet := scheduledFleet(t, scheduledQueue, 1)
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
			if code, text := a.scheduleCall(http.MethodPut, "/"+c.name, c.data, headers...); code != c.code || !strings.Contains(string(text), c.says) {
				t.Errorf("%.20s %s: %d %s, want %d with %q", c.name, c.headers, code, text, c.code, c.says)
			}
		}
		equal(t, "what is stored", a.listSchedules(""), "acme/yearly")
		a.setSchedule("", "s", strings.Repeat("x", 16<<10), api.HeaderEvery, "1h")
		for _, method := range []string{http.MethodPut, http.MethodGet, http.MethodDelete} {
			if answer, text, err := a.call(a.http, method, "/v1/queues/closed/schedules/s", nil, api.HeaderEvery, "1m"); err != nil || answer.StatusCode != 403 {
				t.Errorf("%s by an app, on a queue without the limit: %s %v", method, text, err)
			}
		}
	})
}

// An absence is no proof: NATS may have failed to load the stream.
func TestALostStreamOfSchedulesIsReported(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server, fleet := scheduledFleet(t, scheduledQueue, 1)
		a := fleet[0]
		a.setSchedule("acme", "sync", "", api.HeaderEvery, "1h")
		eventually(t, "status counts it", patience, func() bool { return a.queue("jobs").APISchedules == 1 })
		if _, err := server.connect().Request("$JS.API.STREAM.DELETE.FL_SCHEDULES_jobs", nil, patience); err != nil {
			t.Fatal(err)
		}
		eventually(t, "status warns", patience, func() bool { return a.warns("schedules cannot be read", "run fairlead setup") })
		code, _ := a.scheduleCall(http.MethodGet, "/sync?key=acme", "")
		equal(t, "the status of a GET", code, 503)
		a.setSchedule("acme", "sync", "", api.HeaderEvery, "1s")
		a.awaitTick("acme", "sync", time.Now())
		equal(t, "status still warns", a.warns("schedules"), false)
	})
}

func (c *caller) scheduling() {
	path := "/v1/queues/orders/schedules"
	c.call(200, "PUT", path+"/weekly", "x", "Fairlead-Cron", "0 8 * * 1", "Fairlead-Timezone", "Europe/Berlin", "Fairlead-Key", "acme", "Fairlead-Dedup", "unfinished")
	c.call(400, "PUT", path+"/weekly", "x")
	c.call(200, "GET", path+"/weekly?key=acme", "")
	c.call(200, "GET", path+"?max=1", "")
	c.call(400, "GET", path+"?after=x", "")
	c.call(204, "DELETE", path+"/weekly?key=acme", "")
	c.call(404, "DELETE", path+"/weekly?key=acme", "")
	c.call(404, "GET", path+"/weekly", "")
}
