//go:build long

package behaviour

import (
	"bufio"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestEachJobOfAGroupHasItsOwnAnswer(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	t.Run("duplicates, at an agent that never leads", func(t *testing.T) {
		harness.Parallel(t)
		q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "fair_share: true")
		_, from := q.Member.PublishUntilGrouped(q.Server)
		names := harness.Numbered(3000, "job")
		names[700], names[701], names[2500] = names[3], names[699], names[2499]
		results := q.Member.BatchText("q", harness.NamedLines(names, harness.OneKey, 0))
		stored := q.Server.StoredJobs(from)
		harness.WantStoredInOrder(t, names, results, stored)
		harness.Equal(t, "the errors", fmt.Sprint(harness.CountErrorCodes(results)), "map[]")
		if n := harness.CountGrouped(stored); n < len(stored)/2 {
			t.Errorf("%d of %d jobs were in groups", n, len(stored))
		}
	})
	t.Run("a full queue", func(t *testing.T) {
		harness.Parallel(t)
		q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "limits: {max_messages: 1500}")
		before, from := q.Leader.PublishUntilGrouped(q.Server)
		names := harness.Numbered(1600, "job")
		results := q.Leader.BatchText("q", harness.NamedLines(names, harness.OneKey, 0))
		harness.WantStoredInOrder(t, names, results, q.Server.StoredJobs(from))
		harness.Equal(t, "the errors", fmt.Sprint(harness.CountErrorCodes(results)), fmt.Sprint(map[api.Code]int{api.CodeQueueFull: 100 + before}))
	})
	t.Run("a full tenant among others", func(t *testing.T) {
		harness.Parallel(t)
		q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "fair_share: true, limits: {max_messages: 100000, max_messages_per_key: 400}")
		_, from := q.Leader.PublishUntilGrouped(q.Server)
		names := harness.Numbered(700, "job")
		results := q.Leader.BatchText("q", harness.NamedLines(names, func(i int) string {
			if i%50 == 49 {
				return fmt.Sprint("small", i)
			}
			return "large"
		}, 0))
		stored := q.Server.StoredJobs(from)
		harness.Equal(t, "the stored jobs", len(stored), 400+14)
		harness.Equal(t, "the errors", fmt.Sprint(harness.CountErrorCodes(results)), fmt.Sprint(map[api.Code]int{api.CodeQueueFull: 700 - 414}))
	})
}

// The headers of a group are stored with its jobs. An app must not see them, and a copy that kept them would be refused.
func TestAJobOfAGroupCanDieAndComeBack(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "priority_levels: 2, default_priority: 1")
	q.Leader.PublishUntilGrouped(q.Server)
	var urgent []harness.StoredJob
	harness.Eventually(t, "urgent jobs are stored in a group", harness.Timeout, func() bool {
		results := q.Leader.BatchText("q", []byte(strings.Repeat(`{"data":"urgent","priority":0}`+"\n", 30)))
		urgent = append(urgent, q.Server.StoredJobs(results[0].Seq)...)
		return harness.CountGrouped(urgent) > 0
	})
	for range urgent {
		harness.Equal(t, "the job's headers", fmt.Sprint(q.Member.RunNext(api.Settlement{Result: api.Reject}).Headers), "map[]")
	}
	q.Leader.AwaitDead("q", len(urgent))
	if e := q.Leader.AdminCall("POST", "/v1/queues/q/dead/retry", `{"all":true}`, new(struct{})); e != nil {
		t.Fatal(e)
	}
	for range urgent {
		harness.Equal(t, "the level of the next job", q.Member.RunNext(api.Settlement{Result: api.Ack}).Priority, 0)
	}
}

// The server keeps the first part of a group that fills its store, says nothing, and adds the rest when it restarts with more room.
func TestAGroupThatFillsTheStoreIsNeitherConfirmedNorRefused(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTrackedOn(t, harness.StartSlowDisk(t, "max_file_store: 2MB"), "")
	_, from := q.Leader.PublishUntilGrouped(q.Server)
	names := harness.Numbered(3000, "job")
	results := q.Leader.BatchText("q", harness.NamedLines(names, harness.OneKey, 1000))
	if codes := harness.CountErrorCodes(results); codes[api.CodeBroker] == 0 {
		t.Fatalf("nothing was refused: %v", codes)
	}
	q.Server.Kill()
	q.Server.Binary, q.Server.Flags = "", nil
	q.Server.Start()
	seqOf := harness.SequencesOf(t, q.Server.StoredJobs(from))
	for i, r := range results {
		if unknown := r.Error != nil && r.Error.Code == api.CodeOutcomeUnknown; !unknown && r.Seq != seqOf[names[i]] {
			t.Fatalf("%s was answered with %d and %v, and is stored as %d", names[i], r.Seq, r.Error, seqOf[names[i]])
		}
	}
	t.Log(harness.CountErrorCodes(results))
}

