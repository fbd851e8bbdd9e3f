package provision

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/nats/streams"
)

// This file tells operators which data of each queue a power cut can lose.
//
// It guarantees this:
//
//   - A report describes the stream and not the queue's definition, because an operator may have created or changed the
//     stream.
//
// Its limits:
//
//   - A measurement shows only one server, so the risk of a cluster is reported as unknown unless that server fails it.
//   - No measurement can prove the syncs of a stock server, so its risk is unknown too.

// durabilityMonitor caches the storage settings and replica health of each queue's stream. It is safe for concurrent use.
type durabilityMonitor struct {
	inspect func(ctx context.Context, queue string) (broker.Storage, error)
	seen    sync.Map // queue name -> broker.Storage
}

// newDurabilityMonitor returns a monitor that inspects streams with a function such as [broker.Client.Storage].
func newDurabilityMonitor(inspect func(ctx context.Context, queue string) (broker.Storage, error)) *durabilityMonitor {
	return &durabilityMonitor{inspect: inspect}
}

// Inspect fetches and caches the storage settings of a queue's stream. After a failure, reports omit the queue until an
// inspection succeeds.
func (m *durabilityMonitor) Inspect(ctx context.Context, queue string) {
	found, err := m.inspect(ctx, queue)
	if err != nil {
		m.seen.Delete(queue) // other components report that the stream is unreachable
		return
	}
	m.seen.Store(queue, found)
}

// Review inspects a queue's stream again if it is not cached, has an unusable replica, or has a different replica count
// than def. It sends no request for a healthy stream.
func (m *durabilityMonitor) Review(ctx context.Context, def config.Queue) {
	found, known := m.storageOf(def.Name)
	if !known || found.Lacking > 0 || found.Replicas > 0 && def.Storage.Replicas > 0 && found.Replicas != def.Storage.Replicas {
		m.Inspect(ctx, def.Name)
	}
}

func (m *durabilityMonitor) storageOf(queue string) (broker.Storage, bool) {
	found, _ := m.seen.Load(queue)
	storage, known := found.(broker.Storage)
	return storage, known
}

// Report returns the risk of data loss in a power cut, with one entry for each set of queues that are stored in the
// same way. It omits queues whose streams are not cached. embedded is nil for an external server, and syncs then says
// what was measured.
func (m *durabilityMonitor) Report(queues []config.Queue, embedded *config.Embedded, syncs streams.Syncs) []api.Durability {
	var groups []api.Durability
	var kinds []broker.Storage // kinds[i] is the storage of groups[i]
	for _, def := range queues {
		storage, _ := m.storageOf(def.Name)
		if storage.Replicas == 0 {
			continue
		}
		i := slices.Index(kinds, storage)
		if i < 0 {
			i = len(kinds)
			kinds = append(kinds, storage)
			groups = append(groups, durabilityOf(storage, embedded, syncs))
		}
		groups[i].Queues = append(groups[i].Queues, def.Name)
	}
	return groups
}

// durabilityOf describes which data a power cut can lose from a stream with storage s. embedded is nil for an external
// server.
func durabilityOf(s broker.Storage, embedded *config.Embedded, syncs streams.Syncs) api.Durability {
	d := api.Durability{Storage: "file", Replicas: s.Replicas}
	switch {
	case s.Memory && s.Replicas > 1:
		d.Storage, d.AtRisk = "memory", api.RiskEverything
		d.Says = fmt.Sprintf("jobs are stored in memory, so a power cut at all %d servers loses them", s.Replicas)
		if s.Lacking > 0 {
			d.Says = fmt.Sprintf("jobs are stored in memory, and only %d of %d servers can store them now, so a power cut there loses them", s.Replicas-s.Lacking, s.Replicas)
		}
	case s.Memory:
		d.Storage, d.AtRisk = "memory", api.RiskEverything
		d.Says = "jobs are stored in memory, so a power cut or a restart of the server loses them"
	case s.Async:
		d.AtRisk = api.RiskRecentWrites
		d.Says = "a power cut or a crash of the server can lose recent writes, because the stream has persist_mode: async"
	case syncs == streams.SyncsLater:
		d.AtRisk = api.RiskRecentWrites
		d.Says = "a power cut can lose recent writes, because NATS confirms them before they are on disk"
	case s.Lacking > 0:
		d.AtRisk = api.RiskUnknown
		d.Says = fmt.Sprintf("only %d of %d servers can store jobs now. A power cut there can lose recent writes. It is unknown whether each has sync_interval: always", s.Replicas-s.Lacking, s.Replicas)
	case s.Replicas > 1:
		d.AtRisk = api.RiskUnknown
		d.Says = fmt.Sprintf("%d servers store each job. A power cut at several of them can lose recent writes. It is unknown whether each has sync_interval: always", s.Replicas)
	case embedded == nil && syncs == streams.SyncsUnknown:
		d.AtRisk = api.RiskUnknown
		d.Says = "it is unknown whether the server has sync_interval: always. Without it, a power cut can lose recent writes"
	case embedded == nil || embedded.SyncsAlways():
		d.AtRisk = api.RiskNothing
		d.Says = "a power cut loses no confirmed job, because every write is synced"
	default:
		d.AtRisk, d.SyncIntervalSeconds = api.RiskRecentWrites, embedded.SyncInterval.Seconds()
		d.Says = fmt.Sprintf("a power cut can lose the writes of the last %s (nats.embedded.sync_interval)", embedded.SyncInterval)
	}
	return d
}
