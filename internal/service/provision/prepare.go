package provision

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/service/node"
)

// prepare runs the steps that must come before the streams of defs are set up. It checks that no other JetStream domain
// uses the subjects of a new queue, sets up the coordination bucket, and checks that the server syncs. If the domain
// check fails during startup, the error is fatal for the agent.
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
	survey.LearnReplicas(ctx, defs)
	r.checkBucketWatch()
	if err := r.ensureBucket(ctx); err != nil {
		return err
	}
	return r.checkSyncs(ctx, survey.Missing(added))
}

// ensureBucket creates the coordination bucket, or updates it if its settings have changed. If an existing bucket
// cannot be updated, it only logs a warning, because the bucket is still usable.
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

// bucketSettings returns the settings for the coordination bucket. It raises the replica count to the highest count of
// any queue.
func (r *Reconciler) bucketSettings() config.Coordination {
	c := r.node.Settings().Coordination
	c.Replicas = max(c.Replicas, r.node.Client.Streams.MostReplicas(r.node.Group.Definitions()))
	return c
}

// ensureEvents creates or updates the event stream if the configuration has an events section. Without that section,
// the stream is created for the first subscriber or event.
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
