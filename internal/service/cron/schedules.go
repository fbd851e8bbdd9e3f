package cron

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/metrics"
	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/leader"
	"github.com/fairlead/fairlead/internal/records/recurring"
	"github.com/fairlead/fairlead/internal/service/apierror"
	"github.com/fairlead/fairlead/internal/service/node"
)

// Scheduler manages and runs the schedules of a node's queues. It implements [socket.Schedules], and is safe for
// concurrent use.
type Scheduler struct {
	node       *node.Node
	publisher  *node.Publisher
	metrics    *metrics.Metrics
	readErrors sync.Map // queue name -> the error text from reading its schedules as leader
	catchUps   sync.Map // queue name -> *catchUp
}

// New returns a scheduler that runs no schedules until RunSchedules is called.
func New(n *node.Node, p *node.Publisher, m *metrics.Metrics) *Scheduler {
	return &Scheduler{node: n, publisher: p, metrics: m}
}

// defaultSchedulesPage is the page size of ListSchedules if the query sets none.
const defaultSchedulesPage = 100

// SetSchedule creates or replaces a schedule. It fails if the configuration file defines a schedule with the same name.
func (sc *Scheduler) SetSchedule(ctx context.Context, def *config.Queue, s recurring.Schedule) (*api.Schedule, error) {
	if err := checkNotConfigured(def, s.Name); err != nil {
		return nil, err
	}
	stored, err := sc.node.Client.Schedules(def.Name).Put(ctx, def, s)
	if err != nil {
		return nil, apierror.Schedule(def, err)
	}
	if p, err := socket.ParseStored(def, s.Header, s.Data); err == nil && p.Plan != "" {
		named := &leader.SchedulePlan{Key: s.Key, Plan: p.Plan, SetAt: time.Now()}
		// Ignore the error: setting a schedule must work without a leader, and each tick sends the plan again.
		_, _ = sc.node.AskAboutTenant(ctx, def.Name, leader.Tenant{Plan: named})
	}
	return new(sc.describe(def, stored, api.ScheduleFromAPI)), nil
}

// find is like lookUp, but fails if there is no such schedule.
func (sc *Scheduler) find(ctx context.Context, def *config.Queue, ref timetable.Ref) (s *recurring.Schedule, from string, err error) {
	if s, from, err = sc.lookUp(ctx, def, ref); s == nil {
		return nil, "", cmp.Or(err, unknownSchedule(def, ref))
	}
	return s, from, nil
}

// lookUp returns the schedule that ref identifies, or nil, and where it was defined. It checks the configuration file
// first, and then the schedules that were set through the API.
func (sc *Scheduler) lookUp(ctx context.Context, def *config.Queue, ref timetable.Ref) (s *recurring.Schedule, from string, err error) {
	file := recurring.ConfiguredSchedules(sc.node.Client.Bucket(), def)
	if i := slices.IndexFunc(file, func(s *recurring.Schedule) bool { return s.Ref == ref }); i >= 0 {
		return file[i], api.ScheduleFromConfig, nil
	}
	if s, err = sc.node.Client.Schedules(def.Name).Get(ctx, ref); s == nil {
		return nil, "", apierror.Schedule(def, err)
	}
	return s, api.ScheduleFromAPI, nil
}

// Schedule returns the schedule that ref identifies, including its payload.
func (sc *Scheduler) Schedule(ctx context.Context, def *config.Queue, ref timetable.Ref) (*api.Schedule, error) {
	s, from, err := sc.find(ctx, def, ref)
	if err != nil {
		return nil, err
	}
	shown := sc.describe(def, s, from)
	shown.Data, shown.DataBase64 = api.Text(s.Data)
	return &shown, nil
}

