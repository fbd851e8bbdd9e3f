//go:build long

package recovery

import (
	"context"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The holder is paused past its lease in the middle of a message. The other one works on the same message under a higher
// fence. The old one wakes up and hands out nothing; its app's ack is refused, and its session was told.
func TestAPausedHolderIsFencedOff(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const leaseTTL = 6 * time.Second // long beside the moments for which processes stand still
	server, log := harness.StartNATS(t), newHistory()
	held, release := make(chan api.Delivery, 1), make(chan struct{})
	first := workerOptions{handle: func(_ context.Context, d api.Delivery) api.Settlement {
		held <- d
		<-release
		return api.Settlement{Result: api.Ack}
	}}
	a := join(t, log, withTTL(orderedSettings(server, "a", "", ""), leaseTTL), first)
	awaitRoles(t, a)
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(20, "m")...)
	d := <-held
	b := join(t, log, withTTL(orderedSettings(server, "b", "", ""), leaseTTL), busyFor(time.Millisecond))
	awaitRoles(t, a, b)

	a.Signal(syscall.SIGSTOP)
	paused := log.now()
	log.cut(a.Name, paused+leaseTTL*2/3)
	next := b.awaitHandover(paused)
	if took := next.Got - paused; took > harness.TimeLimit(leaseTTL+2*time.Second) {
		t.Errorf("the other one went on after %v", took)
	}
	harness.Equal(t, "message", next.ID, string(d.Payload()))
	if next.Fence <= d.Fence {
		t.Errorf("fence %d after %d", next.Fence, d.Fence)
	}
	harness.Equal(t, "attempt", next.Attempt, d.Attempt+1)
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(20, "while-a-is-paused")...)
	harness.Eventually(t, "the other one has handled everything", harness.Timeout, func() bool { return len(handoversAt(log, b.Agent)) == 40 })

	a.Signal(syscall.SIGCONT)
	harness.Eventually(t, "the session is told that the message is revoked", harness.Timeout, func() bool { return a.app.wasRevoked(d.Token, "lease_lost") })
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(20, "when-a-is-awake")...)
	close(release)
	harness.Eventually(t, "the old one's ack is answered", harness.Timeout, func() bool { return handoversAt(log, a.Agent)[0].Status != "" })
	old := handoversAt(log, a.Agent)[0]
	harness.Equal(t, "answer to the late ack", old.Status, string(api.StatusLeaseLost))
	harness.Eventually(t, "everything is handled", harness.Timeout, func() bool { return len(handoversAt(log, b.Agent)) == 60 })
	harness.Eventually(t, "the old one stands by", harness.Timeout, func() bool { return a.CapsuleQueue().Lease == "standby" })
	harness.Equal(t, "messages that the old one handed out", len(handoversAt(log, a.Agent)), 1)
	finish(t, server, log, a, b)
}

// A holder whose app only waits is paused: what comes in meanwhile is not its own when it wakes up.
func TestAPausedIdleHolderHandsOutNothing(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, log := harness.StartNATS(t), newHistory()
	a := join(t, log, orderedSettings(server, "a", "", ""), workerOptions{})
	awaitRoles(t, a)
	b := join(t, log, orderedSettings(server, "b", "", ""), workerOptions{})
	awaitRoles(t, a, b)
	a.Signal(syscall.SIGSTOP)
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(100, "m")...) // a hears of them when it wakes up
	harness.Eventually(t, "the other one has begun", harness.Timeout, func() bool { return len(handoversAt(log, b.Agent)) > 0 })
	a.Signal(syscall.SIGCONT)
	harness.Eventually(t, "everything is handled", harness.Timeout, func() bool { return len(log.handovers()) >= 100 })
	harness.Equal(t, "messages that the old one handed out", len(handoversAt(log, a.Agent)), 0)
	finish(t, server, log, a, b)
}

