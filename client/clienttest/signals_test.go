package clienttest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
)

func TestASignalOrATimeoutEndsAWait(t *testing.T) {
	agent := clienttest.New(t)
	c := client.New(agent.Socket)
	defer c.Close()
	var outcomes []string
	review := func(ctx context.Context, m *client.Message) error {
		cost := client.StepCost[int64]{Declared: 600, Used: func(tokens int64) int64 { return tokens }}
		if _, err := client.StepWithCost(ctx, m, "read", cost, func(context.Context) (int64, error) { return 7, nil }); err != nil {
			return err
		}
		value, ok, err := client.WaitFor[int](ctx, m, "approval", time.Hour)
		outcomes = append(outcomes, fmt.Sprint(m.Seq, value, ok, errors.Is(err, client.ErrPaused)))
		return err
	}
	work := func() error { return c.Work(t.Context(), "default", 1, review, client.Limit(2)) }
	agent.Put(0, "acme", "")
	agent.Put(0, "acme", "")
	if err := errors.Join(work(), agent.Signal("default", 1, "approval", 5), agent.TimeOut("default", 2, "approval"), work()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"1 0 false true", "2 0 false true", "1 5 true false", "2 0 false false"}; !slices.Equal(outcomes, want) {
		t.Errorf("the runs had the outcomes %q, want %q", outcomes, want)
	}
	if got := agent.Charges(); len(got) != 2 || got[0].Cost != 7 || got[1].Key != "acme" {
		t.Errorf("want one charge of 7 for each job: %+v", got)
	}
}
