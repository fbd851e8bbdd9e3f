//go:build long

package behaviour

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// On a cluster, NATS can accept both the deletion of a message and a write that expects that message. The rounds go on until
// the agent has sent both at once.
func TestAScheduleThatIsDeletedDuringATickStaysDeleted(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	a := harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: "queues: [{name: q, storage: {replicas: 3}, limits: {max_schedules_per_key: 1000}}]\n"})
	app := client.New(a.Socket)
	defer app.Close()
	sent := overhear(t, c.Nodes[0].Connect(), "fl.schedule.q.>", "$JS.API.STREAM.MSG.DELETE.FL_SCHEDULES_q")
	for range 10 {
		deleteSchedulesAtTheirTicks(t, app)
		list, err := app.Schedules(t.Context(), "q", api.ScheduleQuery{Max: 1000})
		if err != nil {
			t.Fatal(err)
		}
		harness.Equal(t, "schedules that have outlived their deletion", len(list.Schedules), 0)
		if races := countRacingWrites(sent); races > 0 || t.Failed() {
			t.Logf("%d ticks have raced with a deletion", races)
			return
		}
	}
	t.Error("no deletion has met the write of a tick")
}

func deleteSchedulesAtTheirTicks(t *testing.T, app *client.Client) {
	var all sync.WaitGroup
	defer all.Wait()
	for i := range 400 {
		name := fmt.Sprint("s", i)
		s, err := app.Schedule(t.Context(), "q", name, client.When{Every: time.Second}, client.Message{})
		if err != nil {
			t.Error(err)
			return
		}
		all.Go(func() {
			time.Sleep(time.Until(s.NextAt.Add(time.Duration(i%15) * time.Millisecond)))
			if found, err := app.Unschedule(t.Context(), "q", name, ""); !found || err != nil {
				t.Errorf("%s: %v %v", name, found, err)
			}
		})
	}
}

// countRacingWrites empties sent, and counts the revisions that a tick's write expected before a deletion named them too. Such a
// deletion has read its schedule before the write was applied.
func countRacingWrites(sent <-chan *nats.Msg) (races int) {
	expected := map[string]bool{}
	for len(sent) > 0 {
		m := <-sent
		var deletion struct{ Seq json.Number }
		if revision := m.Header.Get(nats.ExpectedLastSubjSeqHdr); revision != "" {
			expected[revision] = true
		} else if json.Unmarshal(m.Data, &deletion) == nil && expected[deletion.Seq.String()] {
			delete(expected, deletion.Seq.String())
			races++
		}
	}
	return races
}

// overhear returns copies of the messages that others send to these subjects, in the order of their arrival.
func overhear(t *testing.T, nc *nats.Conn, subjects ...string) <-chan *nats.Msg {
	t.Helper()
	sent := make(chan *nats.Msg, 1<<16)
	for _, subject := range subjects {
		_, err := nc.ChanSubscribe(subject, sent)
		harness.Equal(t, "subscribing", err, nil)
	}
	harness.Equal(t, "flushing", nc.Flush(), nil)
	return sent
}