// DeleteSchedule deletes a schedule that was set through the API, and ends its pause. It returns an error for a schedule that only the
// configuration file defines. It tries the deletion first, because the API might have stored a schedule before one with
// the same name was added to the configuration.
func (sc *Scheduler) DeleteSchedule(ctx context.Context, def *config.Queue, ref timetable.Ref) error {
	found, err := sc.node.Client.Schedules(def.Name).Delete(ctx, ref)
	if err != nil {
		return apierror.Schedule(def, err)
	}
	// If the schedule is gone already, an earlier call may have failed before it ended the pause.
	left := sc.pauses(def.Name).Of(&recurring.Schedule{Ref: ref})
	if found || left != nil && left.From == api.ScheduleFromAPI {
		if err := sc.endPauseOfDeleted(ctx, def, ref); found || err != nil {
			return err
		}
	}
	return cmp.Or(checkNotConfigured(def, ref.Name), unknownSchedule(def, ref))
}

// ListSchedules returns one page of a queue's schedules, without their payloads. It merges the configured schedules
// with those that were set through the API, and with the pauses that have no schedule.
func (sc *Scheduler) ListSchedules(ctx context.Context, def *config.Queue, q api.ScheduleQuery) (*api.ScheduleList, error) {
	after, err := parseScheduleCursor(q.After)
	if err != nil {
		return nil, err
	}
	store, most := sc.node.Client.Schedules(def.Name), cmp.Or(q.Max, defaultSchedulesPage)
	// Read one extra entry to learn whether there is a next page.
	refs, err := sc.node.Member(def.Name).Pages.Refs(ctx, store, q.Key, after.Ref, most+1)
	if err != nil {
		return nil, apierror.Schedule(def, err)
	}
	// Such a pause is listed like a stored schedule. Reading it then shows whether the schedule exists.
	pauses := sc.pausesOutsideFile(def)
	refs = withPaused(refs, pauses, q.Key, after.Ref)
	places, file := []listPosition{}, recurring.ConfiguredSchedules(sc.node.Client.Bucket(), def)
	for _, ref := range refs {
		places = append(places, listPosition{ref, api.ScheduleFromAPI})
	}
	for _, s := range file {
		if place := (listPosition{s.Ref, api.ScheduleFromConfig}); (q.Key == nil || *q.Key == s.Key) && place.compare(after) > 0 {
			places = append(places, place)
		}
	}
	slices.SortFunc(places, listPosition.compare)
	list := &api.ScheduleList{}
	if len(places) > most {
		places, list.Next = places[:most], places[most-1].cursor()
	}
	if list.Schedules, err = sc.describeAll(ctx, def, places, file, pauses); err != nil {
		return nil, err
	}
	return list, nil
}

// describeAll reads the schedules at the given places, without their payloads. The last two arguments are the queue's
// configured schedules, and the pauses of all others.
func (sc *Scheduler) describeAll(ctx context.Context, def *config.Queue, places []listPosition, file []*recurring.Schedule, pauses recurring.Pauses) ([]api.Schedule, error) {
	var refs []timetable.Ref
	for _, place := range places {
		if place.from == api.ScheduleFromAPI {
			refs = append(refs, place.Ref)
		}
	}
	stored, err := sc.node.Client.Schedules(def.Name).Describe(ctx, refs)
	if err != nil {
		return nil, apierror.Schedule(def, err)
	}
	list := []api.Schedule{}
	for _, place := range places {
		var s *recurring.Schedule
		if place.from == api.ScheduleFromAPI {
			s, stored = stored[0], stored[1:]
		} else {
			s = file[slices.IndexFunc(file, func(s *recurring.Schedule) bool { return s.Ref == place.Ref })]
		}
		if s != nil { // nil if the schedule was deleted in the meantime
			list = append(list, sc.describe(def, s, place.from))
		} else if p := pauses.Of(&recurring.Schedule{Ref: place.Ref}); p != nil {
			list = append(list, api.Schedule{
				Queue: def.Name, Name: p.Name, Key: p.Key, From: p.From, Paused: &p.Said, Missing: true, Options: map[string]string{},
			})
		}
	}
	return list, nil
}

