package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// EverySecond configures a queue "jobs" with a schedule "tick" that publishes every second.
const EverySecond = `
queues:
  - {name: jobs, schedules: [{name: tick, every: 1s, key: acme, data: tock}]}
capsules:
  - {name: main, queues: [jobs], concurrency: 10000}
`

// TickTime returns the scheduled time in the id of a job. It fails the test if the job does not come from the named
// schedule.
func TickTime(t *testing.T, schedule string, d api.Delivery) time.Time {
	t.Helper()
	text, ok := strings.CutPrefix(d.ID, schedule+"@")
	at, err := time.Parse(time.RFC3339, text)
	if !ok || err != nil {
		t.Fatalf("the id %q is not of schedule %s", d.ID, schedule)
	}
	return at
}

// ScheduledQueue configures a queue "jobs" that accepts schedules through the API, and a queue "closed" with default
// settings.
const ScheduledQueue = `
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

// ScheduleCall sends a request with a path below the schedules of the queue "jobs", and returns the response's status
// and body.
func (a *Agent) ScheduleCall(method, path, body string, headers ...string) (int, []byte) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, method, "/v1/queues/jobs/schedules"+path, []byte(body), headers...)
	if err != nil {
		a.T.Errorf("%s %s: %v", method, path, err)
		return 0, nil
	}
	return answer.StatusCode, text
}

// SetSchedule creates or replaces a schedule of the tenant key, with data as its payload. It fails the test if the
// agent refuses.
func (a *Agent) SetSchedule(key, name, data string, headers ...string) (s api.Schedule) {
	a.T.Helper()
	code, text := a.ScheduleCall(http.MethodPut, "/"+url.PathEscape(name), data, append(headers, api.HeaderKey, url.PathEscape(key))...)
	if err := json.Unmarshal(text, &s); code != http.StatusOK || err != nil {
		a.T.Errorf("PUT %s of %s: %d %s", name, key, code, text)
	}
	return s
}

// ShowSchedule returns a schedule of the tenant key.
func (a *Agent) ShowSchedule(key, name string) (s api.Schedule) {
	a.T.Helper()
	a.Get("/v1/queues/jobs/schedules/"+url.PathEscape(name)+"?key="+url.QueryEscape(key), &s)
	return s
}

// DeleteSchedule deletes a schedule of the tenant key, and fails the test if the agent refuses.
func (a *Agent) DeleteSchedule(key, name string) {
	a.T.Helper()
	if code, text := a.ScheduleCall(http.MethodDelete, "/"+name+"?key="+key, ""); code != http.StatusNoContent {
		a.T.Fatalf("DELETE %s of %s: %d %s", name, key, code, text)
	}
}

// AwaitTick waits until a schedule of the tenant key has published a tick later than after.
func (a *Agent) AwaitTick(key, name string, after time.Time) {
	a.T.Helper()
	Eventually(a.T, fmt.Sprint(name, " ticks after ", after), Timeout, func() bool {
		last := a.ShowSchedule(key, name).LastAt
		return last != nil && last.After(after)
	})
}

// TakeTicks finishes all waiting jobs of the queue "jobs", and returns them grouped by schedule name.
func (a *Agent) TakeTicks() map[string][]api.Delivery {
	a.T.Helper()
	all := map[string][]api.Delivery{}
	for _, d := range a.App("main").Take(int(a.Queue("jobs").Waiting), 100) {
		name, _, _ := strings.Cut(d.ID, "@")
		all[name] = append(all[name], d)
	}
	return all
}

// WantEachTick checks that jobs are consecutive ticks of the named schedule, starting at first and spaced by every.
// None may have been published early, and there must be no fewer than least.
func WantEachTick(t *testing.T, name string, jobs []api.Delivery, first time.Time, every time.Duration, least int) {
	t.Helper()
	for i, d := range jobs {
		if want := first.Add(time.Duration(i) * every); !TickTime(t, name, d).Equal(want) || d.EnqueuedAt.Before(want) {
			t.Fatalf("job %d is %s, published at %v; want the tick of %v", i, d.ID, d.EnqueuedAt, want)
		}
	}
	if len(jobs) < least {
		t.Errorf("%s has %d jobs, want %d or more", name, len(jobs), least)
	}
}

// StartAgents starts a server and n agents with the same configuration.
func StartAgents(t *testing.T, yaml string, n int) (*NATSServer, []*Agent) {
	t.Helper()
	server := StartNATS(t)
	var fleet []*Agent
	for i := range n {
		fleet = append(fleet, StartAgent(t, Settings{ID: fmt.Sprint("agent-", i), NATS: server.URL, YAML: yaml}))
	}
	return server, fleet
}

// ListSchedules returns the schedules that match query, from all pages, in the form "tenant/name tenant/name".
func (a *Agent) ListSchedules(query string) string {
	a.T.Helper()
	var all []string
	for after := ""; ; {
		var page api.ScheduleList
		a.Get("/v1/queues/jobs/schedules?"+query+"&after="+after, &page)
		for _, s := range page.Schedules {
			all = append(all, s.Key+"/"+s.Name)
		}
		if after = page.Next; after == "" {
			return strings.Join(all, " ")
		}
	}
}
