//go:build long

package scale

import (
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// fillWithIDs publishes jobs of 100 tenants, whose ids are their numbers.
func fillWithIDs(q *harness.TrackedQueue, jobs int) {
	batch := make([]harness.BatchJob, 10_000)
	for first := 0; first < jobs; first += len(batch) {
		for i := range batch {
			batch[i] = harness.BatchJob{Data: strings.Repeat("x", 256), ID: strconv.Itoa(first + i), Key: strconv.Itoa(i % 100)}
		}
		q.Member.Batch("q", batch...)
	}
}

// cpuPerCall returns the CPU time that the leader and the server spend on one call.
func cpuPerCall(q *harness.TrackedQueue, calls int, call func(i int)) time.Duration {
	spent := func() time.Duration {
		return harness.CPUTime(q.T, q.Leader.Process) + harness.CPUTime(q.T, q.Server.Process)
	}
	before := spent()
	for i := range calls {
		call(i)
	}
	return (spent() - before) / time.Duration(calls)
}

// warmWhileWorking has the index built, and returns the longest time that a delivery took meanwhile.
func warmWhileWorking(q *harness.TrackedQueue) (longest time.Duration) {
	warm, app, began := make(chan struct{}), q.Leader.App("q"), time.Now()
	app.Take(1, 1)
	go func() {
		defer close(warm)
		q.Member.States("id=none")
	}()
	for delivered := 0; ; delivered++ {
		select {
		case <-warm:
			q.T.Logf("warm after %v and %d deliveries, of which the slowest took %v", time.Since(began), delivered, longest)
			return longest
		case <-time.After(10 * time.Millisecond):
		}
		asked := time.Now()
		app.Take(1, 1)
		longest = max(longest, time.Since(asked))
	}
}

// FAIRLEAD_JOBS sets another size than a million.
func TestJobLookupsCostTheSameAmongAMillion(t *testing.T) {
	harness.BenchmarkOnly(t)
	const calls = 500
	many, err := strconv.Atoi(os.Getenv("FAIRLEAD_JOBS"))
	if err != nil {
		many = 1_000_000
	}
	var lookups, cancels []time.Duration
	for _, jobs := range []int{10_000, many} {
		q := harness.StartTracked(t, "fair_share: true")
		fillWithIDs(q, jobs)
		if longest := warmWhileWorking(q); longest > harness.TimeLimit(time.Second) {
			t.Errorf("a delivery took %v while the index was built", longest)
		}
		a, operator := q.Member, q.Member.AdminClient()
		id := func(i int) string { return strconv.Itoa(jobs - 1 - i*104_729%(jobs*9/10)) } // scattered over those that still wait
		lookup := cpuPerCall(q, calls, func(i int) { harness.Equal(t, "the job", a.States("id="+id(i)), id(i)+":waiting") })
		cancel := cpuPerCall(q, calls, func(i int) {
			got, err := operator.Cancel(t.Context(), "q", api.CancelRequest{ID: id(calls + i)})
			harness.Equal(t, fmt.Sprint("cancelled, ", err), err == nil && got.Waiting == 1, true)
		})
		lookups, cancels = append(lookups, lookup), append(cancels, cancel)
		memory := residentMiB(t, q.Leader)
		t.Logf("%d jobs: CPU time of a lookup %v, of a cancellation %v; the leader has %d MiB", jobs, lookup, cancel, memory)
		if memory >= 200 {
			t.Errorf("the leader has %d MiB, want under 200", memory)
		}
	}
	if lookups[1] > 3*lookups[0] || cancels[1] > 3*cancels[0] {
		t.Errorf("lookups cost %v and cancellations %v, want at most three times as much", lookups, cancels)
	}
}

// A lookup by id can be answered from the index, and one by sequence always reads the message.
func TestJobFromTheIndexAgreesWithTheStream(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := harness.StartTracked(t, "fair_share: true")
	a := q.Member
	for _, id := range []string{"read", "noticed", "deleted", "last"} { // the first lookup builds the index
		a.Batch("q", harness.BatchJob{Data: "x", ID: id, Key: "acme"})
		indexed := a.ListJobs("id=" + id)[0]
		var stored api.Job
		if err := a.AdminCall("GET", fmt.Sprint("/v1/queues/q/jobs/", indexed.Seq), "", &stored); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(indexed, stored) {
			t.Errorf("by id %+v, by sequence %+v", indexed, stored)
		}
	}
	stream, err := q.JetStream().Stream(t.Context(), "FL_Q_q")
	if err == nil {
		err = stream.DeleteMsg(t.Context(), a.ListJobs("id=deleted")[0].Seq)
	}
	if err != nil {
		t.Fatal(err)
	}
	harness.Equal(t, "a job that was deleted by hand", a.States("id=deleted"), "")
	harness.Equal(t, "the next job", a.States("id=last"), "last:waiting")
}