// withPaused returns the sorted refs together with those of the tenant's pauses that follow the given position. A nil key
// selects all tenants.
func withPaused(refs []timetable.Ref, pauses recurring.Pauses, key *string, after timetable.Ref) []timetable.Ref {
	refs = slices.Clone(refs) // the pager keeps the original
	for _, p := range pauses {
		if ref := (timetable.Ref{Key: p.Key, Name: p.Name}); (key == nil || *key == p.Key) && recurring.Compare(ref, after) > 0 {
			refs = append(refs, ref)
		}
	}
	slices.SortFunc(refs, recurring.Compare)
	return slices.Compact(refs)
}

// listPosition identifies an entry in the sorted list of schedules. If two schedules have the same tenant and name, the
// one from the API sorts before the configured one.
type listPosition struct {
	timetable.Ref
	from string
}

func (p listPosition) compare(other listPosition) int {
	return cmp.Or(recurring.Compare(p.Ref, other.Ref), strings.Compare(p.from, other.from))
}

// cursor encodes p as a pagination cursor with newline-separated fields. The tenant key comes last, because it is the
// only field that can contain a newline.
func (p listPosition) cursor() string {
	return base64.RawURLEncoding.EncodeToString([]byte(p.from + "\n" + p.Name + "\n" + p.Key))
}

func parseScheduleCursor(cursor string) (listPosition, error) {
	if cursor == "" {
		return listPosition{}, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	parts := strings.SplitN(string(text), "\n", 3)
	if err != nil || len(parts) != 3 {
		return listPosition{}, &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf(
			`after=%.64q is not a cursor of this list: pass the "next" value from the previous page`, cursor)}
	}
	return listPosition{timetable.Ref{Name: parts[1], Key: parts[2]}, parts[0]}, nil
}

// describe converts a schedule to its API form, without the payload. The last argument says where the schedule
// was defined: in the configuration or through the API.
func (sc *Scheduler) describe(def *config.Queue, s *recurring.Schedule, from string) api.Schedule {
	shown := api.Schedule{
		Queue: def.Name, Name: s.Name, Key: s.Key, From: from, Cron: s.Times.Cron, Timezone: s.Times.Timezone, Kind: s.Header.Get(api.HeaderKind),
		NextAt: timeOrNil(s.NextAt(time.Now())), LastAt: timeOrNil(s.Progress.Last), LastError: s.Progress.Error, Options: map[string]string{},
	}
	if p := sc.pauses(def.Name).Of(s); p != nil {
		shown.Paused, shown.LastError = new(p.Said), ""
	} else {
		skipped, blockedBy := s.Skipped()
		shown.SkippedAt, shown.BlockedBy = timeOrNil(skipped), blockedBy
	}
	if s.Times.Every > 0 {
		shown.Every = s.Times.Every.String()
	}
	if s.SkipWhileUnfinished {
		shown.Dedup = api.DedupUnfinished
	}
	for name, values := range s.Header { // order does not matter: the result is a map
		shown.Options[strings.ToLower(name)] = strings.Join(values, ", ")
	}
	return shown
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// checkNotConfigured returns an error if the configuration file defines a schedule with this name, for any tenant.
func checkNotConfigured(def *config.Queue, name string) error {
	if !slices.ContainsFunc(def.Schedules, func(s config.Schedule) bool { return s.Name == name }) {
		return nil
	}
	return &api.Error{Code: api.CodeFileSchedule, Message: fmt.Sprintf(
		"schedule %s of queue %s is in the configuration file: change it there, or use another name", name, def.Name)}
}

func unknownSchedule(def *config.Queue, ref timetable.Ref) error {
	whose := "without a tenant: if the schedule belongs to a tenant, give the tenant's key"
	if ref.Key != "" {
		whose = fmt.Sprintf("for tenant %q", ref.Key)
	}
	return &api.Error{Code: api.CodeUnknownSchedule, Message: fmt.Sprintf("queue %s has no schedule %q %s", def.Name, ref.Name, whose)}
}
