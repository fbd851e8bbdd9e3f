package integration

import (
	"bufio"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// A storedJob is a message of the queue q, whose payload is its name.
type storedJob struct {
	seq   uint64
	name  string
	group string // the id of its atomic batch; "" if it was stored by itself
}

// storedJobs reads the stream of the queue q from a sequence on.
func (s *natsServer) storedJobs(from uint64) (jobs []storedJob) {
	s.t.Helper()
	js, err := jetstream.New(s.connect())
	if err != nil {
		s.t.Fatal(err)
	}
	c, err := js.CreateConsumer(s.t.Context(), "FL_Q_q", jetstream.ConsumerConfig{
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: max(from, 1),
	})
	if err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, "the stream is read", patience, func() bool {
		batch, err := c.FetchNoWait(5000)
		if err != nil {
			s.t.Fatal(err)
		}
		for m := range batch.Messages() {
			meta, _ := m.Metadata()
			jobs = append(jobs, storedJob{meta.Sequence.Stream, strings.TrimRight(string(m.Data()), " "), m.Headers().Get("Nats-Batch-Id")})
		}
		return uint64(len(jobs)) >= c.CachedInfo().NumPending
	})
	return jobs
}

func groupedOf(jobs []storedJob) (n int) {
	for _, j := range jobs {
		if j.group != "" {
			n++
		}
	}
	return n
}

// sequencesOf returns the sequences of jobs by their names, and fails if one is stored twice.
func sequencesOf(t *testing.T, jobs []storedJob) map[string]uint64 {
	t.Helper()
	seqOf := map[string]uint64{}
	for _, j := range jobs {
		if seqOf[j.name] != 0 {
			t.Fatalf("%s is stored as %d and as %d", j.name, seqOf[j.name], j.seq)
		}
		seqOf[j.name] = j.seq
	}
	return seqOf
}

// namedLines returns a batch of jobs whose payloads and ids are their names.
func namedLines(names []string, key func(i int) string, size int) []byte {
	var body []byte
	for i, name := range names {
		body = fmt.Appendf(body, `{"data":"%-*s","id":%q,"key":%q}`+"\n", size, name, name, key(i))
	}
	return body
}

func oneKey(int) string { return "acme" }

// untilGrouping publishes until an agent has found out that the server syncs. It returns how many jobs that took, and the next sequence.
func (a *agent) untilGrouping(s *natsServer) (jobs int, next uint64) {
	a.t.Helper()
	eventually(a.t, "the agent groups its publishes", 2*patience, func() bool {
		results := a.batchText("q", []byte(strings.Repeat(`{"data":"first","key":"first"}`+"\n", 40)))
		jobs, next = jobs+len(results), results[len(results)-1].Seq+1
		return groupedOf(s.storedJobs(results[0].Seq)) > 0
	})
	return jobs, next
}

// matches checks that exactly the confirmed lines are stored, once each, under their sequences and in their order.
func matches(t *testing.T, names []string, results []api.BatchResult, stored []storedJob) {
	t.Helper()
	equal(t, "the answers", len(results), len(names))
	seqOf, next := map[string]uint64{}, 0
	for i, r := range results {
		if r.Error != nil {
			continue
		}
		if first, seen := seqOf[names[i]]; seen {
			equal(t, "the answer to the duplicate "+names[i], fmt.Sprint(r.Seq, r.Duplicate), fmt.Sprint(first, true))
			continue
		}
		if r.Duplicate || next == len(stored) || stored[next].name != names[i] || stored[next].seq != r.Seq {
			t.Fatalf("%s was answered with %+v, and the stream goes on with %+v", names[i], r, stored[next:min(next+1, len(stored))])
		}
		seqOf[names[i]] = r.Seq
		next++
	}
	equal(t, "the stored jobs", len(stored), next)
}

func codesOf(results []api.BatchResult) map[api.Code]int {
	codes := map[api.Code]int{}
	for _, r := range results {
		if r.Error != nil {
			codes[r.Error.Code]++
		}
	}
	return codes
}

