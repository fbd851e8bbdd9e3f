package cron

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/records/recurring"
	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

func withScheduler(t *testing.T, test func(*testing.T, *servicetest.Fixture, *Scheduler)) {
	t.Helper()
	const file = `queues: [{name: q, fair_share: true, limits: {max_schedules_per_key: 2, max_messages: 2}, schedules: [{name: m, key: acme, cron: "0 0 1 6 *"}]}]`
	servicetest.Run(t, file, func(t *testing.T, f *servicetest.Fixture) { test(t, f, New(f.Node, f.Publisher, f.Metrics)) })
}

func everySecond(key, name string) recurring.Schedule {
	return recurring.Schedule{Key: key, Name: name, Times: timetable.Times{Every: time.Second}}
}

func TestPagesOfAnySizeListEachScheduleOnce(t *testing.T) {
	withScheduler(t, func(t *testing.T, f *servicetest.Fixture, sc *Scheduler) {
		for _, s := range []recurring.Schedule{everySecond("globex", "a"), everySecond("acme", "z"), everySecond("acme", "a")} {
			_, err := sc.SetSchedule(t.Context(), f.Queue, s)
			servicetest.Must(t, err)
		}
		for want, key := range map[string]*string{"[acme/a acme/m acme/z globex/a]": nil, "[acme/a acme/m acme/z]": new("acme"), "[globex/a]": new("globex")} {
			for size := 1; size <= 5; size++ {
				var got []string
				query := api.ScheduleQuery{Key: key, Max: size}
				for range (len(strings.Fields(want)) + size - 1) / size {
					page, err := sc.ListSchedules(t.Context(), f.Queue, query)
					servicetest.Must(t, err)
					for _, s := range page.Schedules {
						got = append(got, s.Key+"/"+s.Name)
					}
					query.After = page.Next
				}
				f.Want(fmt.Sprint("the schedules and the last cursor, in pages of ", size), want, got, query.After)
			}
		}
		_, err := sc.ListSchedules(t.Context(), f.Queue, api.ScheduleQuery{After: "YWJj"})
		f.WantError(err, api.CodeBadRequest, "not a cursor")
	})
}

func TestCallsCannotChangeAConfiguredSchedule(t *testing.T) {
	withScheduler(t, func(t *testing.T, f *servicetest.Fixture, sc *Scheduler) {
		_, err := sc.SetSchedule(t.Context(), f.Queue, everySecond("globex", "m"))
		f.WantError(err, api.CodeFileSchedule, "configuration file")
		f.WantError(sc.DeleteSchedule(t.Context(), f.Queue, timetable.Ref{Key: "acme", Name: "m"}), api.CodeFileSchedule, "configuration file")
		f.WantError(sc.DeleteSchedule(t.Context(), f.Queue, timetable.Ref{Key: "acme", Name: "x"}), api.CodeUnknownSchedule, `tenant "acme"`)
		_, err = sc.PublishNow(t.Context(), f.Queue, "", "m")
		f.WantError(err, api.CodeUnknownSchedule, "without a tenant")
		_, err = sc.PublishNow(t.Context(), f.Queue, "acme", "m")
		servicetest.Must(t, err)
		f.Want("jobs", "1", len(f.Take("q")))
	})
}

func TestARefusedTickIsAFailureButASkippedOneIsNot(t *testing.T) {
	for skips, want := range map[bool]string{false: "1 1 1 2", true: "1 0 0 1"} {
		withScheduler(t, func(t *testing.T, f *servicetest.Fixture, sc *Scheduler) {
			s := everySecond("acme", "a")
			s.SkipWhileUnfinished = skips
			_, err := sc.SetSchedule(t.Context(), f.Queue, s)
			servicetest.Must(t, err)
			sc.RunSchedules("q", f.Led)
			time.Sleep(15 * time.Second)
			var q api.QueueStatus
			sc.DescribeSchedules(f.Queue, &q)
			f.Want("schedules, failing ones, warnings, jobs", want, q.APISchedules, q.FailingSchedules, len(q.Warnings), len(f.Take("q")))
		})
	}
}
