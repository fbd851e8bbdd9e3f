package overview

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// Snapshot is an overview, with what only the dashboard's headline needs.
type Snapshot struct {
	*api.Overview
	Causes map[string]Causes `json:"causes"` // by queue
}

// Causes holds the causes of trouble in a queue that its overview does not list.
type Causes struct {
	// OtherCulprits are the kinds that fail together, or a slow kind beside the one that fails.
	OtherCulprits []api.Culprit `json:"other_culprits,omitempty"`
	// PausedKeys has the latest of the PausedKeysTotal pauses of tenants, with or without jobs.
	PausedKeys      []api.PausedKey `json:"paused_keys,omitempty"`
	PausedKeysTotal int             `json:"paused_keys_total"`
}

// latestPauses returns at most the given number of pauses, the newest first.
func latestPauses(pauses []api.PausedKey, most int) []api.PausedKey {
	sorted := slices.SortedStableFunc(slices.Values(pauses), func(a, b api.PausedKey) int { return b.At.Compare(a.At) })
	return slices.Clone(sorted[:min(most, len(sorted))])
}

// Keys returns the keys of a queue's tenants that had figures or were paused at the last refresh, in any order. A key
// can occur twice.
func (w *Watcher) Keys(ctx context.Context, queue string) ([]string, error) {
	if err := w.acquire(ctx); err != nil {
		return nil, err
	}
	defer w.release()
	r := w.collector.queues[queue]
	if r == nil || r.sample.QueueStatus == nil {
		return nil, nil
	}
	keys := slices.Collect(maps.Keys(r.trend.rows))
	for _, pause := range r.sample.Controls.PausedKeys {
		keys = append(keys, pause.Key)
	}
	return keys, nil
}
