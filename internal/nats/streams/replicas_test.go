package streams

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
)

// streamInfoWithPeers returns a stream with three replicas, whose leader n1 was elected a minute ago.
func streamInfoWithPeers(name string, peers ...jetstream.PeerInfo) *jetstream.StreamInfo {
	now := time.Now()
	info := &jetstream.StreamInfo{
		Config: jetstream.StreamConfig{Name: name, Replicas: 3}, TimeStamp: now,
		Cluster: &jetstream.ClusterInfo{Name: "east", Leader: "n1", LeaderSince: new(now.Add(-time.Minute))},
	}
	for i, peer := range peers {
		peer.Name = fmt.Sprint("n", i+2)
		info.Cluster.Replicas = append(info.Cluster.Replicas, &peer)
	}
	return info
}

var (
	currentPeer = jetstream.PeerInfo{Current: true, Active: time.Second}
	offlinePeer = jetstream.PeerInfo{Offline: true}
	laggingPeer = jetstream.PeerInfo{Active: time.Second, Lag: maxReplicaLag + 1}
)

func TestJudgingReplicas(t *testing.T) {
	justElected := streamInfoWithPeers("S", currentPeer, jetstream.PeerInfo{Lag: 1 << 20})
	justElected.Cluster.LeaderSince = &justElected.TimeStamp
	leaderless := streamInfoWithPeers("S", jetstream.PeerInfo{Active: time.Hour}, offlinePeer, offlinePeer)
	leaderless.Cluster.Leader = ""
	n3Down := ReplicaHealth{Down: []string{"n3"}, Lacking: 1}
	for name, c := range map[string]struct {
		info *jetstream.StreamInfo
		want ReplicaHealth
	}{
		"healthy":                      {streamInfoWithPeers("S", currentPeer, currentPeer), ReplicaHealth{}},
		"the slowest under load":       {streamInfoWithPeers("S", currentPeer, jetstream.PeerInfo{Active: replicaTimeout, Lag: maxReplicaLag}), ReplicaHealth{}},
		"offline":                      {streamInfoWithPeers("S", currentPeer, offlinePeer), n3Down},
		"frozen":                       {streamInfoWithPeers("S", currentPeer, jetstream.PeerInfo{Active: replicaTimeout + 1}), n3Down},
		"frozen before the election":   {streamInfoWithPeers("S", currentPeer, jetstream.PeerInfo{}), n3Down},
		"not heard since the election": {justElected, ReplicaHealth{}},
		"behind":                       {streamInfoWithPeers("S", laggingPeer, currentPeer), ReplicaHealth{Behind: []string{"n2"}, Lacking: 1}},
		"removed from the cluster":     {streamInfoWithPeers("S", currentPeer), ReplicaHealth{Unassigned: 1, Lacking: 1}},
		"moving to a fourth server":    {streamInfoWithPeers("S", currentPeer, currentPeer, laggingPeer), ReplicaHealth{}},
		"without a quorum":             {leaderless, ReplicaHealth{Down: []string{"n3", "n4"}, Lacking: 2}},
		"a single server":              {&jetstream.StreamInfo{Config: jetstream.StreamConfig{Replicas: 1}}, ReplicaHealth{}},
	} {
		if got := JudgeReplicas(c.info); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAServerGetsOneWarningUntilItRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Replicas
		want := func(queue, unhealthy string, texts ...string) {
			t.Helper()
			if got := fmt.Sprint(r.Unhealthy(queue)); got != unhealthy {
				t.Errorf("queue %s: %s, want %s", queue, got, unhealthy)
			}
			warnings := r.Warnings(nil)
			if len(warnings) != len(texts) {
				t.Fatalf("warnings %q, want %q", warnings, texts)
			}
			for i, text := range texts {
				if !strings.Contains(warnings[i], text) {
					t.Errorf("%q lacks %q", warnings[i], text)
				}
			}
		}
		streams := []string{"A", "B", "C", "D"}
		for _, stream := range streams {
			r.Observe("q", streamInfoWithPeers(stream, currentPeer, offlinePeer))
		}
		r.Observe(allQueues, streamInfoWithPeers("KV", laggingPeer, currentPeer))
		want("q", "1 1 true", "n3 is down or unreachable, so a replica of A, B, C and 1 more", "n2 is behind")
		for _, stream := range streams {
			r.Observe("q", streamInfoWithPeers(stream, currentPeer, currentPeer))
		}
		want("other", "0 0 false", "n2 is behind")
		r.Observe(allQueues, streamInfoWithPeers("KV", currentPeer))
		want("q", "1 0 true", "no server for a replica of KV")
		time.Sleep(observationTTL + 1)
		want("q", "0 0 false")
	})
}

func TestOneReplicaIsAWarningOnlyOnACluster(t *testing.T) {
	for name, c := range map[string]struct {
		cluster  *jetstream.ClusterInfo
		replicas int // in the definition
		warnings int
	}{
		"a cluster":                  {&jetstream.ClusterInfo{Name: "east", Leader: "n1"}, 1, 1},
		"a stream that lost copies":  {&jetstream.ClusterInfo{Name: "east", Leader: "n1"}, 3, 0},
		"a single server":            {&jetstream.ClusterInfo{Leader: "n1"}, 1, 0},
		"a single leaf node":         {&jetstream.ClusterInfo{Name: "n1", Leader: "n1"}, 1, 0},
		"no word about the topology": {nil, 1, 0},
	} {
		var r Replicas
		r.Observe("q", &jetstream.StreamInfo{Config: jetstream.StreamConfig{Name: "S", Replicas: 1}, Cluster: c.cluster})
		if got := r.Warnings([]config.Queue{{Name: "q", Storage: config.Storage{Replicas: c.replicas}}}); len(got) != c.warnings {
			t.Errorf("%s: %q", name, got)
		}
	}
}
