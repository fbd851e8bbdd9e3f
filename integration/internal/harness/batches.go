package harness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
)

// A StoredJob is a message in the stream of the queue "q". Its payload serves as its name.
type StoredJob struct {
	Seq  uint64
	name string
	// Group is the id of the job's atomic batch. It is empty if the job was stored alone.
	Group string
}

// StoredJobs returns the jobs in the stream of the queue "q", starting at the sequence from.
func (s *NATSServer) StoredJobs(from uint64) (jobs []StoredJob) {
	s.T.Helper()
	js, err := jetstream.New(s.Connect())
	if err != nil {
		s.T.Fatal(err)
	}
	c, err := js.CreateConsumer(s.T.Context(), "FL_Q_q", jetstream.ConsumerConfig{
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: max(from, 1),
	})
	if err != nil {
		s.T.Fatal(err)
	}
	Eventually(s.T, "the stream is read", Timeout, func() bool {
		batch, err := c.FetchNoWait(5000)
		if err != nil {
			s.T.Fatal(err)
		}
		for m := range batch.Messages() {
			meta, _ := m.Metadata()
			jobs = append(jobs, StoredJob{meta.Sequence.Stream, strings.TrimRight(string(m.Data()), " "), m.Headers().Get("Nats-Batch-Id")})
		}
		return uint64(len(jobs)) >= c.CachedInfo().NumPending
	})
	return jobs
}

// CountGrouped returns how many of the jobs were stored in atomic batches.
func CountGrouped(jobs []StoredJob) (n int) {
	for _, j := range jobs {
		if j.Group != "" {
			n++
		}
	}
	return n
}

// SequencesOf maps each job's name to its sequence. It fails the test if a name is stored twice.
func SequencesOf(t *testing.T, jobs []StoredJob) map[string]uint64 {
	t.Helper()
	seqOf := map[string]uint64{}
	for _, j := range jobs {
		if seqOf[j.name] != 0 {
			t.Fatalf("%s is stored as %d and as %d", j.name, seqOf[j.name], j.Seq)
		}
		seqOf[j.name] = j.Seq
	}
	return seqOf
}

// NamedLines returns the body of a batch with one job for each name. The name is the job's id and, padded to size
// bytes, its payload. The function key returns the tenant of each line.
func NamedLines(names []string, key func(i int) string, size int) []byte {
	var body []byte
	for i, name := range names {
		body = fmt.Appendf(body, `{"data":"%-*s","id":%q,"key":%q}`+"\n", size, name, name, key(i))
	}
	return body
}

// OneKey is a key function for NamedLines that gives every job the tenant "acme".
func OneKey(int) string { return "acme" }

// PublishUntilGrouped publishes to the queue "q" until the agent notices that the server syncs its writes, and starts
// to use atomic batches. It returns the number of jobs published and the next sequence.
func (a *Agent) PublishUntilGrouped(s *NATSServer) (jobs int, next uint64) {
	a.T.Helper()
	Eventually(a.T, "the agent groups its publishes", 2*Timeout, func() bool {
		results := a.BatchText("q", []byte(strings.Repeat(`{"data":"first","key":"first"}`+"\n", 40)))
		jobs, next = jobs+len(results), results[len(results)-1].Seq+1
		return CountGrouped(s.StoredJobs(results[0].Seq)) > 0
	})
	return jobs, next
}

// WantStoredInOrder checks that stored holds exactly the confirmed lines of a batch: once each, in order, and under the
// sequences in results. A repeated name must have been answered as a duplicate.
func WantStoredInOrder(t *testing.T, names []string, results []api.BatchResult, stored []StoredJob) {
	t.Helper()
	Equal(t, "the answers", len(results), len(names))
	seqOf, next := map[string]uint64{}, 0
	for i, r := range results {
		if r.Error != nil {
			continue
		}
		if first, seen := seqOf[names[i]]; seen {
			Equal(t, "the answer to the duplicate "+names[i], fmt.Sprint(r.Seq, r.Duplicate), fmt.Sprint(first, true))
			continue
		}
		if r.Duplicate || next == len(stored) || stored[next].name != names[i] || stored[next].Seq != r.Seq {
			t.Fatalf("%s was answered with %+v, and the stream goes on with %+v", names[i], r, stored[next:min(next+1, len(stored))])
		}
		seqOf[names[i]] = r.Seq
		next++
	}
	Equal(t, "the stored jobs", len(stored), next)
}

// CountErrorCodes counts the failed lines of a batch by error code.
func CountErrorCodes(results []api.BatchResult) map[api.Code]int {
	codes := map[api.Code]int{}
	for _, r := range results {
		if r.Error != nil {
			codes[r.Error.Code]++
		}
	}
	return codes
}