func TestEachJobOfAGroupHasItsOwnAnswer(t *testing.T) {
	slow(t)
	t.Parallel()
	t.Run("duplicates, at an agent that never leads", func(t *testing.T) {
		t.Parallel()
		q := startTrackedOn(t, startSlowDisk(t), "fair_share: true")
		_, from := q.member.untilGrouping(q.server)
		names := numbered(3000, "job")
		names[700], names[701], names[2500] = names[3], names[699], names[2499]
		results := q.member.batchText("q", namedLines(names, oneKey, 0))
		stored := q.server.storedJobs(from)
		matches(t, names, results, stored)
		equal(t, "the errors", fmt.Sprint(codesOf(results)), "map[]")
		if n := groupedOf(stored); n < len(stored)/2 {
			t.Errorf("%d of %d jobs were in groups", n, len(stored))
		}
	})
	t.Run("a full queue", func(t *testing.T) {
		t.Parallel()
		q := startTrackedOn(t, startSlowDisk(t), "limits: {max_messages: 1500}")
		before, from := q.leader.untilGrouping(q.server)
		names := numbered(1600, "job")
		results := q.leader.batchText("q", namedLines(names, oneKey, 0))
		matches(t, names, results, q.server.storedJobs(from))
		equal(t, "the errors", fmt.Sprint(codesOf(results)), fmt.Sprint(map[api.Code]int{api.CodeQueueFull: 100 + before}))
	})
	t.Run("a full tenant among others", func(t *testing.T) {
		t.Parallel()
		q := startTrackedOn(t, startSlowDisk(t), "fair_share: true, limits: {max_messages: 100000, max_messages_per_key: 400}")
		_, from := q.leader.untilGrouping(q.server)
		names := numbered(700, "job")
		results := q.leader.batchText("q", namedLines(names, func(i int) string {
			if i%50 == 49 {
				return fmt.Sprint("small", i)
			}
			return "large"
		}, 0))
		stored := q.server.storedJobs(from)
		equal(t, "the stored jobs", len(stored), 400+14)
		equal(t, "the errors", fmt.Sprint(codesOf(results)), fmt.Sprint(map[api.Code]int{api.CodeQueueFull: 700 - 414}))
	})
}

// The headers of a group are stored with its jobs. An app must not see them, and a copy that kept them would be refused.
func TestAJobOfAGroupCanDieAndComeBack(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTrackedOn(t, startSlowDisk(t), "priority_levels: 2, default_priority: 1")
	q.leader.untilGrouping(q.server)
	var urgent []storedJob
	eventually(t, "urgent jobs are stored in a group", patience, func() bool {
		results := q.leader.batchText("q", []byte(strings.Repeat(`{"data":"urgent","priority":0}`+"\n", 30)))
		urgent = append(urgent, q.server.storedJobs(results[0].Seq)...)
		return groupedOf(urgent) > 0
	})
	for range urgent {
		equal(t, "the job's headers", fmt.Sprint(q.member.runNext(api.Settlement{Result: api.Reject}).Headers), "map[]")
	}
	q.leader.awaitDead("q", len(urgent))
	if e := q.leader.operate("POST", "/v1/queues/q/dead/retry", `{"all":true}`, new(struct{})); e != nil {
		t.Fatal(e)
	}
	for range urgent {
		equal(t, "the level of the next job", q.member.runNext(api.Settlement{Result: api.Ack}).Priority, 0)
	}
}

// The server keeps the first part of a group that fills its store, says nothing, and adds the rest when it restarts with more room.
func TestAGroupThatFillsTheStoreIsNeitherConfirmedNorRefused(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTrackedOn(t, startSlowDisk(t, "max_file_store: 2MB"), "")
	_, from := q.leader.untilGrouping(q.server)
	names := numbered(3000, "job")
	results := q.leader.batchText("q", namedLines(names, oneKey, 1000))
	if codes := codesOf(results); codes[api.CodeBroker] == 0 {
		t.Fatalf("nothing was refused: %v", codes)
	}
	q.server.kill()
	q.server.binary, q.server.flags = "", nil
	q.server.start()
	seqOf := sequencesOf(t, q.server.storedJobs(from))
	for i, r := range results {
		if unknown := r.Error != nil && r.Error.Code == api.CodeOutcomeUnknown; !unknown && r.Seq != seqOf[names[i]] {
			t.Fatalf("%s was answered with %d and %v, and is stored as %d", names[i], r.Seq, r.Error, seqOf[names[i]])
		}
	}
	t.Log(codesOf(results))
}

