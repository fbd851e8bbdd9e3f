package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/testkit/bubble"
)

// withSources gives a queue sources.
func withSources(sources ...config.Source) func(*config.Queue) {
	return func(q *config.Queue) { q.Sources = sources }
}

// events makes a plain stream, as anybody's application would.
func (r *rig) events(name string, subjects ...string) {
	r.t.Helper()
	if _, err := r.wire.JS.CreateStream(testContext(r.t), jetstream.StreamConfig{Name: name, Subjects: subjects}); err != nil {
		r.t.Fatal(err)
	}
}

// emit publishes an event and returns its sequence.
func (r *rig) emit(subject, data string, headers ...string) uint64 {
	r.t.Helper()
	m := &nats.Msg{Subject: subject, Data: []byte(data), Header: nats.Header{}}
	for i := 0; i < len(headers); i += 2 {
		m.Header[headers[i]] = []string{headers[i+1]}
	}
	ack, err := r.wire.JS.PublishMsg(testContext(r.t), m)
	if err != nil {
		r.t.Fatal(err)
	}
	return ack.Sequence
}

// sourced waits until the queue holds n messages.
func (r *rig) sourced(n uint64) {
	r.t.Helper()
	until(r.t, fmt.Sprintf("the queue holds %d messages", n), func() bool { return r.stored() == n })
}

// subjectCounts is what the queue's stream holds, as subject:count.
func (r *rig) subjectCounts() string {
	r.t.Helper()
	info, err := r.wire.Subjects(testContext(r.t), r.names.Stream(r.q.Name), r.names.Subjects(r.q.Name))
	if err != nil {
		r.t.Fatal(err)
	}
	var s []string
	for subject, n := range info.State.Subjects {
		s = append(s, fmt.Sprintf("%s:%d", strings.TrimPrefix(subject, "fl.q.orders."), n))
	}
	slices.Sort(s)
	return strings.Join(s, " ")
}

// Events come as messages of their keys, old and new ones, with what they carry.
func TestSources(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.events("EVENTS", "events.>")
		r.events("PLAIN", "plain")
		r.emit("events.acme.created", "1", "X-A", "one", "Content-Type", "text/plain")
		r.emit("events.globex.a.b.c", "2")
		r.emit("events.short", "not matched by events.*.>")
		r.emit("plain", "3")
		r.publish(1, "x", "stored after the events, before the source")
		q := r.q
		withSources(config.Source{Stream: "EVENTS", Subject: "events.*.>", Key: "{{wildcard(1)}}", Priority: new(0)}, config.Source{Stream: "PLAIN", Subject: "plain", Key: "k.1"})(&q)
		r.define(q)
		r.sourced(4)
		if got := r.subjectCounts(); got != "d.k=2E1:1 p0.acme:1 p0.globex:1 p1.x:1" {
			t.Fatalf("the queue holds %s", got)
		}
		var m *Message
		for range 2 { // of two tenants
			if one := r.take(1)[0]; one.Key == "acme" {
				m = one
			}
		}
		want := map[string]string{"x-a": "one", "fairlead-source-stream": "EVENTS", "fairlead-source-subject": "events.acme.created", "fairlead-source-seq": "1"}
		if string(m.Data) != "1" || m.ContentType != "text/plain" || fmt.Sprint(m.Headers) != fmt.Sprint(want) || m.Key != "acme" || m.Level != 0 {
			t.Errorf("%q at level %d of %s with %v, %s", m.Data, m.Level, m.Key, m.Headers, m.ContentType)
		}
		for range 2 {
			if m := r.take(1)[0]; m.Level != 1 || (string(m.Data) == "3") != (m.Key == "k.1") {
				t.Errorf("without a priority: %q of %s at level %d", m.Data, m.Key, m.Level)
			}
		}
		r.emit("events.acme.deleted", "4")
		if m := r.take(1)[0]; string(m.Data) != "4" {
			t.Errorf("%q", m.Data)
		}
		if problems, err := r.Streams.SourceProblems(testContext(t), r.q); err != nil || problems != nil {
			t.Errorf("problems: %q, %v", problems, err)
		}

		// Without its source nothing comes any more, what came stays.
		withSources(config.Source{Stream: "PLAIN", Subject: "plain", Key: "k.1"})(&q)
		r.define(q)
		before := r.stored()
		r.emit("events.acme.late", "5")
		r.emit("plain", "6")
		r.sourced(before + 1)
		if got := r.subjectCounts(); !strings.HasPrefix(got, "d.k=2E1:2 ") {
			t.Errorf("the queue holds %s", got)
		}
	})
}

// Tokens that are no keys as they stand become keys, and each message comes once.
func TestSourcedMessagesOnOddSubjects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, withSources(config.Source{Stream: "EVENTS", Subject: "events.*.>", Key: "{{wildcard(1)}}", Priority: new(0)}))
		r.events("EVENTS", "events.>")
		for token, key := range map[string]string{
			"plain": "plain", "a=b": "a=b", "user@x": "user@x", "é": "é", "=ZZ": "=ZZ", "a=2Eb": "a.b", "_": "", "$1": "$1", strings.Repeat("k", 200): "",
		} {
			r.emit("events."+token+".created", key)
			r.emit("events."+token+strings.Repeat(".x", 8), key)
		}
		r.sourced(18)
		for range 18 {
			m := r.finish()
			if m.Key != string(m.Data) || m.Level != 0 {
				t.Errorf("%q came with the key %q, at level %d", m.Data, m.Key, m.Level)
			}
			if m.Headers["fairlead-source-stream"] != "EVENTS" || !strings.HasPrefix(m.Headers["fairlead-source-subject"], "events.") || m.Headers["fairlead-source-seq"] == "" {
				t.Errorf("%q came from %v", m.Data, m.Headers)
			}
		}
		r.awaitFinished()
	})
}

