package streams

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

const (
	// replicaTimeout is how long a replica may leave its stream leader's heartbeats unanswered before it counts as
	// down. Heartbeats are sent once a second, and NATS applies the same timeout to a quorum. NATS itself marks a
	// frozen or unreachable server as offline only after minutes.
	replicaTimeout = 10 * time.Second
	// maxReplicaLag is how many writes a replica may lag before it counts as behind. NATS marks a replica as outdated
	// if it lags by one write, which is normal under load.
	maxReplicaLag = 1000
	// observationTTL is how long an observation of a stream's replicas stays valid. Audits renew it for as long as this
	// agent leads the queue.
	observationTTL = time.Minute
	// maxListedNames is the largest number of streams or queues that a warning lists by name.
	maxListedNames = 3
)

// ReplicaHealth describes the replicas of a stream that are not usable. The zero value means that all replicas are
// usable.
type ReplicaHealth struct {
	Down   []string // names of servers that are offline or do not answer
	Behind []string // names of servers that answer, but lag by many writes
	// Unassigned is the number of configured replicas for which NATS has no server.
	Unassigned int
	// Lacking is the configured number of replicas minus the number of usable ones.
	Lacking int
}

// JudgeReplicas returns the health of a stream's replicas, according to the stream's info. It returns the zero value
// for a stream that is not replicated.
func JudgeReplicas(info *jetstream.StreamInfo) (h ReplicaHealth) {
	c := info.Cluster
	if c == nil || info.Config.Replicas <= 1 {
		return h
	}
	servers := len(c.Replicas)
	if c.Leader != "" {
		servers++ // the list of replicas omits the leader
	}
	for _, peer := range c.Replicas {
		switch {
		case peer.Offline:
			h.Down = append(h.Down, peer.Name)
		case c.Leader == "": // a follower sent the info, and followers do not hear from each other
		case timeSinceContact(peer, info) > replicaTimeout:
			h.Down = append(h.Down, peer.Name)
		case peer.Lag > maxReplicaLag && peer.Active > 0:
			h.Behind = append(h.Behind, peer.Name)
		}
	}
	h.Unassigned = max(info.Config.Replicas-servers, 0)
	h.Lacking = info.Config.Replicas - (servers - len(h.Down) - len(h.Behind))
	if h.Lacking <= 0 { // a stream has extra replicas while it moves between servers
		return ReplicaHealth{}
	}
	return h
}

// timeSinceContact returns how long ago a stream's leader last heard from the given replica. If the leader has never
// heard from the replica, NATS reports 0, and timeSinceContact returns the time since the leader's election instead.
func timeSinceContact(peer *jetstream.PeerInfo, info *jetstream.StreamInfo) time.Duration {
	if since := info.Cluster.LeaderSince; peer.Active == 0 && !peer.Current && since != nil {
		return info.TimeStamp.Sub(*since)
	}
	return peer.Active
}

// isUnreplicatedInCluster reports whether a stream has only one copy although its server belongs to a cluster. A single
// server with a leaf node connection reports its own name as the cluster's name, and does not count as a cluster.
func isUnreplicatedInCluster(info *jetstream.StreamInfo) bool {
	c := info.Cluster
	return info.Config.Replicas <= 1 && c != nil && c.Name != "" && c.Leader != "" && c.Name != c.Leader
}

// Replicas caches the health of each stream's replicas, from the stream infos passed to [Replicas.Observe]. It sends no
// requests itself. The zero value is ready for use, and it is safe for concurrent use.
type Replicas struct {
	mu         sync.Mutex
	replicated map[string]map[string]observation // by queue, then by stream
	singleCopy map[string]bool                   // by queue; see isUnreplicatedInCluster
}

// observation is the health of a stream's replicas at one time.
type observation struct {
	health ReplicaHealth
	at     time.Time
}

// allQueues is the queue name under which results for the coordination bucket are recorded, because all queues depend
// on the bucket.
const allQueues = ""

// Observe records the health of the replicas of one of a queue's streams, according to info, and returns that health.
func (r *Replicas) Observe(queue string, info *jetstream.StreamInfo) ReplicaHealth {
	health := JudgeReplicas(info)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replicated == nil {
		r.replicated, r.singleCopy = map[string]map[string]observation{}, map[string]bool{}
	}
	r.singleCopy[queue] = isUnreplicatedInCluster(info)
	if info.Config.Replicas <= 1 {
		delete(r.replicated[queue], info.Config.Name)
		return health
	}
	if r.replicated[queue] == nil {
		r.replicated[queue] = map[string]observation{}
	}
	r.replicated[queue][info.Config.Name] = observation{health, time.Now()}
	return health
}

