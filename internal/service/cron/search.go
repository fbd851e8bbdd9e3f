package cron

import (
	"context"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/records/recurring"
	"github.com/fairlead/fairlead/internal/service/apierror"
)

// SearchSchedules returns the first schedules whose name or tenant contains text, ignoring case, and whether there are more
// than most. The paused ones come first. A key selects one tenant, and nil selects all.
func (sc *Scheduler) SearchSchedules(ctx context.Context, def *config.Queue, key *string, text string, most int) (_ []api.Schedule, more bool, _ error) {
	text = strings.ToLower(text)
	matches := func(ref timetable.Ref) bool {
		return (key == nil || *key == ref.Key) && (strings.Contains(strings.ToLower(ref.Name), text) || strings.Contains(strings.ToLower(ref.Key), text))
	}
	refs, err := sc.node.Client.Schedules(def.Name).Matching(ctx, key, matches, most+1)
	if err != nil {
		return nil, false, apierror.Schedule(def, err)
	}
	var paused, active []listPosition
	pauses := sc.pausesOutsideFile(def)
	for _, p := range pauses {
		if ref := (timetable.Ref{Key: p.Key, Name: p.Name}); matches(ref) {
			paused = append(paused, listPosition{ref, api.ScheduleFromAPI})
		}
	}
	for _, ref := range refs {
		if pauses.Of(&recurring.Schedule{Ref: ref}) == nil {
			active = append(active, listPosition{ref, api.ScheduleFromAPI})
		}
	}
	file, all := recurring.ConfiguredSchedules(sc.node.Client.Bucket(), def), sc.pauses(def.Name)
	for _, s := range file {
		switch place := (listPosition{s.Ref, api.ScheduleFromConfig}); {
		case !matches(s.Ref):
		case all.Of(s) != nil:
			paused = append(paused, place)
		default:
			active = append(active, place)
		}
	}
	slices.SortFunc(paused, listPosition.compare)
	slices.SortFunc(active, listPosition.compare)
	places := slices.Concat(paused, active)
	found, err := sc.describeAll(ctx, def, places[:min(len(places), most)], file, pauses)
	return found, len(places) > most, err
}
