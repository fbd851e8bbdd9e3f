package provision

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/agent/internal/service/node"
	"github.com/fairlead/fairlead/config"
)

// prepare does what must precede the streams of new definitions. An agent whose prefix another domain uses does not start.
func (r *Reconciler) prepare(ctx context.Context, survey *streams.Survey, defs []config.Queue) error {
	var added []config.Queue
	for _, def := range defs {
		if _, known := r.node.Applied(def.Name); !known {
			added = append(added, def)
		}
	}
	if err := survey.CheckDomains(ctx, added); err != nil {
		if !node.IsClosed(r.ready) {
			r.options.Fail(err)
		}
		return err
	}
	r.node.Client.Streams.Expect(defs)
	r.checkBucketWatch()
	return r.ensureBucket(ctx)
}

// ensureBucket makes the bucket, or updates it if its settings have changed. One that cannot be updated still serves.
func (r *Reconciler) ensureBucket(ctx context.Context) error {
	want := r.bucketSettings()
	if r.options.NoSetup || want == r.bucket {
		return nil
	}
	err := r.node.Client.Streams.EnsureBucket(ctx, want)
	if errors.Is(err, streams.ErrNotChanged) {
		r.node.Log.Warn("the coordination bucket keeps its old settings", "error", err)
		return nil
	}
	if err == nil {
		r.bucket = want
	}
	return err
}

// bucketSettings returns the coordination settings with the replicas of the definitions in force.
func (r *Reconciler) bucketSettings() config.Coordination {
	c := r.node.Settings().Coordination
	for _, def := range r.node.Group.Definitions() {
		c.Replicas = max(c.Replicas, def.Storage.Replicas)
	}
	return c
}

// ensureEvents sets the event stream up for a file that has the section events. Other files get it with their first subscriber or event.
func (r *Reconciler) ensureEvents(ctx context.Context) error {
	cfg := r.node.Settings()
	r.node.Client.Streams.ExpectEvents(cfg)
	if cfg.Events == nil || r.options.NoSetup || *cfg.Events == r.events {
		return nil
	}
	err := r.node.Client.Streams.EnsureEvents(ctx)
	if err == nil {
		r.events = *cfg.Events
	}
	return err
}
