package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// streamCopy is a backup of a stream, as `nats stream backup` makes it.
type streamCopy struct {
	name   string
	header []byte
	chunks [][]byte
}

// streamOperator does to streams what the nats command does.
type streamOperator struct {
	t  *testing.T
	nc *nats.Conn
}

// request repeats a request that nobody received. In a cluster, a server can name a subject, such as the one for the chunks
// of a restore, before its subscription to that subject has reached the connected server.
func (o streamOperator) request(subject string, body []byte) map[string]json.RawMessage {
	o.t.Helper()
	var m *nats.Msg
	var err error
	eventually(o.t, "a server receives "+subject, patience, func() bool {
		m, err = o.nc.Request(subject, body, patience)
		return !errors.Is(err, nats.ErrNoResponders)
	})
	if err != nil {
		o.t.Fatalf("%s: %v", subject, err)
	}
	var answer map[string]json.RawMessage
	if len(m.Data) > 0 && (json.Unmarshal(m.Data, &answer) != nil || answer["error"] != nil) {
		o.t.Fatalf("%s: %s", subject, m.Data)
	}
	return answer
}

func (o streamOperator) backup(name string) streamCopy {
	o.t.Helper()
	sub, err := o.nc.SubscribeSync(o.nc.NewInbox())
	if err != nil {
		o.t.Fatal(err)
	}
	answer := o.request("$JS.API.STREAM.SNAPSHOT."+name, fmt.Appendf(nil, `{"deliver_subject":%q,"no_consumers":true}`, sub.Subject))
	c := streamCopy{name: name, header: fmt.Appendf(nil, `{"config":%s,"state":%s}`, answer["config"], answer["state"])}
	for {
		m, err := sub.NextMsg(patience)
		if err != nil {
			o.t.Fatal(err)
		}
		c.chunks = append(c.chunks, m.Data) // an empty one ends a backup, and a restore
		if len(m.Data) == 0 {
			return c
		}
		_ = m.Respond(nil) // not every chunk asks for an answer
	}
}

func (o streamOperator) restore(c streamCopy) {
	o.t.Helper()
	o.request("$JS.API.STREAM.DELETE."+c.name, nil)
	var subject string
	if err := json.Unmarshal(o.request("$JS.API.STREAM.RESTORE."+c.name, c.header)["deliver_subject"], &subject); err != nil {
		o.t.Fatal(err)
	}
	for _, chunk := range c.chunks {
		o.request(subject, chunk)
	}
}

// restoreScene is a queue with waiting jobs, and backups of its two streams.
type restoreScene struct {
	streamOperator
	settings       settings
	agent          *agent
	queue, journal streamCopy
}

const restoredJobs = 500

func newRestoreScene(t *testing.T) *restoreScene {
	t.Helper()
	server := startNATS(t)
	s := &restoreScene{streamOperator: streamOperator{t, server.connect()}}
	s.settings = settings{id: "a", nats: server.url, yaml: "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 100}]\n"}
	s.start()
	s.agent.batch("q", notes(restoredJobs, "old", note{})...)
	s.queue, s.journal = s.backup("FL_Q_q"), s.backup("FL_J_q")
	return s
}

func (s *restoreScene) start() { s.agent = startAgent(s.t, s.settings) }

// work finishes exactly n different jobs.
func (s *restoreScene) work(n int) {
	s.t.Helper()
	app, seen := s.agent.app("c"), map[string]bool{}
	eventually(s.t, fmt.Sprint(n, " jobs arrive"), patience, func() bool {
		got, _ := app.tryPull(min(n-len(seen), 100), time.Second)
		for _, text := range data(got) {
			seen[text] = true
		}
		app.ack(got...)
		app.flush()
		return len(seen) == n
	})
}

// after restarts the agent around an operator's requests, and has it finish one new job.
func (s *restoreScene) after(requests ...string) {
	s.agent.stop()
	for _, r := range requests {
		s.request("$JS.API.STREAM."+r, nil)
	}
	if slices.Equal(requests, []string{"DELETE.FL_Q_q"}) { // the journal knows of unfinished jobs, so no agent creates the stream
		s.agent.must("setup", "--config", s.agent.dir+"/fairlead.yaml", "--recreate", "q")
	}
	s.start()
	s.agent.publish("q", "new")
	s.work(1)
}

// awaitCleaned waits until the finished jobs are removed. A purge that is under way during a restore can meet the restored ones.
func (s *restoreScene) awaitCleaned() {
	s.t.Helper()
	eventually(s.t, "the finished jobs are removed", patience, func() bool {
		var state struct{ Messages uint64 }
		return json.Unmarshal(s.request("$JS.API.STREAM.INFO.FL_Q_q", nil)["state"], &state) == nil && state.Messages == 0
	})
}

// Every unfinished job of a backup runs, whatever the journal has seen since.
func TestRestoredJobsRun(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, x := range map[string]struct {
		damage        []string
		live, journal bool
	}{
		"disk lost":                {damage: []string{"DELETE.FL_Q_q", "DELETE.FL_J_q"}},
		"disk lost, agent running": {damage: []string{"DELETE.FL_Q_q", "DELETE.FL_J_q"}, live: true},
		"disk lost, both restored": {damage: []string{"DELETE.FL_Q_q", "DELETE.FL_J_q"}, journal: true},
		"stream deleted":           {damage: []string{"DELETE.FL_Q_q"}},
		"purged, agent running":    {damage: []string{"PURGE.FL_Q_q"}, live: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newRestoreScene(t)
			s.after(x.damage...)
			if x.live {
				s.awaitCleaned()
			} else {
				s.agent.stop()
			}
			s.restore(s.queue)
			if x.journal {
				s.restore(s.journal)
			}
			if !x.live {
				s.start()
			}
			s.work(restoredJobs)
		})
	}
}

// An older backup of the same stream does not repeat the jobs that the journal has finished.
func TestRestoreKeepsFinishedJobsFinished(t *testing.T) {
	slow(t)
	t.Parallel()
	s := newRestoreScene(t)
	s.agent.publish("q", "not in the backup")
	s.work(200)
	s.agent.stop()
	s.restore(s.queue)
	s.start()
	s.agent.publish("q", "reuses a sequence")
	s.work(restoredJobs - 200 + 1)
	s.agent.app("c").empty()
}
