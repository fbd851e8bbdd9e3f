package integration

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// atRisk returns the durability in an agent's status, without the sentences.
func atRisk(a *agent) (groups []string) {
	a.must("wait")
	var s api.AgentStatus
	a.get("/v1/status", &s)
	for _, d := range s.Durability {
		groups = append(groups, fmt.Sprint(d.Queues, " ", d.Storage, " ", d.Replicas, " ", d.AtRisk, " ", d.SyncIntervalSeconds))
	}
	return groups
}

func TestStatusSaysWhatAnEmbeddedServerCanLose(t *testing.T) {
	slow(t)
	t.Parallel()
	a := startAgent(t, settings{yaml: "queues: [{name: orders}, {name: cache, storage: {type: memory}}, {name: mail}]\n"})
	equal(t, "the groups", fmt.Sprint(atRisk(a)), "[[orders mail] file 1 recent_writes 120 [cache] memory 1 everything 0]")
	mentions(t, "status", a.must("status"), "2 queues (orders, mail): a power cut can lose the writes of the last 2m", "1 queue (cache): jobs are stored in memory")
	var s api.AgentStatus
	a.get("/v1/status", &s)
	equal(t, "the warnings", fmt.Sprint(s.Warnings), "[]")
}

func TestStatusSaysWhatAnOutsideServerShowsOfItsStreams(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startNATS(t)
	js, err := jetstream.New(server.connect())
	if err != nil {
		t.Fatal(err)
	}
	made := jetstream.StreamConfig{Name: "FL_Q_hasty", Subjects: []string{"fl.q.hasty.>"}, PersistMode: jetstream.AsyncPersistMode}
	if _, err := js.CreateStream(t.Context(), made); err != nil {
		t.Fatal(err)
	}
	a := startAgent(t, settings{nats: server.url, yaml: "queues: [{name: orders}, {name: hasty}]\n"})
	equal(t, "the groups", fmt.Sprint(atRisk(a)), "[[orders] file 1 unknown 0 [hasty] file 1 recent_writes 0]")
	mentions(t, "status", a.must("status"), "with the server's default sync_interval", "persist_mode: async")
}

func TestStatusCountsTheReplicasThatAStreamHas(t *testing.T) {
	slow(t)
	t.Parallel()
	c := startCluster(t)
	a := startAgent(t, settings{nats: c.url, yaml: "queues: [{name: orders, storage: {replicas: 3}}]\n"})
	equal(t, "the groups", fmt.Sprint(atRisk(a)), "[[orders] file 3 unknown 0]")
	js, err := jetstream.New(c.connect())
	if err != nil {
		t.Fatal(err)
	}
	for _, replicas := range []int{1, 3} {
		eventually(t, "an operator changes the replicas", patience, func() bool {
			stream, err := js.Stream(t.Context(), "FL_Q_orders")
			if err != nil {
				return false
			}
			changed := stream.CachedInfo().Config
			changed.Replicas = replicas
			_, err = js.UpdateStream(t.Context(), changed)
			return err == nil
		})
		want := fmt.Sprintf("[[orders] file %d unknown 0]", replicas)
		eventually(t, "status says "+want, 2*patience, func() bool { return fmt.Sprint(atRisk(a)) == want })
	}
}