// The server is killed and comes back, again and again: never two at work, and somebody soon after it is back.
func TestTheServerIsKilledUnderTwoAgents(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	times := harness.BySize(10, 3)
	server, log := harness.StartNATS(t), newHistory()
	a := join(t, log, orderedSettings(server, "a", "", ""), busyFor(2*time.Millisecond))
	b := join(t, log, orderedSettings(server, "b", "", ""), busyFor(2*time.Millisecond))
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(4000*times, "m")...)
	var gaps []time.Duration
	for i := range times {
		awaitRoles(t, a, b)
		before := len(log.handovers())
		harness.Eventually(t, "work flows", harness.Timeout, func() bool { return len(log.handovers()) > before+100 })
		server.Kill()
		if i%2 == 1 {
			time.Sleep(3 * leaseTTL) // the outage outlasts the lease
		}
		server.Start()
		back := log.now()
		harness.Eventually(t, "work goes on", harness.Timeout, func() bool {
			return log.last().Got > back
		})
		gaps = append(gaps, log.record().silence(back, log.now()))
	}
	harness.WantRoundsWithin(t, "nobody at work after the server was back", leaseTTL+time.Second, gaps)
	finish(t, server, log, a, b)
}

// The bucket is deleted: the holder stops at once and says so, nobody works, and when it is there again work goes on
// under a higher fence.
func TestTheBucketIsDeleted(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	const leaseTTL = 6 * time.Second // long beside the moments for which processes stand still
	server, log := harness.StartNATS(t), newHistory()
	a := join(t, log, withTTL(orderedSettings(server, "a", "", ""), leaseTTL), busyFor(2*time.Millisecond))
	b := join(t, log, withTTL(orderedSettings(server, "b", "", ""), leaseTTL), busyFor(2*time.Millisecond))
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(10_000, "m")...)
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	for round := range 2 {
		holder, others := awaitRoles(t, a, b)
		holder.awaitHandover(log.now())
		harness.Eventually(t, "no status speaks of the round before", harness.Timeout, func() bool {
			return !strings.Contains(a.CapsuleQueue().Why+b.CapsuleQueue().Why, "bucket")
		})
		logged := strings.Count(holder.Stderr.String(), "vanished")
		harness.LogFault(t, "deleted", "bucket")
		if err := js.DeleteKeyValue(t.Context(), "fairlead"); err != nil {
			t.Fatal(err)
		}
		deleted := log.now()
		for _, m := range []*member{holder, others[0]} {
			harness.Eventually(t, "the status says so", harness.Timeout, func() bool {
				return strings.Contains(m.CapsuleQueue().Why, "bucket")
			})
		}
		harness.Eventually(t, "the holder says so in its log", harness.Timeout, func() bool {
			return strings.Count(holder.Stderr.String(), "vanished") > logged
		})
		harness.Eventually(t, "its worker has noted what it got", harness.Timeout, func() bool { return holder.Capsule("main").InFlight == 0 })
		before := log.now()
		hands := log.handovers()
		if last := hands[len(hands)-1]; last.Got > deleted+leaseTTL/5+time.Second { // its trust lasts longer
			t.Errorf("round %d: handed out %v after the bucket was deleted", round, last.Got-deleted)
		}
		time.Sleep(leaseTTL + 500*time.Millisecond) // nobody claims what is not there
		hands = log.handovers()
		last := hands[len(hands)-1]
		if last.Got > before {
			t.Errorf("round %d: handed out without a bucket, %v after it was deleted", round, last.Got-deleted)
		}
		if _, stderr, code := harness.Command(t, nil, "setup", "--config", filepath.Join(a.Dir, "fairlead.yaml")); code != 0 {
			t.Fatalf("setup: exit code %d: %s", code, stderr)
		}
		back := log.now()
		harness.Eventually(t, "work goes on", harness.Timeout, func() bool {
			return log.last().Got > back
		})
		hands = log.handovers()
		next := hands[len(hands)-1]
		t.Logf("round %d: %v without a bucket, and work %v after it was there again", round, back-deleted, next.Got-back)
		if next.Fence <= last.Fence {
			t.Errorf("round %d: fence %d after %d", round, next.Fence, last.Fence)
		}
	}
	finish(t, server, log, a, b)
}

// countHandovers counts the hand-overs of a message.
func countHandovers(log *history, id string) (n int) {
	for _, h := range log.handovers() {
		if h.ID == id {
			n++
		}
	}
	return n
}
