package provision

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// storeCheckPause is the shortest time between two checks for a lost store, and the pause after one that has failed.
const storeCheckPause = time.Second

// checkStore shows the witness which coordination bucket NATS has now. It returns false if NATS did not answer. An agent
// whose queues are all in memory expects to lose them, and checks nothing.
func (r *Reconciler) checkStore(ctx context.Context) bool {
	if !slices.ContainsFunc(r.node.Group.Definitions(), config.Queue.IsOnDisk) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, wire.AnswerWait)
	defer cancel()
	found, err := r.node.Client.Streams.BucketOrigin(ctx)
	if err == nil {
		r.Witness.Observe(found)
	}
	return err == nil
}

// watchStore checks for a lost store whenever the watch on the bucket is opened, until the agent stops. That covers a
// reconnect, and also a loss behind a leaf node or another server of a cluster, which leaves the connection up.
func (r *Reconciler) watchStore(checked bool) {
	for {
		if checked {
			select {
			case <-r.node.Client.Bucket().Opening():
			case <-r.node.Life.Done():
				return
			}
		}
		checked = r.node.Client.Connected() && r.checkStore(r.node.Life)
		select {
		case <-time.After(storeCheckPause):
		case <-r.node.Life.Done():
			return
		}
	}
}
