package provision

import (
	"context"
	"errors"
	"time"

	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/service/node"
)

// A cluster is measured in one temporary stream, so agents that measure together defeat each other. Once the queues
// exist, only the leader of the first queue on disk measures. It stores a failure in the coordination bucket, and every
// agent warns while that record exists. The record never keeps an agent from serving.

const (
	// unsyncedRecord is the key of that record. Only its existence counts.
	unsyncedRecord = "unsynced"
	// clearingResults is the number of good results in a row that delete the record. One is not enough, because each
	// shows only the server that got the temporary stream.
	clearingResults = 12
	// clusterTick is how often an agent looks whether it should measure. That takes no request.
	clusterTick = time.Second
)

// clusterSchedule decides when the agent that is responsible measures a cluster, and what it then stores.
type clusterSchedule struct {
	last       time.Time // of the last measurement; zero before the first
	reconnects uint64    // the connection's count at that time
	open       bool      // it got no answer, or its failure was not stored
	good       int       // the good results since the last failure, or since the agent became responsible
}

// isDue reports whether to measure now. recorded says that the bucket has a failure.
func (s *clusterSchedule) isDue(now time.Time, reconnects uint64, recorded bool) bool {
	return s.last.IsZero() || reconnects != s.reconnects || (recorded || s.open) && now.Sub(s.last) >= remeasureInterval
}

// note takes the outcome of a measurement, and returns whether the bucket should now have a failure.
func (s *clusterSchedule) note(result streams.Syncs, err error, recorded bool) (failed bool) {
	s.open = errors.Is(err, streams.ErrMeasureLater)
	switch {
	case result == streams.SyncsLater:
		s.good = 0
		return true
	case !recorded:
		s.good = 0
	case err == nil:
		s.good++
	}
	return recorded && s.good < clearingResults
}

// clusterHasFailed reports whether some agent has found that a server of the cluster does not sync. A single server
// ignores the record, which a backup may have brought there.
func (r *Reconciler) clusterHasFailed() bool {
	if !r.syncs.clustered.Load() {
		return false
	}
	_, found := r.node.Client.Bucket().Get(unsyncedRecord)
	return found
}

// measuresCluster reports whether this agent is responsible for the measurement. The first queue is that with the lowest
// name, because the agents' files may list the queues in different orders.
func (r *Reconciler) measuresCluster() bool {
	var first string
	for _, def := range r.node.Group.Definitions() {
		if def.IsOnDisk() && (first == "" || def.Name < first) {
			first = def.Name
		}
	}
	member := r.node.Member(first)
	// An agent that accepts the risk looks for no failure, but it still clears an old one.
	wanted := !r.node.Settings().NATS.AllowUnsynced || r.clusterHasFailed()
	return member != nil && member.Position().Leads && wanted && !r.options.NoSetup && r.syncs.clustered.Load()
}

// watchCluster measures a cluster whenever that is due, and logs each new warning. It runs until the agent stops.
func (r *Reconciler) watchCluster() {
	var schedule clusterSchedule
	var warned bool
	tick := time.NewTicker(clusterTick)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-r.node.Life.Done():
			return
		}
		if !node.IsClosed(r.ready) {
			continue
		}
		connection := r.node.Client.Connection()
		if !r.measuresCluster() {
			schedule.good = 0 // another agent may find a failure meanwhile
		} else if now := time.Now(); connection.Connected && schedule.isDue(now, connection.Reconnects, r.clusterHasFailed()) {
			schedule.last, schedule.reconnects = now, connection.Reconnects
			r.measureCluster(r.node.Life, &schedule)
		}
		warns := r.clusterHasFailed() && r.SyncWarning() != nil
		if warns && !warned {
			r.node.Log.Warn("NATS does not sync its writes", "problem", streams.ErrUnsynced)
		}
		warned = warns
	}
}

// measureCluster measures once, and writes or deletes the record of a failure if that is necessary.
func (r *Reconciler) measureCluster(ctx context.Context, schedule *clusterSchedule) {
	result, err := r.node.Client.Streams.MeasureSyncs(ctx, func() bool { return true })
	if err != nil {
		r.node.Log.Debug("the syncs of NATS were not measured", "reason", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	bucket, recorded := r.node.Client.Bucket(), r.clusterHasFailed()
	switch failed := schedule.note(result, err, recorded); {
	case failed && !recorded:
		if _, err := bucket.Put(ctx, unsyncedRecord, []byte("{}")); err != nil {
			schedule.open = true
			r.node.Log.Warn("NATS does not sync its writes", "problem", streams.ErrUnsynced, "error", err)
		}
	case recorded && !failed:
		if bucket.Delete(ctx, unsyncedRecord) == nil { // otherwise the next good result tries again
			r.node.Log.Info("the cluster passes the check of syncs again")
		}
	}
}
