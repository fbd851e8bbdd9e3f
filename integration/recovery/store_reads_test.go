//go:build long

package recovery

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	// coolDown is how long nats-server takes to drop a block that nobody reads from its cache.
	coolDown = 23 * time.Second
	// unreadable is how long the server cannot open files.
	unreadable = 5 * time.Second
	// rareSyncs keeps the server's periodic sync out of that time. It opens files, and would turn failed reads into a failed disk.
	rareSyncs = "jetstream {sync_interval: 1h}\n"
)

func needPrlimit(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("prlimit"); err != nil {
		harness.SkipUnlessCI(t, err.Error())
	}
}

// denyFiles keeps the server from opening files until allow is called.
func denyFiles(s *harness.NATSServer, t *testing.T) (allow func()) {
	t.Helper()
	prlimit := func(args ...string) string {
		out, err := exec.Command("prlimit", append(args, "--pid", strconv.Itoa(s.Cmd.Process.Pid))...).CombinedOutput()
		if err != nil {
			t.Fatalf("prlimit: %v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}
	usual := prlimit("--nofile", "--output=SOFT", "--noheadings")
	prlimit("--nofile=3:")
	harness.LogFault(t, "no file descriptors", "nats-server")
	return func() { prlimit("--nofile=" + usual + ":") }
}

// A coldQueue has its jobs in a block that the server must open again to read them. Both of its agents may lead.
type coldQueue struct {
	*harness.TrackedQueue
	stream jetstream.Stream
	jobs   []harness.BatchJob
}

func startColdQueue(t *testing.T, jobs int) *coldQueue {
	t.Helper()
	needPrlimit(t)
	q := &coldQueue{jobs: harness.BatchJobs(jobs, "job", harness.BatchJob{Key: "acme"}), TrackedQueue: &harness.TrackedQueue{
		T: t, Server: harness.StartNATSWith(t, rareSyncs),
		YAML: "queues: [{name: q, fair_share: true, history: 1h}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n",
	}}
	q.StartLeader()
	q.Member = harness.StartAgent(t, harness.Settings{ID: "second", NATS: q.Server.URL, YAML: q.YAML})
	var err error
	if q.stream, err = q.JetStream().Stream(t.Context(), "FL_Q_q"); err != nil {
		t.Fatal(err)
	}
	q.Member.Batch("q", q.jobs...)
	return q
}

// bury stores 10 MB behind the jobs, so that their block is no longer the one that is written. Their tenant is paused.
func (q *coldQueue) bury() {
	q.Server.Flood(100, func(int) string { return "fl.q.q.d.ballast" }, func(int) string { return strings.Repeat("x", 100_000) })
	q.Leader.MustRun("pause", "q", "--key", "ballast")
}

// failReads keeps the server from opening files while meanwhile runs and an app works, and returns what the app got. JetStream
// answers a failed read with "no message found". The app acks at once, so that there is something to remove during that time.
func (q *coldQueue) failReads(meanwhile func()) (got []api.Delivery) {
	q.T.Helper()
	q.Member.Publish("q", "keeps the newest block open", api.HeaderKey, "ballast")
	defer denyFiles(q.Server, q.T)()
	ctx, cancel := context.WithTimeout(q.T.Context(), harness.Timeout)
	defer cancel()
	if _, err := q.stream.GetMsg(ctx, q.stream.CachedInfo().Config.FirstSeq); !errors.Is(err, jetstream.ErrMsgNotFound) {
		q.T.Fatalf("the fault has no effect: reading the first job gives %v", err)
	}
	meanwhile()
	app := q.Member.App("q")
	for end := time.Now().Add(unreadable); time.Now().Before(end); {
		some, _ := app.TryPull(1000, time.Second) // it may fail meanwhile
		got = append(got, some...)
		app.Ack(some...)
		q.Member.Settle(app.Settle...)
		app.Settle = nil
	}
	return got
}

// wantAllRun wants every job that is not among the early ones, none purged, and a stream that still takes jobs.
func (q *coldQueue) wantAllRun(early []api.Delivery) {
	q.T.Helper()
	if purged := len(q.Member.ListJobs("state=purged&max=1000")); purged > 0 {
		q.T.Fatalf("%d of %d jobs ended as purged", purged, len(q.jobs))
	}
	q.Member.WantRun(q.jobs, early...)
	q.Member.Publish("q", "afterwards", api.HeaderKey, "acme")
	q.Member.WantRun([]harness.BatchJob{{Data: "afterwards"}})
}

func TestReadErrorsOnlyDelayRetries(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := startColdQueue(t, 20)
	held := q.Member.App("q").Hold(len(q.jobs))
	q.bury()
	var nacks []api.Settlement
	for _, d := range held { // they fall due late in the time without reads
		nacks = append(nacks, api.Settlement{Token: d.Token, Result: api.Nack, Delay: fmt.Sprint(coolDown + unreadable - time.Second)})
	}
	for _, r := range q.Member.Settle(nacks...) {
		harness.Equal(t, "the nack", r.Status, api.StatusOK)
	}
	time.Sleep(coolDown)
	q.wantAllRun(q.failReads(func() {}))
}

func TestReadErrorsOnlyDelayANewLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := startColdQueue(t, 1000)
	q.bury()
	time.Sleep(coolDown)
	q.wantAllRun(q.failReads(q.Leader.Kill))
}

// The backlog is longer than what the leader has read ahead. Removing those jobs from their block would end all writes to the stream.
func TestReadErrorsOnlyDelayARunningLeader(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	q := startColdQueue(t, 12_000)
	q.bury()
	time.Sleep(coolDown)
	q.wantAllRun(q.failReads(func() {}))
}
