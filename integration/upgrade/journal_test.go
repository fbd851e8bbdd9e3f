//go:build long

package upgrade

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const restoredFile = "queues: [{name: q}]\ncapsules: [{name: c, queues: [q], concurrency: 100}]\n"

// The journal of 0.2.0 does not name its stream. Here, that stream is replaced by a copy of an earlier one, whose jobs must all run.
var journalWithoutStreamName = storeCase{
	name: "restored", writers: []string{harness.JournalV1},
	leave: func(s *stage) {
		a, operator := s.start(restoredFile), s.server.Operator()
		a.Batch("q", harness.BatchJobs(harness.RestoredJobs, "old", harness.BatchJob{})...)
		earlier := operator.Backup("FL_Q_q")
		a.Stop()
		operator.Request("$JS.API.STREAM.DELETE.FL_Q_q", nil)
		operator.Request("$JS.API.STREAM.DELETE.FL_J_q", nil)
		a = s.start(restoredFile)
		a.Publish("q", "new")
		a.App("c").Take(1, 1)
		a.Stop()
		operator.Restore(earlier)
	},
	find: func(s *stage) {
		fixture := harness.RestoreFixture{StreamOperator: s.server.Operator(), Agent: s.start(restoredFile)}
		fixture.Work(harness.RestoredJobs)
	},
}

func TestRestoreUnderAnOlderAgentsJournal(t *testing.T) { journalWithoutStreamName.changeRelease(t) }

const sourcedFile = `
queues: [{name: newer}, {name: q, sources: [{stream: FL_Q_newer, subject: "fl.q.newer.*.*", key: "{{wildcard(2)}}"}]}]
capsules: [{name: q, queues: [q], concurrency: 100}]
`

// 0.3.0 believed any stored Fairlead-Replace header. A source copies headers, so the journal of the older queue names a sequence far
// beyond that queue's end.
var journalWithForeignSequence = storeCase{
	name: "foreign-sequence", writers: []string{harness.WithJobTable},
	leave: func(s *stage) {
		t, js := s.t, s.server.JetStream()
		lastMonth := uint64(time.Now().AddDate(0, -1, 0).UnixMicro()) // sequences begin at the time of creation
		if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "FL_Q_q", Subjects: []string{"fl.q.q.>"}, FirstSeq: lastMonth}); err != nil {
			t.Fatal(err)
		}
		a := s.start(sourcedFile)
		a.Submit("finished")
		a.Submit("waiting")
		harness.Equal(t, "what runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, "finished")
		a.Publish("newer", "v1", api.HeaderKey, "acme", api.HeaderID, "doc")
		a.Publish("newer", "v2", api.HeaderKey, "acme", api.HeaderID, "doc", api.HeaderReplace, "true")
		harness.Eventually(t, "the newer version is copied", harness.Timeout, func() bool {
			stream, err := js.Stream(t.Context(), "FL_Q_q")
			if err != nil {
				return false
			}
			last, err := stream.GetMsg(t.Context(), stream.CachedInfo().State.LastSeq)
			return err == nil && string(last.Data) == "v2" && a.States("id=doc") != ""
		})
		a.Stop() // it writes a snapshot
	},
	find: func(s *stage) {
		for _, wanted := range [][]harness.BatchJob{{{Data: "waiting"}, {Data: "v2"}}, nil} {
			a := s.start(sourcedFile)
			awaitLeader(a, "q", s.id)
			a.Publish("q", "new")
			others := a.WantRun(append(wanted, harness.BatchJob{Data: "new"}))
			harness.Equal(s.t, "repeats of the finished job", others["finished"], 0)
			a.Stop()
		}
	},
}

func TestAJournalThatAReleaseHasDamagedIsReadable(t *testing.T) {
	journalWithForeignSequence.changeRelease(t)
}
