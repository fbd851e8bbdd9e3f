package integration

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
		unavailable(t, err.Error())
	}
}

// denyFiles keeps the server from opening files until allow is called.
func (s *natsServer) denyFiles(t *testing.T) (allow func()) {
	t.Helper()
	prlimit := func(args ...string) string {
		out, err := exec.Command("prlimit", append(args, "--pid", strconv.Itoa(s.cmd.Process.Pid))...).CombinedOutput()
		if err != nil {
			t.Fatalf("prlimit: %v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}
	usual := prlimit("--nofile", "--output=SOFT", "--noheadings")
	prlimit("--nofile=3:")
	injected(t, "no file descriptors", "nats-server")
	return func() { prlimit("--nofile=" + usual + ":") }
}

// A coldQueue has its jobs in a block that the server must open again to read them. Both of its agents may lead.
type coldQueue struct {
	*trackedQueue
	stream jetstream.Stream
	jobs   []note
}

func startColdQueue(t *testing.T, jobs int) *coldQueue {
	t.Helper()
	needPrlimit(t)
	q := &coldQueue{jobs: notes(jobs, "job", note{Key: "acme"}), trackedQueue: &trackedQueue{
		t: t, server: startNATSWith(t, rareSyncs),
		yaml: "queues: [{name: q, fair_share: true, history: 1h}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n",
	}}
	q.startLeader()
	q.member = startAgent(t, settings{id: "second", nats: q.server.url, yaml: q.yaml})
	var err error
	if q.stream, err = q.jetStream().Stream(t.Context(), "FL_Q_q"); err != nil {
		t.Fatal(err)
	}
	q.member.batch("q", q.jobs...)
	return q
}

// bury stores 10 MB behind the jobs, so that their block is no longer the one that is written. Their tenant is paused.
func (q *coldQueue) bury() {
	q.server.flood(100, func(int) string { return "fl.q.q.d.ballast" }, func(int) string { return strings.Repeat("x", 100_000) })
	q.leader.must("pause", "q", "--key", "ballast")
}

// failReads keeps the server from opening files while meanwhile runs and an app works, and returns what the app got. JetStream
// answers a failed read with "no message found". The app acks at once, so that there is something to remove during that time.
func (q *coldQueue) failReads(meanwhile func()) (got []api.Delivery) {
	q.t.Helper()
	q.member.publish("q", "keeps the newest block open", api.HeaderKey, "ballast")
	defer q.server.denyFiles(q.t)()
	ctx, cancel := context.WithTimeout(q.t.Context(), patience)
	defer cancel()
	if _, err := q.stream.GetMsg(ctx, q.stream.CachedInfo().Config.FirstSeq); !errors.Is(err, jetstream.ErrMsgNotFound) {
		q.t.Fatalf("the fault has no effect: reading the first job gives %v", err)
	}
	meanwhile()
	app := q.member.app("q")
	for end := time.Now().Add(unreadable); time.Now().Before(end); {
		some, _ := app.tryPull(1000, time.Second) // it may fail meanwhile
		got = append(got, some...)
		app.ack(some...)
		q.member.settle(app.settle...)
		app.settle = nil
	}
	return got
}

// wantAllRun wants every job that is not among the early ones, none purged, and a stream that still takes jobs.
func (q *coldQueue) wantAllRun(early []api.Delivery) {
	q.t.Helper()
	if purged := len(q.member.listJobs("state=purged&max=1000")); purged > 0 {
		q.t.Fatalf("%d of %d jobs ended as purged", purged, len(q.jobs))
	}
	q.member.wantRun(q.jobs, early...)
	q.member.publish("q", "afterwards", api.HeaderKey, "acme")
	q.member.wantRun([]note{{Data: "afterwards"}})
}

// wantRun acks jobs until each of the wanted ones has run, and returns how often the others did.
func (a *agent) wantRun(wanted []note, early ...api.Delivery) (others map[string]int) {
	a.t.Helper()
	missing, others := map[string]bool{}, map[string]int{}
	for _, n := range wanted {
		missing[n.Data] = true
	}
	app := a.app("q")
	for got := early; ; app.ack(got...) {
		for _, text := range data(got) {
			if !missing[text] {
				others[text]++
			}
			delete(missing, text)
		}
		if len(missing) == 0 {
			a.settle(app.settle...)
			return others
		}
		if got = app.pull(100, patience); len(got) == 0 {
			a.t.Fatalf("%d of %d jobs never ran", len(missing), len(wanted))
		}
	}
}

func TestReadErrorsOnlyDelayRetries(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startColdQueue(t, 20)
	held := q.member.app("q").hold(len(q.jobs))
	q.bury()
	var nacks []api.Settlement
	for _, d := range held { // they fall due late in the time without reads
		nacks = append(nacks, api.Settlement{Token: d.Token, Result: api.Nack, Delay: fmt.Sprint(coolDown + unreadable - time.Second)})
	}
	for _, r := range q.member.settle(nacks...) {
		equal(t, "the nack", r.Status, api.StatusOK)
	}
	time.Sleep(coolDown)
	q.wantAllRun(q.failReads(func() {}))
}

func TestReadErrorsOnlyDelayANewLeader(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startColdQueue(t, 1000)
	q.bury()
	time.Sleep(coolDown)
	q.wantAllRun(q.failReads(q.leader.kill))
}

// The backlog is longer than what the leader has read ahead. Removing those jobs from their block would end all writes to the stream.
func TestReadErrorsOnlyDelayARunningLeader(t *testing.T) {
	slow(t)
	t.Parallel()
	q := startColdQueue(t, 12_000)
	q.bury()
	time.Sleep(coolDown)
	q.wantAllRun(q.failReads(func() {}))
}
