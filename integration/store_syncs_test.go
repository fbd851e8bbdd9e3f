package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// startSlowDisk runs a server that syncs after every write, and whose syncs take 7 ms. It answers a burst of publishes only after
// all of their syncs.
func startSlowDisk(t *testing.T, settings ...string) *natsServer {
	t.Helper()
	return startDiskWithSyncsOf(t, 7*time.Millisecond, settings...)
}

func needStrace(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("strace", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		unavailable(t, fmt.Sprintf("strace does not work here: %v %s", err, out))
	}
}

func startDiskWithSyncsOf(t *testing.T, sync time.Duration, settings ...string) *natsServer {
	t.Helper()
	needStrace(t)
	file := filepath.Join(folder(t), "nats.conf")
	if err := os.WriteFile(file, []byte("jetstream {sync_interval: always\n"+strings.Join(settings, "\n")+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := &natsServer{t: t, port: freePort(t), dir: folder(t), binary: "strace", flags: []string{
		"-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync", "-e", fmt.Sprint("inject=fsync:delay_enter=", sync.Microseconds()), natsBinary, "-c", file,
	}} // with -D the server is the child, so that it ends with the test
	s.url = fmt.Sprintf("nats://127.0.0.1:%d", s.port)
	s.start()
	return s
}

func TestEveryLineOfABatchIsConfirmedByASlowDisk(t *testing.T) {
	slow(t)
	t.Parallel()
	for name, x := range map[string]struct{ duplicates, lines int }{
		"1500 lines": {0, 1500}, "10000 lines": {0, 10_000}, "behind duplicates, which need no sync": {3000, 1500},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := startTrackedOn(t, startSlowDisk(t), "")
			q.leader.publish("q", "x", api.HeaderID, "same")
			body := strings.Repeat(`{"data":"x","id":"same"}`+"\n", x.duplicates) + strings.Repeat(`{"data":"x"}`+"\n", x.lines)
			outcomes := map[string]int{}
			for _, r := range q.leader.batchText("q", []byte(body)) {
				if r.Error != nil {
					outcomes[string(r.Error.Code)]++
				} else {
					outcomes["confirmed"]++
				}
			}
			equal(t, "the outcomes", fmt.Sprint(outcomes), fmt.Sprint(map[string]int{"confirmed": x.duplicates + x.lines}))
			eventually(t, "each job is stored once", patience, func() bool { return q.leader.queue("q").Waiting == uint64(1+x.lines) })
		})
	}
}

// Together, the agents could give the server more syncs than it can do within their timeouts.
func TestEightAgentsShareTheSyncsOfASlowDisk(t *testing.T) {
	slow(t)
	t.Parallel()
	const agents, lines = 8, 2000
	server := startDiskWithSyncsOf(t, 20*time.Millisecond)
	var fleet []*agent
	for i := range agents {
		fleet = append(fleet, startAgent(t, settings{id: fmt.Sprint("agent-", i), nats: server.url, yaml: "queues: [{name: q}]\n"}))
	}
	var next uint64
	for _, round := range []string{"first", "second"} { // the agents know nothing of the disk before the first round
		var batches sync.WaitGroup
		for i, a := range fleet {
			batches.Go(func() {
				results := a.batchText("q", namedLines(numbered(lines, fmt.Sprint(round, "-", i, "-")), oneKey, 1))
				if codes := codesOf(results); len(codes) > 0 || len(results) != lines {
					t.Errorf("agent %d gave %d answers in the %s round, with the errors %v", i, len(results), round, codes)
				}
			})
		}
		batches.Wait()
		stored := server.storedJobs(next)
		equal(t, "the jobs of the "+round+" round", len(sequencesOf(t, stored)), agents*lines)
		alone := len(stored) - groupedOf(stored)
		t.Logf("%d of %d jobs of the %s round had a sync of their own", alone, len(stored), round)
		equal(t, "at most a tenth of the jobs had a sync of their own", alone <= len(stored)/10, true)
		next = stored[len(stored)-1].seq + 1
	}
}

// syncsOf returns how many fsyncs the server needed to store jobs: five for each atomic batch, and one for each other job.
func syncsOf(jobs []storedJob) (syncs int) {
	for i, j := range jobs {
		switch {
		case j.group == "":
			syncs++
		case i == 0 || jobs[i-1].group != j.group:
			syncs += 5
		}
	}
	return syncs
}

// A busy machine can stall the agent in the middle of a request, which costs another group. So the test tries several requests.
func TestARequestOfAThousandJobsTakesFewSyncs(t *testing.T) {
	slow(t)
	t.Parallel()
	server := startSlowDisk(t)
	a := startAgent(t, settings{id: "a", nats: server.url, yaml: "queues: [{name: q}]\n"})
	_, next := a.untilGrouping(server)
	var syncs []int
	for try := range 10 {
		names := numbered(1000, fmt.Sprint(try, "-"))
		results := a.batchText("q", namedLines(names, oneKey, 256))
		stored := server.storedJobs(next)
		matches(t, names, results, stored)
		syncs, next = append(syncs, syncsOf(stored)), next+1000
	}
	t.Logf("syncs for each request: %v", syncs)
	equal(t, "some request took at most 10 syncs", slices.Min(syncs) <= 10, true)
}
