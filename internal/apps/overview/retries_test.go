package overview

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// retryingAgent has three delayed retries at level 1, of which two are acme's.
type retryingAgent struct {
	fakeAgent
	listings int
	err      error
}

func (f *retryingAgent) VisitRetries(_ context.Context, _ config.Queue, visit func(int, string)) error {
	f.listings++
	for _, key := range []string{"acme", "globex", "acme"} {
		visit(1, key)
	}
	return f.err
}

func TestDelayedRetriesAreCountedWithinBounds(t *testing.T) {
	for name, c := range map[string]struct {
		delayed uint64
		err     error
		want    string // the level's count, acme's count, and the listings for four overviews in four seconds
	}{
		"a few delayed jobs": {10, nil, "3 2 2"},
		"none":               {0, nil, "0 0 0"},
		"many":               {maxListedDelayed, nil, "3 2 1"},
		"too many":           {maxListedDelayed + 1, nil, "0 0 0"},
		"a failed listing":   {10, errors.New("timeout"), "0 0 2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			status := queueOf("orders", api.KeyStat{Key: "acme", Waiting: 1})
			status.LevelStats[1].Delayed, status.LevelStats[1].Retrying = c.delayed+5, 5
			f := &retryingAgent{queues: []*api.QueueStatus{status}, err: c.err}
			w := NewWatcher(f, &Ledger{})
			defer w.Stop()
			w.Samples()
			expect.Equal(t, name+": listings for the metrics", f.listings, 0)
			var q api.QueueOverview
			for range 4 {
				q = freshOverview(t, w).Queues[0]
			}
			acme, _ := w.Tenant(t.Context(), "orders", "acme")
			expect.Equal(t, name, fmt.Sprint(q.LevelStats[1].DelayedRetries, q.Tenants[0].DelayedRetries, f.listings), c.want)
			expect.Equal(t, name+": the tenant's own row", acme.DelayedRetries, q.Tenants[0].DelayedRetries)
		})
	}
}
