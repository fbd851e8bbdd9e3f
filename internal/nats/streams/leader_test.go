package streams

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

const mib = 1 << 20

// The cluster sections with which the servers of a stream answer. The leader is n1.
var (
	ofLeader = &jetstream.ClusterInfo{Name: "c", Leader: "n1", Replicas: []*jetstream.PeerInfo{{Name: "n2"}, {Name: "n3"}}}
	replicas = map[string]*jetstream.ClusterInfo{
		"without a leader": {Name: "c", Replicas: []*jetstream.PeerInfo{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}},
		"beside a leader":  {Name: "c", Leader: "n1", Replicas: []*jetstream.PeerInfo{{Name: "n1"}, {Name: "n2"}}},
	}
)

// scriptedCluster answers for one stream as the test says, and records the updates. All other streams are missing.
type scriptedCluster struct {
	*Streams
	mu      sync.Mutex
	answers []jetstream.StreamInfo // each request gets all of them, in this order
	sizes   []int64                // the max_bytes of each update
}

func startScriptedCluster(t *testing.T) *scriptedCluster {
	t.Helper()
	nc := natstest.StartCoreServer(t, 0)
	w, err := wire.New(nc, "", func(rights.Direction, string) rights.Permission { return rights.Permission{} })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	c := &scriptedCluster{Streams: New(w, names.New("fl", "fl"), hclog.NewNullLogger())}
	if _, err := nc.Subscribe("$JS.API.STREAM.>", c.answer); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *scriptedCluster) answer(m *nats.Msg) {
	c.mu.Lock()
	defer c.mu.Unlock()
	answers := c.answers
	switch {
	case !strings.HasSuffix(m.Subject, "."+answers[0].Config.Name):
		_ = m.Respond([]byte(`{"error":{"code":404,"err_code":10059}}`))
		return
	case strings.Contains(m.Subject, ".UPDATE."):
		answers = []jetstream.StreamInfo{{Cluster: ofLeader}}
		_ = json.Unmarshal(m.Data, &answers[0].Config)
		c.sizes = append(c.sizes, answers[0].Config.MaxBytes)
	}
	for _, info := range answers {
		data, _ := json.Marshal(info)
		_ = m.Respond(data)
	}
}

func (c *scriptedCluster) answerWith(answers ...jetstream.StreamInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answers = answers
}

func (c *scriptedCluster) wantUpdates(t *testing.T, sizes ...int64) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.sizes, sizes) {
		t.Errorf("the stream was updated with the sizes %v, want %v", c.sizes, sizes)
	}
}

func withDelayedBytes(size int64) config.Queue {
	q := config.Queue{Name: "q"}
	q.Storage.Replicas, q.Storage.DelayedBytes = 3, size
	return q
}

// delayedStream describes a stream of delayed jobs that was set up with a size, as one of its servers sees it.
func (c *scriptedCluster) delayedStream(size int64, holds uint64, from *jetstream.ClusterInfo) jetstream.StreamInfo {
	return jetstream.StreamInfo{Config: c.delayedPlan(withDelayedBytes(size)).newConfig(), State: jetstream.StreamState{Bytes: holds}, Cluster: from}
}

func forEachReplica(t *testing.T, test func(t *testing.T, c *scriptedCluster, replica *jetstream.ClusterInfo)) {
	t.Helper()
	t.Parallel()
	for name, replica := range replicas {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startScriptedCluster(t), replica)
		})
	}
}

func TestAnEmptyReplicaLowersNoSize(t *testing.T) {
	forEachReplica(t, func(t *testing.T, c *scriptedCluster, replica *jetstream.ClusterInfo) {
		q := withDelayedBytes(16 * mib)
		retry := func() error { return c.RetrySizes(t.Context(), []config.Queue{q}, config.Coordination{}, 10) }
		c.answerWith(c.delayedStream(256*mib, 0, replica))
		expect.Equal(t, "the error of setup", errors.Join(c.ensure(t.Context(), c.delayedPlan(q)), retry()), nil)
		c.wantUpdates(t)
		expect.Equal(t, "warnings", len(c.SizeWarnings("q")), 1)

		c.answerWith(c.delayedStream(256*mib, 57*mib, ofLeader))
		expect.Equal(t, "the error of a retry", retry(), nil)
		c.wantUpdates(t)

		c.answerWith(c.delayedStream(256*mib, 8*mib, ofLeader))
		expect.Equal(t, "the error of a retry", retry(), nil)
		c.wantUpdates(t, 16*mib)
		expect.Equal(t, "warnings", len(c.SizeWarnings("q")), 0)
	})
}

