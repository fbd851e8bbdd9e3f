//go:build long

package behaviour

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// On a cluster, NATS can accept both the deletion of a message and a write that expects that message.
func TestAScheduleThatIsDeletedDuringATickStaysDeleted(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c, ctx := harness.StartCluster(t), t.Context()
	a := harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: "queues: [{name: q, storage: {replicas: 3}, limits: {max_schedules_per_key: 1000}}]\n"})
	app := client.New(a.Socket)
	defer app.Close()
	var all sync.WaitGroup
	for i := range 400 {
		name := fmt.Sprint("s", i)
		s, err := app.Schedule(ctx, "q", name, client.When{Every: time.Second}, client.Message{})
		if err != nil {
			t.Error(err)
			break
		}
		all.Go(func() {
			time.Sleep(time.Until(s.NextAt.Add(time.Duration(i%15) * time.Millisecond)))
			if found, err := app.Unschedule(ctx, "q", name, ""); !found || err != nil {
				t.Errorf("%s: %v %v", name, found, err)
			}
		})
	}
	all.Wait()
	list, err := app.Schedules(ctx, "q", api.ScheduleQuery{Max: 1000})
	if err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "schedules that have outlived their deletion", len(list.Schedules), 0)
}