// confirmedUntil publishes a batch, calls fault once so many lines are confirmed, and returns the sequences of all that are.
func confirmedUntil(a *harness.Agent, names []string, lines int, fault func()) map[string]uint64 {
	a.T.Helper()
	answer, err := a.Client().Post("http://agent/v1/queues/q/batch", api.TypeNDJSON, strings.NewReader(string(harness.NamedLines(names, harness.OneKey, 0))))
	if err != nil {
		a.T.Fatal(err)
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

// openGroups returns the folders in which the server stages the groups of the queue "q" until it has stored them.
func openGroups(s *harness.NATSServer) []string {
	found, _ := filepath.Glob(filepath.Join(s.Dir, "jetstream", "*", "streams", "FL_Q_q", "batches", "*")) // the pattern is valid
	return found
}

// The rounds go on until two kills have met an open group.
func TestAKillInTheMiddleOfAGroup(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	for victim, restart := range map[string]func(*harness.TrackedQueue) (kill, start func()){
		"agent":  func(q *harness.TrackedQueue) (func(), func()) { return q.Member.Kill, q.StartMember },
		"server": func(q *harness.TrackedQueue) (func(), func()) { return q.Server.Kill, q.Server.Start },
	} {
		t.Run(victim, func(t *testing.T) {
			harness.Parallel(t)
			q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "")
			for round, hits := 0, 0; round < 5 || hits < 2; round++ {
				if round == 25 {
					t.Fatalf("only %d of %d kills came in the middle of a group", hits, round)
				}
				_, from := q.Member.PublishUntilGrouped(q.Server)
				names := harness.Numbered(4000, fmt.Sprint("round", round, "-"))
				kill, start := restart(q)
				abandoned := openGroups(q.Server) // by earlier rounds
				confirmed := confirmedUntil(q.Member, names, 1000, func() {
					time.Sleep(time.Duration(round%5) * 4 * time.Millisecond) // the next group is sent, staged, synced, stored and synced again
					before := openGroups(q.Server)
					kill()
					if slices.ContainsFunc(openGroups(q.Server), func(g string) bool { return slices.Contains(before, g) && !slices.Contains(abandoned, g) }) {
						hits++
					}
				})
				start()

				var results []api.BatchResult
				harness.Eventually(t, "the batch is published again", 4*harness.Timeout, func() bool {
					results = q.Member.BatchText("q", harness.NamedLines(names, harness.OneKey, 0))
					return len(harness.CountErrorCodes(results)) == 0
				})
				seqOf := harness.SequencesOf(t, q.Server.StoredJobs(from))
				harness.Equal(t, "the stored jobs", len(seqOf), len(names))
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
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTrackedOn(t, harness.StartSlowDisk(t, "max_file_store: 2MB"), "")
	staged := func() int { return len(openGroups(q.Server)) }
	q.Leader.PublishUntilGrouped(q.Server)
	results := q.Leader.BatchText("q", harness.NamedLines(harness.Numbered(3000, "job"), harness.OneKey, 1000))
	// On a busy machine the store can be full between two groups, and then none is broken.
	harness.Equal(t, "whether the server keeps a group", staged() > 0, harness.CountErrorCodes(results)[api.CodeOutcomeUnknown] > 0)
	app := q.Leader.App("q")
	harness.Eventually(t, "work makes room, and the server keeps no group", 2*harness.Timeout, func() bool {
		if got, _ := app.TryPull(256, 100*time.Millisecond); len(got) > 0 {
			app.Ack(got...)
		}
		return staged() == 0
	})
}

// The groups of many single publishers stay open for most of the time, so that is when a server usually dies.
func TestSinglePublishersKeepTheirJobsWhenTheServerIsKilled(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const callers = 64
	q := harness.StartTrackedOn(t, harness.StartSlowDisk(t), "")
	_, from := q.Member.PublishUntilGrouped(q.Server)
	names := harness.Numbered(20*callers, "job")
	results := make([]api.BatchResult, len(names))
	halfway := make(chan struct{})
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() {
			for i := caller; i < len(names); i += callers {
				if i == len(names)/2 {
					close(halfway)
				}
				published, refusal := q.Member.TryPublish("q", names[i])
				results[i].Seq, results[i].Error = published.Seq, refusal
			}
		})
	}
	select {
	case <-halfway:
	case <-time.After(4 * harness.Timeout):
		t.Error("the publishers did not get halfway")
	}
	q.Server.Kill()
	q.Server.Start()
	all.Wait()

	stored := q.Server.StoredJobs(from)
	harness.Equal(t, "whether jobs were stored in groups", harness.CountGrouped(stored) > 0, true)
	seqOf := harness.SequencesOf(t, stored)
	for i, r := range results {
		if unknown := r.Error != nil && r.Error.Code == api.CodeOutcomeUnknown; !unknown && r.Seq != seqOf[names[i]] {
			t.Fatalf("%s was answered with %d and %v, and is stored as %d", names[i], r.Seq, r.Error, seqOf[names[i]])
		}
	}
}
