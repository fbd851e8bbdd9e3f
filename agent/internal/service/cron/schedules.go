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
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
	"github.com/fairlead/fairlead/agent/internal/nats/recurring"
	"github.com/fairlead/fairlead/agent/internal/service/apierror"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/agent/leader"
	"github.com/fairlead/fairlead/agent/socket"
	"github.com/fairlead/fairlead/config"
)

// Scheduler manages and runs the schedules of a node's queues. It implements [socket.Schedules], and is safe for several goroutines.
type Scheduler struct {
	node       *node.Node
	publisher  *node.Publisher
	readErrors sync.Map // queue name -> string, why this agent, as its leader, cannot read its schedules
}

// New returns a scheduler that runs no schedules until RunSchedules is called.
func New(n *node.Node, p *node.Publisher) *Scheduler { return &Scheduler{node: n, publisher: p} }

// defaultSchedulesPage is how many schedules a list has unless its caller says otherwise.
const defaultSchedulesPage = 100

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
		_, _ = sc.node.AskAboutTenant(ctx, def.Name, leader.Tenant{Plan: named}) // a schedule can be set without a leader, and its ticks repeat the plan
	}
	return new(describeSchedule(def, stored, api.ScheduleFromAPI)), nil
}

func (sc *Scheduler) Schedule(ctx context.Context, def *config.Queue, ref timetable.Ref) (*api.Schedule, error) {
	var s *recurring.Schedule
	file, from := recurring.OfFile(sc.node.Client.Bucket(), def), api.ScheduleFromConfig
	if i := slices.IndexFunc(file, func(s *recurring.Schedule) bool { return s.Ref == ref }); i >= 0 {
		s = file[i]
	} else {
		var err error
		if s, err = sc.node.Client.Schedules(def.Name).Get(ctx, ref); s == nil {
			return nil, cmp.Or(apierror.Schedule(def, err), unknownSchedule(def, ref))
		}
		from = api.ScheduleFromAPI
	}
	shown := describeSchedule(def, s, from)
	shown.Data, shown.DataBase64 = api.Text(s.Data)
	return &shown, nil
}

// DeleteSchedule looks at the file last, because a stored schedule may be older than the file's one of the same name.
func (sc *Scheduler) DeleteSchedule(ctx context.Context, def *config.Queue, ref timetable.Ref) error {
	found, err := sc.node.Client.Schedules(def.Name).Delete(ctx, ref)
	if found || err != nil {
		return apierror.Schedule(def, err)
	}
	return cmp.Or(checkNotConfigured(def, ref.Name), unknownSchedule(def, ref))
}

func (sc *Scheduler) ListSchedules(ctx context.Context, def *config.Queue, q api.ScheduleQuery) (*api.ScheduleList, error) {
	after, err := parseScheduleCursor(q.After)
	if err != nil {
		return nil, err
	}
	store, most := sc.node.Client.Schedules(def.Name), cmp.Or(q.Max, defaultSchedulesPage)
	refs, err := sc.node.Member(def.Name).Pages.Refs(ctx, store, q.Key, after.Ref, most+1) // one more shows whether there is a next page
	if err != nil {
		return nil, apierror.Schedule(def, err)
	}
	places, file := []listPosition{}, map[timetable.Ref]*recurring.Schedule{}
	for _, ref := range refs {
		places = append(places, listPosition{ref, api.ScheduleFromAPI})
	}
	for _, s := range recurring.OfFile(sc.node.Client.Bucket(), def) {
		if place := (listPosition{s.Ref, api.ScheduleFromConfig}); (q.Key == nil || *q.Key == s.Key) && place.compare(after) > 0 {
			places, file[s.Ref] = append(places, place), s
		}
	}
	slices.SortFunc(places, listPosition.compare)
	list := &api.ScheduleList{Schedules: []api.Schedule{}}
	if len(places) > most {
		places, list.Next = places[:most], places[most-1].cursor()
	}
	stored, err := store.Describe(ctx, refs[:min(len(refs), most)])
	if err != nil {
		return nil, apierror.Schedule(def, err)
	}
	for _, place := range places {
		s := file[place.Ref]
		if place.from == api.ScheduleFromAPI {
			s, stored = stored[0], stored[1:]
		}
		if s != nil { // otherwise it was deleted meanwhile
			list.Schedules = append(list.Schedules, describeSchedule(def, s, place.from))
		}
	}
	return list, nil
}

// listPosition is a position in the list of schedules. Of two with one tenant and name, the file's comes last.
type listPosition struct {
	timetable.Ref
	from string
}

func (p listPosition) compare(other listPosition) int {
	return cmp.Or(recurring.Compare(p.Ref, other.Ref), strings.Compare(p.from, other.from))
}

// cursor puts the key last, because only that can contain a newline.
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

// describeSchedule describes a schedule without its payload.
func describeSchedule(def *config.Queue, s *recurring.Schedule, from string) api.Schedule {
	shown := api.Schedule{
		Queue: def.Name, Name: s.Name, Key: s.Key, From: from, Cron: s.Times.Cron, Timezone: s.Times.Timezone, Kind: s.Header.Get(api.HeaderKind),
		NextAt: timeOrNil(s.NextAt(time.Now())), LastAt: timeOrNil(s.Progress.Last), LastError: s.Progress.Error, Options: map[string]string{},
	}
	if s.Times.Every > 0 {
		shown.Every = s.Times.Every.String()
	}
	if s.SkipWhileUnfinished {
		shown.Dedup = api.DedupUnfinished
	}
	for name, values := range s.Header { // into a map, so the order does not matter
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

// checkNotConfigured refuses the name of a schedule of the configuration file, for every tenant.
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
