package provision

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/config"
)

// checkSources checks that a queue can read its source streams and its event subscription. It stores the problems for
// [Reconciler.SourceProblems], and logs changes. If the check itself fails, the previous result is kept.
func (r *Reconciler) checkSources(ctx context.Context, def config.Queue) {
	found, err := r.node.Client.Streams.SourceProblems(ctx, def)
	if err != nil {
		return // a failure to inspect the queue itself is reported elsewhere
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

// SourceProblems returns the problems that the last check found with a queue's source streams or event subscription.
func (r *Reconciler) SourceProblems(queue string) []string {
	found, _ := r.sources.Load(queue)
	list, _ := found.([]string)
	return list
}