// recentLocked deletes a queue's expired observations, and returns the remaining ones by stream name. The caller must
// hold r.mu.
func (r *Replicas) recentLocked(queue string) map[string]observation {
	maps.DeleteFunc(r.replicated[queue], func(_ string, o observation) bool { return time.Since(o.at) > observationTTL })
	return r.replicated[queue]
}

// Unhealthy returns how many replicas of a queue are down, and how many are behind. Each number is the maximum over the
// queue's streams and the coordination bucket. The last result is false if the queue is not replicated, or if the agent
// has not observed its streams recently.
func (r *Replicas) Unhealthy(queue string) (down, behind int, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.recentLocked(queue)) == 0 {
		return 0, 0, false
	}
	for _, owner := range []string{queue, allQueues} {
		for _, o := range r.recentLocked(owner) { // order does not matter for a maximum
			down, behind = max(down, len(o.health.Down)+o.health.Unassigned), max(behind, len(o.health.Behind))
		}
	}
	return down, behind, true
}

// degradedStreams returns the health of each stream that has fewer usable replicas than configured, by stream name.
func (r *Replicas) degradedStreams() map[string]ReplicaHealth {
	r.mu.Lock()
	defer r.mu.Unlock()
	degraded := map[string]ReplicaHealth{}
	for queue := range r.replicated { // order does not matter: the entries are independent
		for stream, o := range r.recentLocked(queue) {
			if o.health.Lacking > 0 {
				degraded[stream] = o.health
			}
		}
	}
	return degraded
}

// Warnings returns messages about problems with replicas:
//
//   - one for each server that is down or behind;
//   - one that lists the streams with a replica for which NATS has no server;
//   - one that lists which of the given queues have only one copy, although NATS runs as a cluster.
func (r *Replicas) Warnings(queues []config.Queue) (warnings []string) {
	down, behind := map[string][]string{}, map[string][]string{} // streams by server
	var unassigned []string
	degraded := r.degradedStreams()
	for _, stream := range slices.Sorted(maps.Keys(degraded)) {
		health := degraded[stream]
		for _, server := range health.Down {
			down[server] = append(down[server], stream)
		}
		for _, server := range health.Behind {
			behind[server] = append(behind[server], stream)
		}
		if health.Unassigned > 0 {
			unassigned = append(unassigned, stream)
		}
	}
	for _, server := range slices.Sorted(maps.Keys(down)) {
		warnings = append(warnings, fmt.Sprintf("NATS server %s is down or unreachable, so a replica of %s is missing. "+
			"Another failure can stop the queues or lose jobs: restart or replace the server", server, abbreviateNames(down[server])))
	}
	for _, server := range slices.Sorted(maps.Keys(behind)) {
		warnings = append(warnings, fmt.Sprintf("NATS server %s is behind by more than %d writes with its replica of %s. "+
			"If the server does not catch up, check its disk and network", server, maxReplicaLag, abbreviateNames(behind[server])))
	}
	if len(unassigned) > 0 {
		warnings = append(warnings, fmt.Sprintf("NATS has no server for a replica of %s: add a server to the cluster", abbreviateNames(unassigned)))
	}
	if alone := r.unreplicatedQueues(queues); len(alone) > 0 {
		warnings = append(warnings, fmt.Sprintf("NATS runs as a cluster, but only one server stores the jobs of queue %s. "+
			"To survive the loss of that server, set storage.replicas to 3", abbreviateNames(alone)))
	}
	return warnings
}

// unreplicatedQueues returns the names of the queues that have a single copy although NATS runs as a cluster. It omits
// queues that are configured with more replicas, because the audit reports those.
func (r *Replicas) unreplicatedQueues(queues []config.Queue) (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range queues {
		if q := &queues[i]; q.Storage.Replicas <= 1 && r.singleCopy[q.Name] {
			names = append(names, q.Name)
		}
	}
	return names
}

// abbreviateNames joins the first maxListedNames names with commas, and adds the number of the others.
func abbreviateNames(names []string) string {
	if len(names) <= maxListedNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
}
