//go:build long

package recovery

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// countedJobs is the number of jobs whose syncs are counted, and countedSyncTime is how long each sync takes.
const (
	countedJobs     = 640
	countedSyncTime = 10 * time.Millisecond
)

// syncCounter is an agent whose server is "fairlead nats-server", with slow syncs.
type syncCounter struct {
	*harness.Agent
	server *harness.NATSServer
	trace  string
}

func startSyncCounter(t *testing.T) syncCounter {
	harness.NeedStrace(t)
	server, trace := harness.StartNATSWith(t, "jetstream {sync_interval: always}"), filepath.Join(harness.TempDir(t), "trace")
	server.Restart(func() {
		server.Binary, server.Flags = "strace", append([]string{
			"-D", "-f", "--seccomp-bpf", "-o", trace, "-e", "trace=fsync", "-e", fmt.Sprint("inject=fsync:delay_enter=", countedSyncTime.Microseconds()),
			harness.Fairlead, "nats-server",
		}, server.Flags...)
	})
	// With a user's settings, the agent starts only if the server passes the check of syncs.
	a := harness.StartAgent(t, userSettings(server.URL, "queues: [{name: q, steps: true, history: 1h, ack_wait: 5m}]\ncapsules: [{name: q, queues: [q], concurrency: 32}]\n"))
	a.MustRun("wait")
	a.Publish("q", "this waits for a leader")
	a.RunNext(api.Settlement{Result: api.Ack})
	return syncCounter{a, server, trace}
}

// want checks the syncs for each job that a load takes.
func (c syncCounter) want(what string, most float64, load func()) {
	count := func() int { return strings.Count(harness.ReadText(c.T, c.trace), "fsync(") }
	before := count()
	load()
	got := float64(count()-before) / countedJobs
	if c.T.Logf("%s: %.3f syncs for each job", what, got); got == 0 || got > most {
		c.T.Errorf("%s took %.3f syncs for each job, want at most %v", what, got, most)
	}
}

// publish sends the jobs in one request. Their payloads are their numbers, and fields returns the rest of a line.
func (c syncCounter) publish(fields func(i int) string) {
	var lines strings.Builder
	for i := range countedJobs {
		fmt.Fprintf(&lines, `{"data":"%d","key":"tenant-%d"%s}`+"\n", i, i%4, fields(i))
	}
	harness.Equal(c.T, "the errors", fmt.Sprint(harness.CountErrorCodes(c.BatchText("q", []byte(lines.String())))), "map[]")
}

// work runs all jobs, 32 at once, and returns them in the order of delivery.
func (c syncCounter) work(result api.Result, steps ...string) (all []api.Delivery) {
	for app := c.App("q"); len(all) < countedJobs; {
		held := app.Hold(min(32, countedJobs-len(all)))
		var handlers sync.WaitGroup
		var ends []api.Settlement
		for _, d := range held {
			ends = append(ends, api.Settlement{Token: d.Token, Result: result})
			handlers.Go(func() {
				for _, name := range steps {
					if _, _, refusal := c.TryStep(d, name, "1"); refusal != nil {
						c.T.Error(refusal)
					}
				}
			})
		}
		handlers.Wait()
		c.Settle(ends...)
		all = append(all, held...)
	}
	return all
}

// The bounds are only just below what a stock server takes at best, because a busy machine lets fewer writes wait together.
func TestReleasedServerSharesTheSyncsOfBulkOperations(t *testing.T) {
	needReleasedBinary(t)
	c, plain := startSyncCounter(t), func(int) string { return "" }
	c.publish(plain)
	c.want("jobs with three steps", 3, func() { c.work(api.Ack, "a", "b", "c") })
	c.publish(plain)
	c.want("jobs that become dead letters", 0.9, func() {
		c.work(api.Reject)
		c.server.AwaitStored("FL_DEAD_q", countedJobs)
	})
	for _, x := range []struct {
		what   string
		fields func(int) string
	}{
		{"publishing delayed jobs", func(int) string { return `,"delay":"24h"` }},
		{"a batch with duplicates", func(i int) string { return fmt.Sprintf(`,"id":"d%d"`, i-i%10/9*4) }},
		{"a batch with replace", func(i int) string { return fmt.Sprintf(`,"id":"r%d","replace":true`, i) }},
	} {
		c.want(x.what, 0.9, func() { c.publish(x.fields) })
	}
}

func TestReleasedServerSharesTheSyncsOfDueJobs(t *testing.T) {
	needReleasedBinary(t)
	c, at := startSyncCounter(t), time.Now().Add(5*time.Second)
	c.want("publishing delayed jobs that fall due together, and moving them", 1.3, func() {
		c.publish(func(int) string { return fmt.Sprintf(`,"at":%q`, at.Format(time.RFC3339Nano)) })
		harness.Eventually(t, "the jobs have entered", 2*harness.Timeout, func() bool {
			return c.Queue("q").Waiting == countedJobs && len(harness.DelayedList(t, c.Agent, "q").Delayed) == 0
		})
	})
	last := map[string]uint64{}
	for _, d := range c.work(api.Ack) {
		var number uint64
		if _, err := fmt.Sscan(string(d.Payload()), &number); err != nil || number+1 <= last[d.Key] {
			t.Fatalf("%s got the job %s after %d jobs: %v", d.Key, d.Payload(), last[d.Key], err)
		}
		last[d.Key] = number + 1
	}
}