// A server that replays the cluster's log shows the size that the stream had first. Any update would set that size again.
func TestAReplicasOldConfigurationIsNotWrittenBack(t *testing.T) {
	forEachReplica(t, func(t *testing.T, c *scriptedCluster, replica *jetstream.ClusterInfo) {
		q, old := withDelayedBytes(16*mib), c.delayedStream(16*mib, 0, replica)
		old.Config.MaxAge = 1e9
		c.answerWith(old)
		c.audit(t.Context(), "q", []plan{c.delayedPlan(q)})
		expect.Equal(t, "the error of an agent's start", c.ensure(t.Context(), c.delayedPlan(q)), nil)
		err := c.RetrySizes(t.Context(), []config.Queue{q}, config.Coordination{}, 10)
		expect.Equal(t, "setup reports the missing update", errors.Is(err, ErrNotChanged), true)
		c.wantUpdates(t)

		old.Config.MaxBytes, old.State.Bytes, old.Cluster = 256*mib, 57*mib, ofLeader
		c.answerWith(old)
		expect.Equal(t, "the error of a retry", c.RetrySizes(t.Context(), []config.Queue{q}, config.Coordination{}, 10), nil)
		c.wantUpdates(t, 256*mib)
	})
}

func TestAnEmptyReplicaOfTheJournalAllowsNoNewJobStream(t *testing.T) {
	forEachReplica(t, func(t *testing.T, c *scriptedCluster, replica *jetstream.ClusterInfo) {
		q := withDelayedBytes(0)
		journal := jetstream.StreamInfo{Config: c.journalPlan(q).newConfig(), Cluster: replica}
		c.answerWith(journal)
		_, err := c.checkSafeToCreate(t.Context(), q)
		expect.Equal(t, "the creation is refused", errors.Is(err, wire.ErrLeaderless), true)

		journal.Cluster = ofLeader
		c.answerWith(journal)
		_, err = c.checkSafeToCreate(t.Context(), q)
		expect.Equal(t, "the error for a journal that is empty", err, nil)
	})
}

func TestTheLeadersAnswerCountsIfAFollowerIsFaster(t *testing.T) {
	c := startScriptedCluster(t)
	c.answerWith(c.delayedStream(256*mib, 0, replicas["beside a leader"]), c.delayedStream(256*mib, 57*mib, ofLeader))
	info, err := c.wire.Info(t.Context(), c.names.DelayStream("q"), "", 0)
	if err != nil || info.State.Bytes != 57*mib || info.Cluster.Leader != "n1" {
		t.Errorf("got %+v and %v, want the leader's info", info, err)
	}
	for _, size := range []int64{16 * mib, 128 * mib} {
		expect.Equal(t, "the error of setup", c.ensure(t.Context(), c.delayedPlan(withDelayedBytes(size))), nil)
	}
	c.wantUpdates(t, 128*mib)
}

func TestAStreamWithoutALeaderIsSetUpAndShown(t *testing.T) {
	forEachReplica(t, func(t *testing.T, c *scriptedCluster, replica *jetstream.ClusterInfo) {
		q := withDelayedBytes(256 * mib)
		c.answerWith(c.delayedStream(256*mib, mib, replica))
		expect.Equal(t, "the error of setup", c.ensure(t.Context(), c.delayedPlan(q)), nil)
		expect.Equal(t, "warnings", len(c.SizeWarnings("q")), 0)
		if usage := c.Usage(t.Context(), q); len(usage) != 1 || usage[0].Bytes != mib {
			t.Errorf("the status shows %+v, want the replica's figure", usage)
		}
		c.wantUpdates(t)
	})
}
