package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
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
	slow(t)
	t.Parallel()
	t.Run("plain", func(t *testing.T) { runBesideMirrors(t, startNATS(t), "", mirrorKinds()[:1]) })
	t.Run("all kinds", func(t *testing.T) { runBesideMirrors(t, startNATS(t), ", fair_share: true", mirrorKinds()) })
	t.Run("three replicas", func(t *testing.T) {
		slow(t)
		runBesideMirrors(t, startCluster(t).natsServer, ", storage: {replicas: 3}", mirrorKinds())
	})
}

// runBesideMirrors publishes and works at once. Some jobs fail once, so that they are read again by sequence.
func runBesideMirrors(t *testing.T, server *natsServer, options string, mirrors []jetstream.StreamConfig) {
	const tenants, failEvery = 7, 100
	a := startAgent(t, settings{nats: server.url, yaml: fmt.Sprintf(`
queues: [{name: q, retry: {backoff: [10ms]}%s}]
capsules: [{name: main, queues: [q], concurrency: 256}]
`, options)})
	js, err := jetstream.New(server.connect())
	if err != nil {
		t.Fatal(err)
	}
	for _, mirror := range mirrors {
		if _, err := js.CreateStream(t.Context(), mirror); err != nil {
			t.Fatal(err)
		}
	}
	n := often(40_000, 3000)
	published := make(chan struct{})
	defer func() { <-published }()
	go func() {
		defer close(published)
		server.flood(n, func(i int) string { return fmt.Sprint("fl.q.q.d.t", i%tenants) }, func(i int) string { return fmt.Sprint(i) })
	}()
	app, done, newest := a.app("main"), map[uint64]bool{}, map[string]uint64{}
	for len(done) < n {
		got := app.pull(64, patience)
		if len(got) == 0 {
			t.Fatalf("%d of %d jobs arrived", len(done), n)
		}
		for _, d := range got {
			if done[d.Seq] {
				t.Fatalf("job %d came twice", d.Seq)
			}
			if d.Attempt == 1 && d.Seq < newest[d.Key] && !server.tookBack(d.Seq) {
				t.Fatalf("job %d of %q was overtaken by %d", d.Seq, d.Key, newest[d.Key])
			}
			newest[d.Key] = max(newest[d.Key], d.Seq)
			if d.Attempt == 1 && d.Seq%failEvery == 0 {
				equal(t, "nack", a.say(d, api.Settlement{Result: api.Nack}), api.StatusOK)
				continue
			}
			done[d.Seq] = true
			app.ack(d)
		}
	}
	app.flush()
	equal(t, "tenants", len(newest), tenants)
	if strings.Contains(a.errs.String(), "a read has skipped") {
		t.Error("only the search at the stream's leader has saved a job")
	}
}

// tookBack reports whether the journal of queue q has taken a job back. A hand-out that does not reach the app in time is no
// attempt, and is the only legitimate reason for a first attempt to come late.
func (s *natsServer) tookBack(seq uint64) bool {
	s.t.Helper()
	js, err := jetstream.New(s.connect())
	if err != nil {
		s.t.Fatal(err)
	}
	stream, err := js.Stream(s.t.Context(), "FL_J_q")
	if err != nil {
		s.t.Fatal(err)
	}
	state := stream.CachedInfo().State
	for at := state.LastSeq; at >= state.FirstSeq; at-- {
		record, err := stream.GetMsg(s.t.Context(), at)
		if err == nil && strings.Contains(string(record.Data), fmt.Sprintf(`"back":%d`, seq)) {
			s.t.Logf("job %d was taken back unused", seq)
			return true
		}
	}
	return false
}

func TestARingEvictsReturnedJobsFirst(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a := startAgent(t, settings{nats: startNATS(t).url, yaml: `
queues: [{name: jobs, priority_levels: 2, retry: {backoff: [1h]}, limits: {max_messages: 3, overflow: ring}}]
capsules: [{name: main, queues: [jobs]}]
`})
		for range 2 {
			equal(t, "a low job", a.offer(1, "t", "low"), "")
		}
		for _, d := range a.app("main").hold(2) {
			equal(t, "nack", a.say(d, api.Settlement{Result: api.Nack}), api.StatusOK)
		}
		for _, name := range []string{"x", "y", "z"} {
			equal(t, "a high job", a.offer(0, "t", name), "")
		}
		equal(t, "waiting", a.waiting(), "x y z")
	})
}
