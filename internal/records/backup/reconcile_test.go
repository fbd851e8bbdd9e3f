package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/wal"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

var began = time.Unix(1e9, 0)

// A fixture has the copies of some streams, as rounds have left them.
type fixture struct {
	t      *testing.T
	in     *Installation
	folder folder
	all    copiers
}

func newFixture(t *testing.T) *fixture {
	cfg := &config.Config{NATS: config.NATS{Prefix: "fl"}, Coordination: config.Coordination{Bucket: "b"}}
	return &fixture{t: t, in: New(nil, nil, cfg, func(string) {}), folder: folder(t.TempDir())}
}

func (s *fixture) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// copied adds a stream whose messages up to settled were copied before the last round.
func (s *fixture) copied(name, settings string, settled, last uint64, messages ...wire.Stored) *copier {
	st := stream{name: name}
	st.role, st.queue = s.in.classify(name)
	st.Now = began
	s.check(json.Unmarshal([]byte(settings), &st.Config))
	c, err := s.in.newCopier(s.t.Context(), s.folder, st)
	s.check(err)
	for _, m := range messages {
		m.Time = cmp.Or(m.Time, began)
		s.check(c.add(&m, last))
	}
	c.firstEnd, c.passFrom, c.position = settled, settled, last
	s.check(c.out.Finish())
	s.check(c.file.Close())
	s.all = append(s.all, c)
	return c
}

func (s *fixture) reconcile() []savedStream {
	list, err := reconcile(s.t.Context(), s.folder, s.all)
	s.check(err)
	return list
}

func (s *fixture) wantSequences(name string, want ...uint64) {
	s.t.Helper()
	var got []uint64
	s.check(s.folder.entries(s.t.Context(), name+streamSuffix)(func(e streamfile.Entry) error {
		got = append(got, e.Sequence)
		return nil
	}))
	if !slices.Equal(got, want) {
		s.t.Errorf("%s has %v, want %v", name, got, want)
	}
}

func jobs(seqs ...uint64) (list []wire.Stored) {
	for _, seq := range seqs {
		list = append(list, wire.Stored{Subject: "fl.q.q.d._", Seq: seq})
	}
	return list
}

// finishing returns a journal in which job 2 is finished and removed, jobs 3 and 4 are finished, and job 6 is running.
func finishing(origin uint64) wire.Stored {
	record := journal.Record{Term: 1, Seen: journal.Mark{Seq: 7, At: began}, Stream: &journal.Stream{Origin: origin}, Ops: []journal.Op{
		{Kind: journal.Done, Seq: 2, Why: journal.Cancelled, Line: "d._"}, {Kind: journal.Clean, Seqs: []uint64{2}},
		{Kind: journal.Done, Seq: 3, Why: journal.Cancelled, Line: "d._"}, {Kind: journal.Done, Seq: 4, Why: journal.Cancelled, Line: "d._"},
		{Kind: journal.Out, Seq: 6, Line: "d._", Attempt: 1, Boot: "a", Take: 1},
	}}
	return wire.Stored{Subject: "fl.j.q", Seq: 1, Data: record.Encode(nil)}
}

func TestAJournalAndItsStreamAgree(t *testing.T) {
	s := newFixture(t)
	s.copied("FL_J_q", `{}`, 0, 1, finishing(1))
	s.copied("FL_Q_q", `{"first_seq":1}`, 5, 8, jobs(1, 2, 3, 5, 7)...) // the last round has missed 6 and 8
	s.reconcile()
	s.wantSequences("FL_Q_q", 1, 3, 5, 7)

	recovery := wal.Recover(0)
	s.check(s.folder.entries(t.Context(), "FL_J_q"+streamSuffix)(func(e streamfile.Entry) error { return recovery.Add(e.Sequence, e.Payload()) }))
	state := recovery.State()
	var unfinished, remains []uint64
	for seq := uint64(1); seq <= 8; seq++ {
		if !state.Finished.Has(seq) {
			unfinished = append(unfinished, seq)
		}
	}
	for seq := range state.Remains.All() {
		remains = append(remains, seq)
	}
	got := fmt.Sprint("unfinished ", unfinished, ", finished and stored ", remains, ", running ", len(state.Out), ", origin ", state.Stream.Origin)
	if want := "unfinished [1 5 7], finished and stored [3], running 0, origin 1"; got != want {
		t.Errorf("the journal says: %s\nwant: %s", got, want)
	}
}

