package clienttest

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// Schedules returns all schedules with their payloads, ordered by queue, tenant and name. The fake agent does not set
// NextAt, and publishes a schedule's job only when a client calls RunSchedule.
func (a *Agent) Schedules() []api.Schedule {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.schedules)
}

func compareSchedules(a, b api.Schedule) int {
	return cmp.Or(strings.Compare(a.Queue, b.Queue), strings.Compare(a.Key, b.Key), strings.Compare(a.Name, b.Name))
}

func (q *queue) setSchedule(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, badRequest(err)
	}
	take := func(name string) string {
		defer r.Header.Del(name)
		return r.Header.Get(name)
	}
	s := api.Schedule{
		Queue: q.name(), Name: names[1], From: api.ScheduleFromAPI, Cron: take(api.HeaderCron), Timezone: take(api.HeaderTimezone),
		Every: take(api.HeaderEvery), Kind: r.Header.Get(api.HeaderKind), Dedup: api.Dedup(take(api.HeaderDedup)), Options: map[string]string{},
	}
	s.Key, _ = url.PathUnescape(take(api.HeaderKey))
	switch {
	case (s.Cron == "") == (s.Every == ""):
		return nil, badRequest(errors.New("give either a cron expression or an interval"))
	case take(api.HeaderID)+take(api.HeaderDelay)+take(api.HeaderAt)+take(api.HeaderReplace) != "":
		return nil, badRequest(errors.New("a schedule cannot have an id, a delay, a time or replace"))
	case len(data) > api.MaxSchedulePayload:
		return nil, &api.Error{Code: api.CodePayloadTooLarge, Message: "the payload of a schedule is limited to 16 KiB"}
	}
	for name, values := range r.Header {
		if strings.HasPrefix(name, "Fairlead-") || name == "Content-Type" {
			s.Options[strings.ToLower(name)] = values[0]
		}
	}
	stored := s
	stored.Data, stored.DataBase64 = api.Text(data)
	q.agent.update(func() {
		if at, found := slices.BinarySearchFunc(q.agent.schedules, s, compareSchedules); found {
			s.Paused = q.agent.schedules[at].Paused
			stored.Paused = s.Paused
			q.agent.schedules[at] = stored
		} else {
			q.agent.schedules = slices.Insert(q.agent.schedules, at, stored)
		}
	})
	return s, nil
}

// schedule handles GET and DELETE requests for one schedule.
func (q *queue) schedule(w http.ResponseWriter, r *http.Request, names []string) (out any, fault *api.Error) {
	wanted := api.Schedule{Queue: q.name(), Key: r.URL.Query().Get("key"), Name: names[1]}
	q.agent.update(func() {
		switch at, found := slices.BinarySearchFunc(q.agent.schedules, wanted, compareSchedules); {
		case !found:
			fault = &api.Error{Code: api.CodeUnknownSchedule, Message: "there is no schedule " + strconv.Quote(wanted.Name)}
		case r.Method == http.MethodDelete:
			q.agent.schedules = slices.Delete(q.agent.schedules, at, at+1)
			w.WriteHeader(http.StatusNoContent)
		default:
			out = q.agent.schedules[at]
		}
	})
	return out, fault
}

// pauseSchedule handles the requests to pause and to resume a schedule.
func (q *queue) pauseSchedule(_ http.ResponseWriter, r *http.Request, names []string) (_ any, fault *api.Error) {
	wanted := api.Schedule{Queue: q.name(), Key: r.URL.Query().Get("key"), Name: names[1]}
	out := api.Paused{Queue: q.name(), Key: &wanted.Key, Schedule: wanted.Name, Paused: strings.HasSuffix(r.URL.Path, "/pause")}
	if out.Paused {
		out.Said = pausedBy(r)
		wanted.Paused = new(out.Said)
	}
	q.agent.update(func() {
		if at, found := slices.BinarySearchFunc(q.agent.schedules, wanted, compareSchedules); found {
			q.agent.schedules[at].Paused = wanted.Paused
		} else {
			fault = &api.Error{Code: api.CodeUnknownSchedule, Message: "there is no schedule " + strconv.Quote(wanted.Name)}
		}
	})
	return out, fault
}

// runSchedule replays the publish that a schedule has stored.
func (q *queue) runSchedule(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	found, fault := q.schedule(w, r, names)
	s, ok := found.(api.Schedule)
	if !ok {
		return nil, fault
	}
	content := api.Content{Data: s.Data, DataBase64: s.DataBase64}
	publish := &http.Request{Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(content.Payload()))}
	for name, value := range s.Options {
		publish.Header.Set(name, value)
	}
	publish.Header.Set(api.HeaderKey, url.PathEscape(s.Key))
	publish.Header.Set(api.HeaderID, s.Name+"@"+time.Now().UTC().Format(time.RFC3339Nano))
	return q.publish(w, publish, names)
}

// listSchedules returns one page of the queue's schedules. The cursor is the offset of the page's first schedule.
func (q *queue) listSchedules(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	query, all := r.URL.Query(), []api.Schedule{}
	for _, s := range q.agent.Schedules() {
		if s.Queue == q.name() && (!query.Has("key") || s.Key == query.Get("key")) {
			s.Data, s.DataBase64 = nil, nil
			all = append(all, s)
		}
	}
	from, _ := strconv.Atoi(query.Get("after"))
	limit, _ := strconv.Atoi(query.Get("max"))
	from, limit = min(max(from, 0), len(all)), cmp.Or(max(limit, 0), 100)
	if len(all) > from+limit {
		return api.ScheduleList{Schedules: all[from : from+limit], Next: strconv.Itoa(from + limit)}, nil
	}
	return api.ScheduleList{Schedules: all[from:]}, nil
}

// eraseSchedulesLocked deletes a tenant's schedules, and returns their number.
func (q *queue) eraseSchedulesLocked(key string) uint64 {
	before := len(q.agent.schedules)
	q.agent.schedules = slices.DeleteFunc(q.agent.schedules, func(s api.Schedule) bool { return s.Queue == q.name() && s.Key == key })
	return uint64(before - len(q.agent.schedules))
}
