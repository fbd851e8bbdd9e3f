package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// The calls in this file always work on the admin socket. Except for RunSchedule, they are safe to repeat. Unless they
// say otherwise, they work on the app socket if the queue sets limits.max_schedules_per_key.

// When specifies the times at which a schedule publishes its job. Set either Cron or Every.
type When struct {
	Cron     string        // five fields as in a crontab, such as "0 8 * * 1", or a word such as "@daily"
	Timezone string        // the time zone of Cron, such as "Europe/Berlin"; "" is UTC
	Every    time.Duration // the interval, at least a second; the agent derives its offset from the tenant and the name
}

// Schedule creates or replaces a named schedule for the tenant m.Key. The schedule publishes m at each of the times
// that when specifies. Repeating the call with the same times does not shift the schedule, so every process may call it
// at startup.
//
// m must have no ID, Delay, At or Replace. With DedupUnfinished, a run is skipped while the previous job is unfinished.
func (c *Client) Schedule(ctx context.Context, queue, name string, when When, m Message) (*api.Schedule, error) {
	header, err := m.header()
	if err != nil {
		return nil, err
	}
	if when.Cron != "" {
		header.Set(api.HeaderCron, strings.Join(strings.Fields(when.Cron), " "))
	}
	if when.Timezone != "" {
		header.Set(api.HeaderTimezone, when.Timezone)
	}
	if when.Every != 0 {
		header.Set(api.HeaderEvery, when.Every.String())
	}
	return call[api.Schedule](ctx, c, request{method: http.MethodPut, path: schedulePath(queue, name), body: m.Data, header: header})
}

// Unschedule deletes a tenant's schedule, and reports whether it existed. Jobs that the schedule has already published
// are not affected.
func (c *Client) Unschedule(ctx context.Context, queue, name, key string) (bool, error) {
	_, _, err := c.do(ctx, request{method: http.MethodDelete, path: schedulePath(queue, name) + "?key=" + url.QueryEscape(key)})
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodeUnknownSchedule {
		return false, nil
	}
	return err == nil, err
}

// FindSchedule returns a tenant's schedule with its payload. An *Error with unknown_schedule means that there is none.
func (c *Client) FindSchedule(ctx context.Context, queue, name, key string) (*api.Schedule, error) {
	return get[api.Schedule](ctx, c, schedulePath(queue, name)+"?key="+url.QueryEscape(key))
}

// RunSchedule publishes one job of a tenant's schedule now, even if an earlier job is unfinished. The schedule's times
// do not change. It needs the admin socket, and each call publishes another job.
func (c *Client) RunSchedule(ctx context.Context, queue, name, key string) (*api.Published, error) {
	return call[api.Published](ctx, c, request{method: http.MethodPost, path: schedulePath(queue, name) + "/run?key=" + url.QueryEscape(key)})
}

// PauseSchedule keeps a tenant's schedule from publishing until [Client.ResumeSchedule] is called, or the schedule is deleted.
// Setting the schedule again does not end the pause. The reason is optional, and has up to [api.MaxPauseReason] bytes. It
// needs the admin socket.
func (c *Client) PauseSchedule(ctx context.Context, queue, name, key, reason string) (*api.Paused, error) {
	query := url.Values{"key": {key}}
	if reason != "" {
		query.Set("reason", reason)
	}
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: schedulePath(queue, name) + "/pause?" + query.Encode()})
}

// ResumeSchedule ends the pause of a tenant's schedule. The schedule continues with its next tick, and makes up for none. It
// needs the admin socket.
func (c *Client) ResumeSchedule(ctx context.Context, queue, name, key string) (*api.Paused, error) {
	return call[api.Paused](ctx, c, request{method: http.MethodPost, path: schedulePath(queue, name) + "/resume?key=" + url.QueryEscape(key)})
}

// Schedules returns a page of a queue's schedules, including those of the configuration file, ordered by tenant and name.
func (c *Client) Schedules(ctx context.Context, queue string, q api.ScheduleQuery) (*api.ScheduleList, error) {
	return get[api.ScheduleList](ctx, c, queuePath(queue)+"/schedules?"+encodeJobQuery(api.JobQuery{Key: q.Key, Max: q.Max, After: q.After}))
}

// Schedule calls [Client.Schedule] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Schedule(ctx context.Context, queue, name string, when When, m Message) (*api.Schedule, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Schedule(ctx, queue, name, when, m)
}

// Unschedule calls [Client.Unschedule] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Unschedule(ctx context.Context, queue, name, key string) (bool, error) {
	c, err := sharedClient()
	if err != nil {
		return false, err
	}
	return c.Unschedule(ctx, queue, name, key)
}

// Schedules calls [Client.Schedules] on the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func Schedules(ctx context.Context, queue string, q api.ScheduleQuery) (*api.ScheduleList, error) {
	c, err := sharedClient()
	if err != nil {
		return nil, err
	}
	return c.Schedules(ctx, queue, q)
}

func schedulePath(queue, name string) string {
	return queuePath(queue) + "/schedules/" + url.PathEscape(name)
}