// confirmedUntil publishes a batch, calls fault once so many lines are confirmed, and returns the sequences of all that are.
func (a *agent) confirmedUntil(names []string, lines int, fault func()) map[string]uint64 {
	a.t.Helper()
	answer, err := a.client().Post("http://agent/v1/queues/q/batch", api.TypeNDJSON, strings.NewReader(string(namedLines(names, oneKey, 0))))
	if err != nil {
		a.t.Fatal(err)
	}
	defer answer.Body.Close()
	confirmed := map[string]uint64{}
	for in, i := bufio.NewScanner(answer.Body), 0; in.Scan(); i++ {
		var r api.BatchResult
		if json.Unmarshal(in.Bytes(), &r) != nil || r.Error != nil {
			continue
		}
		confirmed[names[i]] = r.Seq
		if len(confirmed) == lines {
			fault()
		}
	}
	return confirmed
}

func TestAKillInTheMiddleOfAGroup(t *testing.T) {
	slow(t)
	t.Parallel()
	for victim, restart := range map[string]func(*trackedQueue) (kill, start func()){
		"agent":  func(q *trackedQueue) (func(), func()) { return q.member.kill, q.startMember },
		"server": func(q *trackedQueue) (func(), func()) { return q.server.kill, q.server.start },
	} {
		t.Run(victim, func(t *testing.T) {
			t.Parallel()
			q := startTrackedOn(t, startSlowDisk(t), "")
			for round := range 5 {
				_, from := q.member.untilGrouping(q.server)
				names := numbered(4000, fmt.Sprint("round", round, "-"))
				kill, start := restart(q)
				confirmed := q.member.confirmedUntil(names, 1000, func() {
					time.Sleep(time.Duration(round) * 4 * time.Millisecond) // the next group is sent, staged, synced, stored and synced again
					kill()
				})
				start()

				var results []api.BatchResult
				eventually(t, "the batch is published again", 4*patience, func() bool {
					results = q.member.batchText("q", namedLines(names, oneKey, 0))
					return len(codesOf(results)) == 0
				})
				seqOf := sequencesOf(t, q.server.storedJobs(from))
				equal(t, "the stored jobs", len(seqOf), len(names))
				for i, r := range results {
					if seq, ok := confirmed[names[i]]; r.Seq != seqOf[names[i]] || ok && (r.Seq != seq || !r.Duplicate) {
						t.Fatalf("%s was confirmed as %d, is stored as %d, and is now answered with %+v", names[i], seq, seqOf[names[i]], r)
					}
				}
			}
		})
	}
}

func TestABrokenGroupIsAbandonedOnceThereIsRoom(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startTrackedOn(t, startSlowDisk(t, "max_file_store: 2MB"), "")
	staged := func() int {
		found, _ := filepath.Glob(filepath.Join(q.server.dir, "jetstream", "*", "streams", "FL_Q_q", "batches", "*"))
		return len(found)
	}
	q.leader.untilGrouping(q.server)
	results := q.leader.batchText("q", namedLines(numbered(3000, "job"), oneKey, 1000))
	// On a busy machine the store can be full between two groups, and then none is broken.
	equal(t, "whether the server keeps a group", staged() > 0, codesOf(results)[api.CodeOutcomeUnknown] > 0)
	app := q.leader.app("q")
	eventually(t, "work makes room, and the server keeps no group", 2*patience, func() bool {
		if got, _ := app.tryPull(256, 100*time.Millisecond); len(got) > 0 {
			app.ack(got...)
		}
		return staged() == 0
	})
}
