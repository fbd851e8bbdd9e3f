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
	// replicaTimeout is how long a replica may leave its leader's heartbeats unanswered. They come once a second, and NATS applies the
	// same limit to a quorum. NATS itself calls a frozen or unreachable server offline only after minutes.
	replicaTimeout = 10 * time.Second
	// maxReplicaLag is how many writes a replica may lack. NATS calls a replica outdated if it lacks one, which is normal under load.
	maxReplicaLag = 1000
	// observationTTL is how long a stream's description counts. An audit renews it, unless this agent has stopped leading the queue.
	observationTTL = time.Minute
	// maxListedNames bounds the streams or queues that a warning lists.
	maxListedNames = 3
)

// ReplicaHealth says which copies of a stream are not usable. The zero value means that all are.
type ReplicaHealth struct {
	Down   []string // names of servers that are offline or silent
	Behind []string // names of servers that answer, but lack many writes
	// Unassigned counts the copies that the stream should have, and for which NATS has no server.
	Unassigned int
	// Lacking is how many usable copies the stream has fewer than it should.
	Lacking int
}

// JudgeReplicas reads the health of a stream's replicas from its description.
func JudgeReplicas(info *jetstream.StreamInfo) (h ReplicaHealth) {
	c := info.Cluster
	if c == nil || info.Config.Replicas <= 1 {
		return h
	}
	servers := len(c.Replicas)
	if c.Leader != "" {
		servers++ // only a stream without a leader lists all its servers
	}
	for _, peer := range c.Replicas {
		switch {
		case peer.Offline:
			h.Down = append(h.Down, peer.Name)
		case c.Leader == "": // a follower has answered, and followers do not hear from each other
		case timeSinceContact(peer, info) > replicaTimeout:
			h.Down = append(h.Down, peer.Name)
		case peer.Lag > maxReplicaLag && peer.Active > 0:
			h.Behind = append(h.Behind, peer.Name)
		}
	}
	h.Unassigned = max(info.Config.Replicas-servers, 0)
	h.Lacking = info.Config.Replicas - (servers - len(h.Down) - len(h.Behind))
	if h.Lacking <= 0 { // a stream that moves has spare copies
		return ReplicaHealth{}
	}
	return h
}

// timeSinceContact returns how long a stream's leader has not heard from a replica. NATS reports 0 for one that the leader has never heard from.
func timeSinceContact(peer *jetstream.PeerInfo, info *jetstream.StreamInfo) time.Duration {
	if since := info.Cluster.LeaderSince; peer.Active == 0 && !peer.Current && since != nil {
		return info.TimeStamp.Sub(*since)
	}
	return peer.Active
}

// isUnreplicatedInCluster reports whether a stream has one copy although its server belongs to a cluster. A single server with a leaf node
// connection reports its own name as that of its cluster.
func isUnreplicatedInCluster(info *jetstream.StreamInfo) bool {
	c := info.Cluster
	return info.Config.Replicas <= 1 && c != nil && c.Name != "" && c.Leader != "" && c.Name != c.Leader
}

// Replicas remembers what the latest descriptions of streams said about their replicas. It sends no request itself. The zero value is
// ready for use, and is safe for several goroutines.
type Replicas struct {
	mu         sync.Mutex
	replicated map[string]map[string]observation // by queue, then by stream
	singleCopy map[string]bool                   // by queue: see isUnreplicatedInCluster
}

type observation struct {
	health ReplicaHealth
	at     time.Time
}

// allQueues stands for the queue of the coordination bucket, which all queues need.
const allQueues = ""

// Observe notes the description of one of a queue's streams, and returns the health of that stream.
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

// recentLocked returns the observations of a queue's streams that still count.
func (r *Replicas) recentLocked(queue string) map[string]observation {
	maps.DeleteFunc(r.replicated[queue], func(_ string, o observation) bool { return time.Since(o.at) > observationTTL })
	return r.replicated[queue]
}

// Unhealthy returns how many replicas are down and behind in the worst of a queue's streams, the coordination bucket included. known is
// false if the queue is not replicated, or if the agent has not seen its streams recently.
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

// degradedStreams returns the health of the streams that lack a usable copy, by their names.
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

// Warnings returns a sentence for each server that is down or behind, and one for the queues that a cluster does not replicate.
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

// unreplicatedQueues leaves out the queues that ask for more replicas than they have, because the audit reports those.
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

func abbreviateNames(names []string) string {
	if len(names) <= maxListedNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListedNames], ", "), len(names)-maxListedNames)
}
