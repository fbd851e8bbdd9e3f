package clienttest_test

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestAListSelectsAFrameworksRetries(t *testing.T) {
	c := client.New(clienttest.New(t).Socket)
	defer c.Close()
	for id, headers := range map[string]map[string]string{"planned": nil, "retry": {api.RetryHeader: "1"}} {
		if _, err := c.Publish(t.Context(), "default", client.Message{ID: id, Delay: time.Hour, Headers: headers}); err != nil {
			t.Fatal(err)
		}
	}
	list, err := c.Jobs(t.Context(), "default", api.JobQuery{Retries: true})
	if err != nil || len(list.Jobs) != 1 || list.Jobs[0].ID != "retry" || !list.Jobs[0].Retry {
		t.Errorf("the retries are %+v, %v", list, err)
	}
}

func TestADuplicateNamesItsOriginal(t *testing.T) {
	c := client.New(clienttest.New(t).Socket)
	defer c.Close()
	for _, m := range []client.Message{{ID: "a"}, {ID: "b", Dedup: client.DedupUnfinished}, {ID: "c", Dedup: client.DedupWindow}, {ID: "d", Delay: time.Hour}} {
		first, firstErr := c.Publish(t.Context(), "default", m)
		second, err := c.Publish(t.Context(), "default", m)
		if first.Duplicate = true; errors.Join(firstErr, err) != nil || second != first {
			t.Errorf("%s: got %+v after %+v, %v, %v", m.ID, second, first, firstErr, err)
		}
	}
}

func TestAJobThatIsDoneHasTheLogOfItsSteps(t *testing.T) {
	agent := clienttest.New(t)
	agent.Put(0, "acme", "")
	c := client.New(agent.Socket)
	defer c.Close()
	workErr := c.Work(t.Context(), "default", 1, func(ctx context.Context, m *client.Message) error {
		for i := range api.MaxLoggedSteps + 2 {
			if _, err := client.Step(ctx, m, strconv.Itoa(i), func(context.Context) (int, error) { return i, nil }); err != nil {
				return err
			}
		}
		return nil
	}, client.Limit(1))
	job, err := c.Job(t.Context(), "default", client.JobRef{Seq: 1})
	if err := errors.Join(workErr, err); err != nil {
		t.Fatal(err)
	}
	if log := job.StepLog; log == nil || log.Earlier != 2 || len(log.Steps) != api.MaxLoggedSteps || log.Steps[0].Name != "2" || log.Steps[0].At.IsZero() {
		t.Errorf("the log is %+v", log)
	}
}