// A server that has lost writes gives the sequence of a finished job to a new one.
func TestANewJobWithAFinishedJobsSequenceIsKept(t *testing.T) {
	s := newFixture(t)
	s.copied("FL_J_q", `{}`, 0, 1, finishing(1))
	stored := jobs(1, 2)
	stored[1].Time = began.Add(time.Nanosecond)
	s.copied("FL_Q_q", `{"first_seq":1}`, 2, 2, stored...)
	s.reconcile()
	s.wantSequences("FL_Q_q", 1, 2)
}

func TestAJournalThatMayDescribeOtherJobsDropsNone(t *testing.T) {
	for name, change := range map[string]func(records, queue *copier){
		"another stream": func(_, queue *copier) { queue.Config.FirstSeq = 99 },
		"no leader":      func(records, _ *copier) { records.State.LastSeq = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			change(s.copied("FL_J_q", `{}`, 0, 1, finishing(1)), s.copied("FL_Q_q", `{"first_seq":1}`, 3, 3, jobs(1, 2, 3)...))
			s.reconcile()
			s.wantSequences("FL_Q_q", 1, 2, 3)
		})
	}
}

func TestADelayedJobIsSavedOnce(t *testing.T) {
	s := newFixture(t)
	entered, due, later := names.NewHandle(began), names.NewHandle(began), names.NewHandle(began)
	s.copied("FL_DELAY_q", `{"max_msgs_per_subject":1}`, 3, 4,
		wire.Stored{Seq: 1, Subject: "fl.delay.q.at.d._." + entered}, wire.Stored{Seq: 2, Subject: "fl.delay.q.at.d._." + due},
		wire.Stored{Seq: 3, Subject: "fl.delay.q.at.d._." + later}, wire.Stored{Seq: 4, Subject: "fl.delay.q.due.d._." + due})
	s.copied("FL_Q_q", `{}`, 0, 2,
		wire.Stored{Seq: 1, Subject: "fl.q.q.d._", Header: nats.Header{headers.Delayed: {entered}}},
		wire.Stored{Seq: 2, Subject: "fl.q.q.d.stranger", Header: nats.Header{headers.Delayed: {later}}}) // it cannot speak for another tenant
	s.reconcile()
	s.wantSequences("FL_DELAY_q", 3, 4)
}

func TestTheBucketKeepsTheLatestRecordsAndNoHeartbeats(t *testing.T) {
	s := newFixture(t)
	s.copied("KV_b", `{"max_msgs_per_subject":1}`, 4, 5,
		wire.Stored{Seq: 1, Subject: "$KV.b.pause.q"}, wire.Stored{Seq: 2, Subject: "$KV.b.plan.q.acme"},
		wire.Stored{Seq: 3, Subject: "$KV.b.hb.a"}, wire.Stored{Seq: 4, Subject: "$KV.b.peers"}, wire.Stored{Seq: 5, Subject: "$KV.b.pause.q"})
	s.reconcile()
	s.wantSequences("KV_b", 2, 5)
}

func TestLimitsMakeRoomForTheCopy(t *testing.T) {
	s := newFixture(t)
	s.copied("FL_Q_q", `{"max_msgs":2,"max_bytes":100,"max_msgs_per_subject":2,"discard_new_per_subject":true,"future":true}`, 0, 3, jobs(1, 2, 3)...)
	got, _ := json.Marshal(s.reconcile()[0].Config)
	if want := `{"discard_new_per_subject":true,"future":true,"max_bytes":120,"max_msgs":3,"max_msgs_per_subject":3}`; string(got) != want {
		t.Errorf("the configuration is %s, want %s", got, want)
	}
}