// A full queue holds its sources up; nothing is lost, and nothing comes twice.
func TestSourcesWaitForRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, func(q *config.Queue) {
			q.FairShare.Enabled = false
			q.Limits.MaxMessages = 10
			withSources(config.Source{Stream: "EVENTS", Subject: "events.*", Priority: new(0)})(q)
		})
		r.events("EVENTS", "events.*")
		const n = 25
		for i := range n {
			r.emit(fmt.Sprintf("events.%d", i), fmt.Sprint(i))
		}
		r.sourced(10)
		var got []string
		for len(got) < n {
			got = append(got, string(r.finish().Data))
		}
		for i, data := range got {
			if data != fmt.Sprint(i) {
				t.Fatalf("came as %v", got)
			}
		}
		r.awaitFinished()
	})
}

// Another level or key for the same events does not bring the old ones again, although they are finished and gone.
func TestASourceThatLeadsElsewhereGoesOn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := config.Source{Stream: "EVENTS", Subject: "events.*.>", Priority: new(2)}
		r := newRig(t, withSources(source))
		r.events("EVENTS", "events.>")
		for i := range 20 {
			r.emit("events.a.x", fmt.Sprint(i))
		}
		r.sourced(20)
		for range 20 {
			r.finish()
		}
		r.sourced(0)
		for i, change := range []func(){func() { source.Priority = new(0) }, func() { source.Key = "{{wildcard(1)}}" }, func() { source.Priority = nil }} {
			change()
			q := r.q
			withSources(source)(&q)
			r.define(q)
			r.define(q) // a second agent says the same
			r.emit("events.a.x", fmt.Sprint("after change ", i))
			want := []string{"p0._:1", "p0.a:1", "d.a:1"}[i]
			until(t, "the new event is there", func() bool { return strings.Contains(r.subjectCounts(), want) })
			if got := r.stored(); got != uint64(i)+1 {
				t.Fatalf("after change %d: the queue holds %s", i, r.subjectCounts())
			}
		}
		// Where it goes on from is kept when something else of the stream changes.
		q := r.q
		q.Limits.MaxMessages = 1000
		r.define(q)
		if sources := r.info("FL_Q_orders").Config.Sources; len(sources) != 1 || sources[0].OptStartSeq != 23 {
			t.Errorf("sources %+v", sources)
		}
	})
}

// A stream that does not exist is told, and so is one that has nothing that a source could take.
func TestAMissingSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, withSources(config.Source{Stream: "EVENTS", Subject: "events.>"}, config.Source{Stream: "EVENTS", Subject: "other.>"}))
		var problems []string
		until(t, "the problem is told", func() bool {
			var err error
			problems, err = r.Streams.SourceProblems(testContext(t), r.q)
			return err == nil && problems != nil
		})
		if len(problems) != 1 || problems[0] != "queue orders: source stream EVENTS does not exist; JetStream keeps trying" {
			t.Errorf("told %q", problems)
		}
		if found := r.CheckAccess(testContext(t), []config.Queue{r.q}); len(found) != 1 || !strings.Contains(found[0], "source stream EVENTS does not exist") {
			t.Errorf("found %q", found)
		}
		r.events("EVENTS", "events.>") // the server looks for it again after a while: see the integration tests
		if found := r.CheckAccess(testContext(t), []config.Queue{r.q}); len(found) != 1 || !strings.Contains(found[0], `no subject of stream EVENTS (events.>) matches "other.>"`) {
			t.Errorf("found %q", found)
		}
		q := r.q
		withSources(config.Source{Stream: "NEW", Subject: "new"})(&q)
		if problems, err := r.Streams.SourceProblems(testContext(t), q); err != nil || len(problems) != 1 || !strings.Contains(problems[0], "NEW is not set up") {
			t.Errorf("told %q, %v", problems, err)
		}
	})
}

// What a server knows of its sources survives a clean restart, although all messages are finished and gone.
func TestSourcesGoOnAfterARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		connect := func() *rig {
			c, err := Connect(testContext(t), Options{NATS: config.NATS{Embedded: &config.Embedded{SyncInterval: time.Minute, StoreDir: dir}, Prefix: "fl"}, Bucket: "fairlead", Agent: "test", Logger: hclog.NewNullLogger()})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(c.Close)
			return rigOf(t, c, definition(withSources(config.Source{Stream: "EVENTS", Subject: "events.>", Priority: new(0)})))
		}
		r := connect()
		r.events("EVENTS", "events.>")
		for i := range 10 {
			r.emit("events.a", fmt.Sprint(i))
		}
		r.sourced(10)
		for range 10 {
			r.finish()
		}
		r.sourced(0)
		r.seat().Close()
		r.Close()
		r = connect()
		r.emit("events.a", "after the restart")
		r.sourced(1)
		if m := r.take(1)[0]; string(m.Data) != "after the restart" {
			t.Errorf("%q came again", m.Data)
		}
	})
}
