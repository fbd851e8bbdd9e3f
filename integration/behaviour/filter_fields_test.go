//go:build long

package behaviour

import (
	"reflect"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A field that is lost on its way selects too much, and a purge then deletes too much.
func TestEveryFieldOfAFilterArrives(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := startJobsQueue(t, "history: 1h").At(1)
		a.Publish("jobs", "payload", api.HeaderKey, "acme", api.HeaderID, "17", api.HeaderKind, "mail")
		a.SettleOne(a.App("main").Hold(1)[0], api.Settlement{Result: api.Reject, Reason: "no such customer"})
		c := a.AdminClient()
		selected := func(f api.Filter) (jobs, letters int) {
			list, err := c.Jobs(t.Context(), "jobs", api.JobQuery{Filter: f})
			if err != nil {
				t.Fatalf("%+v: %v", f, err)
			}
			dead, err := c.DeadPage(t.Context(), "jobs", api.DeadQuery{Filter: f})
			if err != nil {
				t.Fatalf("%+v: %v", f, err)
			}
			return len(list.Jobs), len(dead.Dead)
		}
		excluding := map[string]any{"Key": new("globex"), "Reason": api.DeadRevived, "Since": time.Now().Add(time.Minute)}
		for field := range reflect.TypeFor[api.Filter]().Fields() {
			value, ok := excluding[field.Name]
			if !ok {
				value = "0123456789abcdef"
			}
			var f api.Filter
			reflect.ValueOf(&f).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(value))
			jobs, letters := selected(f)
			harness.Equal(t, "the jobs and dead letters that are listed despite "+field.Name, jobs+letters, 0)
			if _, err := c.RetryDead(t.Context(), "jobs", api.DeadRetry{Filter: f, All: true}); err != nil {
				t.Fatalf("%s: %v", field.Name, err)
			}
			if _, err := c.PurgeDeadMatching(t.Context(), "jobs", api.DeadQuery{Filter: f}); err != nil {
				t.Fatalf("%s: %v", field.Name, err)
			}
			jobs, letters = selected(api.Filter{})
			harness.Equal(t, "what a retry and a purge with "+field.Name+" have left", [2]int{jobs, letters}, [2]int{1, 1})
		}
	})
}
