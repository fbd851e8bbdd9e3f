package socket

import (
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/records/recurring"
)

const (
	minInterval = time.Second
	maxInterval = 8760 * time.Hour
	maxCron     = 256 // bytes
)

// forbiddenScheduleHeaders lists the publish headers that a schedule rejects, because they make no sense for a repeated
// job.
var forbiddenScheduleHeaders = []string{api.HeaderID, api.HeaderDelay, api.HeaderAt, api.HeaderReplace, api.HeaderPrefix + api.OnceHeader}

// ParseStored builds a job from the headers and payload that a schedule has stored. It validates them against the
// queue's current settings, like a publish through the socket. The result has no tenant key.
func ParseStored(q *config.Queue, h http.Header, data []byte) (broker.Publication, error) {
	if name := api.HeaderPrefix + api.OnceHeader; h.Get(name) != "" { // 1.3.0 has stored it with the schedule
		h = h.Clone()
		h.Del(name)
	}
	d := newDraft(q)
	if err := d.readHeaders(h); err != nil {
		return broker.Publication{}, err
	}
	if most := q.Limits.MaxPayload; most > 0 && int64(len(data)) > most {
		return broker.Publication{}, payloadTooLarge(q, most)
	}
	if encoding := h.Get("Content-Encoding"); encoding != "" {
		d.setHeader("content-encoding", encoding)
	}
	d.Data = data
	return d.Publication, nil
}

// authorizeSchedules returns an error if the client may not manage schedules. Operators always may. An app needs
// permission to publish, and the queue must set limits.max_schedules_per_key.
func (x *exchange) authorizeSchedules() error {
	if x.Face == Admin {
		return nil
	}
	if x.queue.Limits.MaxSchedulesPerKey == 0 {
		return newError(api.CodeForbidden, "apps may not manage schedules of queue %s: to allow it, set limits.max_schedules_per_key on the queue. Operators can use the admin socket", x.queue.Name)
	}
	return x.authorizePublish()
}

// scheduleRef checks that the client may manage schedules. It returns the schedule's name from the path and its tenant
// from the "key" parameter, after validating both.
func (x *exchange) scheduleRef() (timetable.Ref, error) {
	ref := timetable.Ref{Key: x.query.Get("key"), Name: x.names[1]}
	if err := x.authorizeSchedules(); err != nil {
		return ref, err
	}
	if _, err := names.EncodeKey(ref.Name); err != nil || checkText("name", ref.Name, names.MaxEncodedKey) != nil || strings.TrimSpace(ref.Name) != ref.Name {
		return ref, badRequest("the schedule name %.64q is not valid: use up to %d bytes, with no control characters and no leading or trailing "+
			"spaces. Any byte outside [A-Za-z0-9_-] counts three times", ref.Name, names.MaxEncodedKey)
	}
	return ref, checkKey(ref.Key)
}

// handleSetSchedule creates or replaces a schedule. The request is a publish with additional headers that say when to
// run.
func (x *exchange) handleSetSchedule() (any, error) {
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	s := recurring.Schedule{Ref: ref, Header: x.r.Header.Clone()}
	timing, err := extractTiming(s.Header)
	if err != nil {
		return nil, err
	}
	if err := x.readStoredPublish(&s); err != nil {
		return nil, err
	}
	if s.Times, err = timing.times(s.Ref); err != nil {
		return nil, err
	}
	x.warnSurprisingTimes(&s)
	s.SkipWhileUnfinished = timing.dedup == api.DedupUnfinished
	// The schedule has arrived in full, so store it even if the client disconnects now.
	return x.Schedules.SetSchedule(x.workCtx, x.queue, s)
}

// readStoredPublish reads the job that a schedule will publish, and validates it like an ordinary publish. It stores
// the job's tenant key and payload in the schedule s. In s.Header, it keeps only the headers that are needed to publish
// the job later.
func (x *exchange) readStoredPublish(s *recurring.Schedule) error {
	d := newDraft(x.queue)
	if err := d.readHeaders(s.Header); err != nil {
		return err
	}
	if err := x.readEncoding(d); err != nil {
		return err
	}
	limit := min(x.payloadLimit(), api.MaxSchedulePayload)
	var err error
	d.Data, err = x.readPayload(limit, func() *api.Error {
		if limit < api.MaxSchedulePayload {
			return payloadTooLarge(x.queue, limit)
		}
		return newError(api.CodePayloadTooLarge, "the payload of a schedule is limited to %d bytes: store the data elsewhere, and schedule a reference to it", limit)
	})
	if err != nil {
		return err
	}
	if err := d.extractKey(x.r.Header); err != nil {
		return err
	}
	x.warnLookalikeHeaders()
	x.warnMissingKey(&d.Publication)
	s.Key, s.Data = d.Key, d.Data
	for name := range s.Header { // names are canonical
		if name == api.HeaderKey || !strings.HasPrefix(name, "Fairlead-") && name != "Content-Type" && name != "Traceparent" && name != "Tracestate" {
			delete(s.Header, name)
		}
	}
	if d.hasLockLimit { // it is stored as plain digits
		s.Header.Set(api.HeaderLockLimit, strconv.Itoa(max(d.LockLimit, 1)))
	}
	if d.Compress { // also if the body arrived compressed
		s.Header.Set(api.HeaderCompress, "true")
	}
	if encoding := d.Headers["content-encoding"]; encoding != "" {
		s.Header.Set("Content-Encoding", encoding)
	}
	return nil
}

