//go:build long

package recovery

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// replicasOfStreams returns the different numbers of replicas among the streams whose names end with suffix.
func replicasOfStreams(s *harness.NATSServer, suffix string) string {
	var counts []int
	for info := range s.JetStream().ListStreams(s.T.Context()).Info() {
		if strings.HasSuffix(info.Config.Name, suffix) {
			counts = append(counts, info.Config.Replicas)
		}
	}
	slices.Sort(counts)
	return fmt.Sprint(slices.Compact(counts))
}

func setUpOn(t *testing.T, url, yaml string) harness.Identity {
	t.Helper()
	i := harness.NewIdentity(t, "url: ["+url+"]", yaml)
	i.MustSetUp(t)
	return i
}

func TestANewQueueOfAClusterSurvivesALostDisk(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t)
	a := harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: `events: {}
queues: [{name: q, history: 1h, steps: true, limits: {max_schedules_per_key: 5}}, {name: solo, single_active_consumer: true}]`})
	harness.Eventually(t, "the last stream exists", harness.Timeout, func() bool { return replicasOfStreams(c.NATSServer, "SCHEDULES_q") != "[]" })
	harness.Equal(t, "the replicas of all streams", replicasOfStreams(c.NATSServer, ""), "[3]")
	for _, payload := range harness.Numbered(100, "job") {
		a.Publish("q", payload)
	}
	harness.Equal(t, "the warnings", fmt.Sprint(a.Warnings()), "[]")
	for line := range strings.Lines(a.Stderr.String()) {
		if strings.Contains(line, "[WARN]") {
			t.Errorf("a healthy first start logs %s", line)
		}
	}
	bucket, err := c.JetStream().KeyValue(t.Context(), "fairlead")
	harness.Equal(t, "the error", err, nil)
	a.Publish("solo", "x")
	a.App("solo").Take(1, 1)
	harness.Eventually(t, "the lease lasts as long as a cluster needs", harness.Timeout, func() bool {
		lease, err := bucket.Get(t.Context(), "lease.solo")
		return err == nil && strings.Contains(string(lease.Value()), `"ttl":15000000000`)
	})

	lost := c.Leader("FL_Q_q")
	lost.Kill()
	lost.Dir = harness.TempDir(t)
	lost.Relaunch()
	c.AwaitHealthy()
	c.AwaitStored("FL_Q_q", 100)
}

func TestAnUnsetNumberOfReplicasChangesNoQueue(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t)
	want := func(when, suffix, counts string) {
		t.Helper()
		harness.Equal(t, when+", the replicas of *"+suffix, replicasOfStreams(c.NATSServer, suffix), counts)
	}
	setUpOn(t, c.URL, "queues: [{name: one, storage: {replicas: 1}}]")
	want("with a written number", "", "[1]")
	setUpOn(t, c.URL, "queues: [{name: one, history: 1h}]")
	want("with an added stream", "", "[1]")
	for _, name := range []string{"FL_Q_one", "FL_J_one", "FL_DELAY_one", "FL_DEAD_one", "KV_fairlead"} {
		harness.Equal(t, "the error of a deletion", c.JetStream().DeleteStream(t.Context(), name), nil)
	}
	setUpOn(t, c.URL, "queues: [{name: one}]")
	want("beside streams that are no longer needed", "", "[1]")

	both := setUpOn(t, c.URL, "queues: [{name: one}, {name: three}]")
	want("beside a new queue", "_one", "[1]")
	want("beside an old queue", "_three", "[3]")
	want("with a new queue", "KV_fairlead", "[3]")

	backup := filepath.Join(both.Dir, "backup")
	for _, args := range [][]string{{"create", backup}, {"restore", backup, "--replace"}} {
		if _, stderr, code := harness.Command(t, nil, slices.Concat([]string{"backup"}, args, []string{"--config", both.File})...); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", args[0], code, stderr)
		}
	}
	want("after a restore", "_one", "[1]")
	want("after a restore", "_three", "[3]")

	a := harness.StartAgent(t, harness.Settings{NATS: c.URL, YAML: "queues: [{name: one}, {name: three, storage: {replicas: 1}}]"})
	harness.Eventually(t, "both queues have one replica", harness.Timeout, func() bool { return a.HasWarning("only one server stores the jobs of queue one, three") })
}

func TestThreeReplicasThatDoNotFitNameTheWayOut(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartClusterWith(t, "accounts: {A: {jetstream: {max_file: 200MB}, users: [{user: a, password: a}]}}\nno_auth_user: a")
	i := harness.NewIdentity(t, "url: ["+c.URL+"]", "queues: [{name: q, limits: {max_bytes: 100MiB}}]")
	for _, args := range [][]string{{"validate", "--connect"}, {"setup"}} {
		_, stderr, code := harness.Command(t, nil, append(args, "--config", i.File)...)
		harness.Equal(t, args[0]+" fails", code != 0, true)
		harness.WantMentions(t, args[0], stderr, "replicas: 1")
	}
	setUpOn(t, c.URL, "queues: [{name: q, limits: {max_bytes: 100MiB}, storage: {replicas: 1}}]")
	harness.Equal(t, "the replicas", replicasOfStreams(c.NATSServer, "Q_q"), "[1]")
}

// A single server checks the account's limits before it says that it is no cluster.
func TestASingleServerAtItsLimitIsNotTakenForACluster(t *testing.T) {
	harness.Parallel(t)
	server := harness.StartNATSWith(t, "accounts: {A: {jetstream: {max_streams: 1}, users: [{user: a, password: a}]}}\nno_auth_user: a")
	_, err := server.JetStream().CreateStream(t.Context(), jetstream.StreamConfig{Name: "OTHER"})
	harness.Equal(t, "the error", err, nil)
	_, stderr, _ := harness.Command(t, nil, "setup", "--config", harness.NewIdentity(t, "url: "+server.URL, "queues: [{name: q}]").File)
	harness.WantMentions(t, "setup", stderr, "maximum number of streams")
	harness.Equal(t, "the error names replicas", strings.Contains(stderr, "replicas"), false)
}
