package provision

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// storeCheckPause is the shortest time between two checks for a lost store, and the pause after one that has failed.
	storeCheckPause = time.Second
	// acceptancePause is the further time between two checks while a loss is reported. Nothing announces its acceptance.
	acceptancePause = 4 * time.Second
)

// checkStore shows the witness which coordination bucket NATS has now. It returns false if NATS did not answer. An agent
// whose queues are all in memory expects to lose them, and checks only whether an earlier report has ended.
func (r *Reconciler) checkStore(ctx context.Context) bool {
	if r.options.Disposable || !slices.ContainsFunc(r.node.Group.Definitions(), config.Queue.IsOnDisk) && !r.reportsLoss() {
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

func (r *Reconciler) reportsLoss() bool {
	noticed, _ := r.Witness.Loss()
	return !noticed.IsZero()
}

// watchStore checks for a lost store whenever the watch on the bucket is opened, until the agent stops. That covers a
// reconnect, and also a loss behind a leaf node or another server of a cluster, which leaves the connection up.
func (r *Reconciler) watchStore(checked bool) {
	for {
		if checked {
			var again <-chan time.Time
			if r.reportsLoss() {
				again = time.After(acceptancePause)
			}
			select {
			case <-again:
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
