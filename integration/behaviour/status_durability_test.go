//go:build long

package behaviour

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// durabilityGroups returns the durability in an agent's status, without the sentences.
func durabilityGroups(a *harness.Agent) (groups []string) {
	a.MustRun("wait")
	var s api.AgentStatus
	a.Get("/v1/status", &s)
	for _, d := range s.Durability {
		groups = append(groups, fmt.Sprint(d.Queues, " ", d.Storage, " ", d.Replicas, " ", d.AtRisk, " ", d.SyncIntervalSeconds))
	}
	return groups
}

func TestStatusSaysWhatAnEmbeddedServerCanLose(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	a := harness.StartAgent(t, harness.Settings{YAML: "queues: [{name: orders}, {name: cache, storage: {type: memory}}, {name: mail}]\n"})
	harness.Equal(t, "the groups", fmt.Sprint(durabilityGroups(a)), "[[orders mail] file 1 recent_writes 120 [cache] memory 1 everything 0]")
	harness.WantMentions(t, "status", a.MustRun("status"), "2 queues (orders, mail): a power cut can lose the writes of the last 2m", "1 queue (cache): jobs are stored in memory")
	harness.Equal(t, "the warnings", fmt.Sprint(a.Warnings()), "[]")
}

func TestStatusSaysWhatAnOutsideServerShowsOfItsStreams(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	made := jetstream.StreamConfig{Name: "FL_Q_hasty", Subjects: []string{"fl.q.hasty.>"}, PersistMode: jetstream.AsyncPersistMode}
	if _, err := js.CreateStream(t.Context(), made); err != nil {
		t.Fatal(err)
	}
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: "queues: [{name: orders}, {name: hasty}]\n"})
	harness.Equal(t, "the groups", fmt.Sprint(durabilityGroups(a)), "[[orders] file 1 recent_writes 0 [hasty] file 1 recent_writes 0]")
	harness.WantMentions(t, "status", a.MustRun("status"), "confirms them before they are on disk", "persist_mode: async")
}

func TestStatusCountsTheReplicasThatAStreamHas(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	c := harness.StartCluster(t)
	a := harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: "queues: [{name: orders, storage: {replicas: 3}}]\n"})
	harness.Equal(t, "the groups", fmt.Sprint(durabilityGroups(a)), "[[orders] file 3 unknown 0]")
	js, err := jetstream.New(c.Connect())
	if err != nil {
		t.Fatal(err)
	}
	for _, replicas := range []int{1, 3} {
		harness.Eventually(t, "an operator changes the replicas", harness.Timeout, func() bool {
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
		harness.Eventually(t, "status says "+want, 2*harness.Timeout, func() bool { return fmt.Sprint(durabilityGroups(a)) == want })
	}
}
