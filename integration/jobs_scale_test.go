package integration

import (
	"fmt"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// fillWithIDs publishes jobs of 100 tenants, whose ids are their numbers.
func (q *trackedQueue) fillWithIDs(jobs int) {
	batch := make([]note, 10_000)
	for first := 0; first < jobs; first += len(batch) {
		for i := range batch {
			batch[i] = note{Data: strings.Repeat("x", 256), ID: strconv.Itoa(first + i), Key: strconv.Itoa(i % 100)}
		}
		q.member.batch("q", batch...)
	}
}

// cpuPerCall returns the CPU time that the leader and the server spend on one call.
func (q *trackedQueue) cpuPerCall(calls int, call func(i int)) time.Duration {
	spent := func() time.Duration { return cpu(q.t, q.leader.process) + cpu(q.t, q.server.process) }
	before := spent()
	for i := range calls {
		call(i)
	}
	return (spent() - before) / time.Duration(calls)
}

// warmWhileWorking has the index built, and returns the longest time that a delivery took meanwhile.
func (q *trackedQueue) warmWhileWorking() (longest time.Duration) {
	warm, app, began := make(chan struct{}), q.leader.app("q"), time.Now()
	app.take(1, 1)
	go func() {
		defer close(warm)
		q.member.states("id=none")
	}()
	for delivered := 0; ; delivered++ {
		select {
		case <-warm:
			q.t.Logf("warm after %v and %d deliveries, of which the slowest took %v", time.Since(began), delivered, longest)
			return longest
		case <-time.After(10 * time.Millisecond):
		}
		asked := time.Now()
		app.take(1, 1)
		longest = max(longest, time.Since(asked))
	}
}

// FAIRLEAD_JOBS sets another size than a million.
func TestJobLookupsCostTheSameAmongAMillion(t *testing.T) {
	benchmarkOnly(t)
	const calls = 500
	many, err := strconv.Atoi(os.Getenv("FAIRLEAD_JOBS"))
	if err != nil {
		many = 1_000_000
	}
	var lookups, cancels []time.Duration
	for _, jobs := range []int{10_000, many} {
		q := startTracked(t, "fair_share: true")
		q.fillWithIDs(jobs)
		if longest := q.warmWhileWorking(); longest > shared(time.Second) {
			t.Errorf("a delivery took %v while the index was built", longest)
		}
		a, operator := q.member, q.member.operator()
		id := func(i int) string { return strconv.Itoa(jobs - 1 - i*104_729%(jobs*9/10)) } // scattered over those that still wait
		lookup := q.cpuPerCall(calls, func(i int) { equal(t, "the job", a.states("id="+id(i)), id(i)+":waiting") })
		cancel := q.cpuPerCall(calls, func(i int) {
			got, err := operator.Cancel(t.Context(), "q", api.CancelRequest{ID: id(calls + i)})
			equal(t, fmt.Sprint("cancelled, ", err), err == nil && got.Waiting == 1, true)
		})
		lookups, cancels = append(lookups, lookup), append(cancels, cancel)
		memory := residentMiB(t, q.leader)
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
	slow(t)
	t.Parallel()
	q := startTracked(t, "fair_share: true")
	a := q.member
	for _, id := range []string{"read", "noticed", "deleted", "last"} { // the first lookup builds the index
		a.batch("q", note{Data: "x", ID: id, Key: "acme"})
		indexed := a.listJobs("id=" + id)[0]
		var stored api.Job
		if err := a.operate("GET", fmt.Sprint("/v1/queues/q/jobs/", indexed.Seq), "", &stored); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(indexed, stored) {
			t.Errorf("by id %+v, by sequence %+v", indexed, stored)
		}
	}
	stream, err := q.jetStream().Stream(t.Context(), "FL_Q_q")
	if err == nil {
		err = stream.DeleteMsg(t.Context(), a.listJobs("id=deleted")[0].Seq)
	}
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "a job that was deleted by hand", a.states("id=deleted"), "")
	equal(t, "the next job", a.states("id=last"), "last:waiting")
}
