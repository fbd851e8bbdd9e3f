//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// mirrorKinds are mirrors of FL_Q_q. Each answers direct reads in the queue's place, and each is wrong in its own way.
func mirrorKinds() []jetstream.StreamConfig {
	const origin = "FL_Q_q"
	renamed := []jetstream.SubjectTransformConfig{{Source: "fl.q.q.>", Destination: "copy.>"}}
	return []jetstream.StreamConfig{
		{Name: "COPY", Mirror: &jetstream.StreamSource{Name: origin}},
		{Name: "FILTERED", Mirror: &jetstream.StreamSource{Name: origin, FilterSubject: "fl.q.q.*.t1"}},
		{Name: "RENAMED", Mirror: &jetstream.StreamSource{Name: origin, SubjectTransforms: renamed}},
		{Name: "SHORT", Mirror: &jetstream.StreamSource{Name: origin}, MaxMsgs: 10},
	}
}

func TestEveryJobArrivesBesideAMirror(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	t.Run("plain", func(t *testing.T) { runBesideMirrors(t, harness.StartNATS(t), "", mirrorKinds()[:1]) })
	t.Run("all kinds", func(t *testing.T) { runBesideMirrors(t, harness.StartNATS(t), ", fair_share: true", mirrorKinds()) })
	t.Run("three replicas", func(t *testing.T) {
		harness.Slow(t)
		runBesideMirrors(t, harness.StartCluster(t).NATSServer, ", storage: {replicas: 3}", mirrorKinds())
	})
}

// runBesideMirrors publishes and works at once. Some jobs fail once, so that they are read again by sequence.
func runBesideMirrors(t *testing.T, server *harness.NATSServer, options string, mirrors []jetstream.StreamConfig) {
	const tenants, failEvery = 7, 100
	a := harness.StartAgent(t, harness.Settings{NATS: server.URL, YAML: fmt.Sprintf(`
queues: [{name: q, retry: {backoff: [10ms]}%s}]
capsules: [{name: main, queues: [q], concurrency: 256}]
`, options)})
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	for _, mirror := range mirrors {
		if _, err := js.CreateStream(t.Context(), mirror); err != nil {
			t.Fatal(err)
		}
	}
	n := harness.BySize(40_000, 3000)
	published := make(chan struct{})
	defer func() { <-published }()
	go func() {
		defer close(published)
		server.Flood(n, func(i int) string { return fmt.Sprint("fl.q.q.d.t", i%tenants) }, func(i int) string { return fmt.Sprint(i) })
	}()
	app, done, newest := a.App("main"), map[uint64]bool{}, map[string]uint64{}
	for len(done) < n {
		got := app.Pull(64, harness.Timeout)
		if len(got) == 0 {
			t.Fatalf("%d of %d jobs arrived", len(done), n)
		}
		for _, d := range got {
			if done[d.Seq] {
				t.Fatalf("job %d came twice", d.Seq)
			}
			if d.Attempt == 1 && d.Seq < newest[d.Key] && !wasTakenBack(server, d.Seq) {
				t.Fatalf("job %d of %q was overtaken by %d", d.Seq, d.Key, newest[d.Key])
			}
			newest[d.Key] = max(newest[d.Key], d.Seq)
			if d.Attempt == 1 && d.Seq%failEvery == 0 {
				harness.Equal(t, "nack", a.SettleOne(d, api.Settlement{Result: api.Nack}), api.StatusOK)
				continue
			}
			done[d.Seq] = true
			app.Ack(d)
		}
	}
	app.Flush()
	harness.Equal(t, "tenants", len(newest), tenants)
	if strings.Contains(a.Stderr.String(), "a read has skipped") {
		t.Error("only the search at the stream's leader has saved a job")
	}
}

// wasTakenBack reports whether the journal of queue q has taken a job back. A hand-out that does not reach the app in time is no
// attempt, and is the only legitimate reason for a first attempt to come late.
func wasTakenBack(s *harness.NATSServer, seq uint64) bool {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	stream, err := js.Stream(s.T.Context(), "FL_J_q")
	if err != nil {
		s.T.Fatal(err)
	}
	state := stream.CachedInfo().State
	for at := state.LastSeq; at >= state.FirstSeq; at-- {
		record, err := stream.GetMsg(s.T.Context(), at)
		if err == nil && strings.Contains(string(record.Data), fmt.Sprintf(`"back":%d`, seq)) {
			s.T.Logf("job %d was taken back unused", seq)
			return true
		}
	}
	return false
}

func TestARingEvictsReturnedJobsFirst(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		a := harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: `
queues: [{name: jobs, priority_levels: 2, retry: {backoff: [1h]}, limits: {max_messages: 3, overflow: ring}}]
capsules: [{name: main, queues: [jobs]}]
`})
		for range 2 {
			harness.Equal(t, "a low job", tryPublishAtLevel(a, 1, "t", "low"), "")
		}
		for _, d := range a.App("main").Hold(2) {
			harness.Equal(t, "nack", a.SettleOne(d, api.Settlement{Result: api.Nack}), api.StatusOK)
		}
		for _, name := range []string{"x", "y", "z"} {
			harness.Equal(t, "a high job", tryPublishAtLevel(a, 0, "t", name), "")
		}
		harness.Equal(t, "waiting", listWaiting(a), "x y z")
	})
}
