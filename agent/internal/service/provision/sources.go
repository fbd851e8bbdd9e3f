package provision

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/config"
)

// checkSources looks at the streams that feed a queue: what keeps one from being read is a warning as long as it lasts. While that cannot be
// found out, it stays as it was.
func (r *Reconciler) checkSources(ctx context.Context, def config.Queue) {
	found, err := r.node.Client.Streams.SourceProblems(ctx, def)
	if err != nil {
		return // whatever keeps the queue itself from being looked at is told elsewhere
	}
	if problem, err := r.node.Client.Streams.KeepSubscribed(ctx, def); err != nil {
		return
	} else if problem != "" {
		found = append(found, problem)
	}
	before := r.SourceProblems(def.Name)
	r.sources.Store(def.Name, found)
	for _, p := range found {
		if !slices.Contains(before, p) {
			r.node.Log.Warn("a source of a queue cannot be read", "queue", def.Name, "problem", p)
		}
	}
	if len(before) > 0 && len(found) == 0 {
		r.node.Log.Info("the sources of a queue can be read again", "queue", def.Name)
	}
}

func (r *Reconciler) SourceProblems(queue string) []string {
	found, _ := r.sources.Load(queue)
	list, _ := found.([]string)
	return list
}