// timing holds the request headers that configure the schedule itself, rather than its jobs.
type timing struct {
	cron, timezone, every string
	dedup                 api.Dedup
}

// extractTiming removes the cron, time zone, interval and dedup headers from h, and returns their values. It returns an
// error if h has a header that schedules do not allow.
func extractTiming(h http.Header) (t timing, err error) {
	for _, name := range forbiddenScheduleHeaders {
		if strings.Join(h.Values(name), "") != "" {
			return t, badRequest("a schedule cannot have the header %s: remove the header. A schedule publishes each job without a delay, and generates the job's id", name)
		}
	}
	take := func(name string) string {
		if n := len(h.Values(name)); n > 1 {
			err = invalidHeader("%s is given %d times: give it once", strings.ToLower(name), n)
		}
		defer h.Del(name)
		return strings.TrimSpace(h.Get(name))
	}
	t.cron, t.timezone, t.every = take(api.HeaderCron), take(api.HeaderTimezone), take(api.HeaderEvery)
	if dedup := take(api.HeaderDedup); dedup != "" && err == nil {
		if t.dedup, err = headers.ParseDedup(dedup); err != nil {
			return t, badRequest("%v", err)
		}
	}
	return t, err
}

// times validates the schedule's cron expression or interval, and converts it into the times at which the schedule
// runs.
func (t timing) times(ref timetable.Ref) (none timetable.Times, err error) {
	switch {
	case t.cron != "" && t.every != "":
		return none, badRequest("%s and %s are both given: use one of them", api.HeaderCron, api.HeaderEvery)
	case t.cron != "":
		return t.cronTimes()
	case t.every == "":
		return none, badRequest(`the schedule does not say when to run: give %s, such as "0 8 * * 1", or %s, such as 10m`, api.HeaderCron, api.HeaderEvery)
	case t.timezone != "":
		return none, badRequest("%s applies only to %s, not to an interval: remove the time zone", api.HeaderTimezone, api.HeaderCron)
	}
	every, err := parse.Duration(t.every)
	if err != nil || every < minInterval || every > maxInterval {
		return none, badRequest("the interval %.32q is not valid%s: use a duration with a unit, such as 10m. The interval must be between 1s and 8760h (a year)", t.every, parse.Detail(err))
	}
	return timetable.Spread(every, ref), nil
}

func (t timing) cronTimes() (none timetable.Times, err error) {
	times := timetable.Times{Cron: strings.Join(strings.Fields(t.cron), " "), Timezone: t.timezone}
	if _, err := (config.Schedule{Cron: "@daily", Timezone: t.timezone}).Times(); err != nil || t.timezone == "Local" {
		return none, badRequest("%.64q is not a time zone: use a name such as Europe/Berlin, or UTC", t.timezone)
	}
	if err := checkText("cron", times.Cron, maxCron); err != nil {
		return none, err
	}
	if strings.HasPrefix(times.Cron, "@every") {
		return none, badRequest("the cron expression %.64q is an interval: use %s instead", t.cron, api.HeaderEvery)
	}
	if _, err := (config.Schedule{Cron: times.Cron}).Times(); err != nil {
		return none, badRequest(`the cron expression %.64q is not valid (%.200s): use five fields, such as "0 8 * * 1"`, t.cron, err.Error())
	}
	if times.Next(time.Now()).IsZero() {
		return none, badRequest("the cron expression %.64q matches no time within the next five years", t.cron)
	}
	return times, nil
}

func (x *exchange) handleGetSchedule() (any, error) {
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	s, err := x.Schedules.Schedule(x.r.Context(), x.queue, ref)
	if err != nil {
		return nil, err
	}
	if x.authorizePeek() != nil {
		hideContent(s)
	}
	return s, nil
}

// hideContent removes the payload, application headers and trace headers from a schedule. Only clients that may pull
// from the queue are allowed to see them.
func hideContent(s *api.Schedule) {
	s.Data, s.DataBase64 = nil, nil
	maps.DeleteFunc(s.Options, func(name, _ string) bool {
		return strings.HasPrefix(name, strings.ToLower(api.HeaderPrefix)) || name == "traceparent" || name == "tracestate"
	})
}

func (x *exchange) handleDeleteSchedule() (any, error) {
	ref, err := x.scheduleRef()
	if err == nil {
		err = x.Schedules.DeleteSchedule(x.workCtx, x.queue, ref)
	}
	if err != nil {
		return nil, err
	}
	x.writeNoContent()
	return nil, nil
}

func (x *exchange) handleRunSchedule() (any, error) {
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	published, err := x.Schedules.PublishNow(x.workCtx, x.queue, ref.Key, ref.Name)
	if err != nil {
		return nil, err
	}
	x.writeJSON(http.StatusCreated, published)
	return nil, nil
}

func (x *exchange) handleListSchedules() (any, error) {
	if err := x.authorizeSchedules(); err != nil {
		return nil, err
	}
	q := api.ScheduleQuery{Max: x.query.integer("max", 1, api.MaxSchedulesPage, 0), After: x.query.Get("after")}
	if x.query.err != nil {
		return nil, x.query.err
	}
	if x.query.Has("key") {
		q.Key = new(x.query.Get("key"))
		if err := checkKey(*q.Key); err != nil {
			return nil, err
		}
	}
	list, err := x.Schedules.ListSchedules(x.r.Context(), x.queue, q)
	if err != nil {
		return nil, err
	}
	if x.authorizePeek() != nil {
		for i := range list.Schedules {
			hideContent(&list.Schedules[i])
		}
	}
	return list, nil
}
