package cron

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/testkit/servicetest"
)

func TestASearchListsPausedSchedulesFirst(t *testing.T) {
	withScheduler(t, func(t *testing.T, f *servicetest.Fixture, sc *Scheduler) {
		for _, ref := range [][2]string{{"acme", "a"}, {"bolt", "Mail"}, {"globex", "a"}, {"zenith", "mail"}} {
			_, err := sc.SetSchedule(t.Context(), f.Queue, everySecond(ref[0], ref[1]))
			servicetest.Must(t, err)
		}
		for _, ref := range [][2]string{{"zenith", "mail"}, {"acme", "m"}} {
			_, err := sc.PauseSchedule(t.Context(), f.Queue, ref[0], ref[1])
			servicetest.Must(t, err)
		}
		synctest.Wait()
		for _, c := range []struct {
			key  *string
			text string
			most int
			want string
		}{
			{nil, "", 5, "[acme/m zenith/mail acme/a bolt/Mail globex/a] false"},
			{nil, "", 4, "[acme/m zenith/mail acme/a bolt/Mail] true"},
			{nil, "", 2, "[acme/m zenith/mail] true"},
			{nil, "MAIL", 2, "[zenith/mail bolt/Mail] false"},
			{nil, "lobe", 1, "[globex/a] false"},
			{nil, "none", 1, "[] false"},
			{new("acme"), "", 5, "[acme/m acme/a] false"},
		} {
			found, more, err := sc.SearchSchedules(t.Context(), f.Queue, c.key, c.text, c.most)
			servicetest.Must(t, err)
			var got []string
			for _, s := range found {
				got = append(got, s.Key+"/"+s.Name)
			}
			f.Want(fmt.Sprintf("%d schedules with %q", c.most, c.text), c.want, got, more)
		}
	})
}
