//go:build long

package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// leaseTTL is short, so that takeovers can be waited for.
const leaseTTL = 2 * time.Second

// orderedSettings is the configuration of an agent on a queue with a single active consumer, whose acknowledgement wait is so long that it is the
// lease that brings a message back. more goes into the queue, and rest behind its capsule's queues.
func orderedSettings(server *harness.NATSServer, id, more, rest string) harness.Settings {
	return harness.Settings{ID: id, NATS: server.URL, YAML: fmt.Sprintf(`
coordination: {heartbeat_interval: 200ms, stale_after: 1s, lease_ttl: %v}
queues: [{name: jobs, single_active_consumer: true, ack_wait: 5m%s}]
capsules: [{name: main, queues: [jobs], concurrency: 10%s}]
`, leaseTTL, more, rest)}
}

// withTTL is s with another time to live of leases.
func withTTL(s harness.Settings, ttl time.Duration) harness.Settings {
	s.YAML = strings.Replace(s.YAML, fmt.Sprintf("lease_ttl: %v", leaseTTL), fmt.Sprintf("lease_ttl: %v", ttl), 1)
	return s
}

// calmSettings is ordered for tests in which nobody is to lose a lease, or to be taken for dead, because its process stood still for a
// moment.
func calmSettings(server *harness.NATSServer, id, more, rest string) harness.Settings {
	s := withTTL(orderedSettings(server, id, more, rest), 10*time.Second)
	s.YAML = strings.Replace(s.YAML, "stale_after: 1s", "stale_after: 5s", 1)
	return s
}

// A member is an agent that can be started again, and the app beside it.
type member struct {
	*harness.Agent
	t   *testing.T
	run atomic.Pointer[harness.Agent] // the same agent, for other goroutines
	s   harness.Settings
	log *history
	h   workerOptions
	app *worker
	// pool starts the apps of other capsules; nil is none.
	pool    func(m *member) []*worker
	workers []*worker // those that it started
}

// join starts an agent and its app.
func join(t *testing.T, log *history, s harness.Settings, h workerOptions) *member {
	t.Helper()
	s.Dir = harness.TempDir(t)
	m := &member{t: t, s: s, log: log, h: h}
	m.restart()
	return m
}

// restart starts the agent and its app again.
func (m *member) restart() {
	m.t.Helper()
	m.Agent = harness.StartAgent(m.t, m.s)
	m.run.Store(m.Agent)
	m.app = startWorker(m.Agent, m.log, m.h)
	m.startPoolWorkers()
}

// startPoolWorkers starts the apps of other capsules.
func (m *member) startPoolWorkers() {
	if m.pool != nil {
		m.workers = m.pool(m)
	}
}

// leave ends all its apps when they have settled what they have.
func (m *member) leave() {
	for _, w := range append(m.workers, m.app) {
		w.leave()
	}
}

// crash ends all its apps in the middle of whatever they do.
func (m *member) crash() {
	for _, w := range append(m.workers, m.app) {
		w.crash()
	}
}

// current is the agent as it was started last.
func (m *member) current() *harness.Agent { return m.run.Load() }

func holdsLease(a *harness.Agent) bool { return a.CapsuleQueue().Lease == "holder" }

// awaitRoles waits until one member holds the lease and all others stand by with an app, and returns them in this order.
func awaitRoles(t *testing.T, all ...*member) (holder *member, others []*member) {
	t.Helper()
	harness.Eventually(t, "one agent holds the lease and the others stand by", harness.Timeout, func() bool {
		holder, others = nil, nil
		for _, m := range all {
			switch p := m.CapsuleQueue(); {
			case p.Lease == "holder" && holder == nil:
				holder = m
			case p.Lease == "standby" && m.Capsule("main").Demand:
				others = append(others, m)
			}
		}
		return holder != nil && len(others) == len(all)-1
	})
	return holder, others
}

// handoversAt are the hand-overs at some agents, in order.
func handoversAt(log *history, agents ...*harness.Agent) []handover {
	var some []handover
	for _, h := range log.handovers() {
		if slices.ContainsFunc(agents, func(a *harness.Agent) bool { return a.Name == h.Agent }) {
			some = append(some, h)
		}
	}
	return some
}

// awaitHandover waits for a hand-over at an agent after a time, and returns it.
func (m *member) awaitHandover(after time.Duration) handover {
	m.t.Helper()
	var found handover
	harness.Eventually(m.t, "work comes to "+m.Name, harness.Timeout, func() bool {
		for _, h := range handoversAt(m.log, m.Agent) {
			if h.Got > after {
				found = h
				return true
			}
		}
		return false
	})
	return found
}

// busyFor handles every message for a time.
func busyFor(d time.Duration) workerOptions {
	return workerOptions{handle: func(ctx context.Context, _ api.Delivery) api.Settlement {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return api.Settlement{Result: api.Ack}
	}}
}

func TestRoundsFailIfTheyAreLateOrTooFew(t *testing.T) {
	for want, rounds := range map[string][]time.Duration{
		"<nil>":                                 {1, 9, 5},
		"[1ns 6ns 9ns], half of them above 5ns": {1, 6, 9},
		"2 rounds are too few to judge":         {1, 1},
	} {
		harness.Equal(t, "the judgement", fmt.Sprint(harness.CheckRounds(rounds, 5)), want)
	}
}

// finish ends all apps, and judges the record together with what is left.
func finish(t *testing.T, server *harness.NATSServer, log *history, all ...*member) {
	t.Helper()
	for _, m := range all {
		m.app.leave()
	}
	checkHistory(t, log, finalState{Left: remainingPayloads(server, "FL_Q_jobs")})
}

// stopHolder stops whoever holds the lease in good order and starts it again. It returns the time from its last settlement
// to the first message of the one that follows.
func stopHolder(t *testing.T, log *history, a, b *member) time.Duration {
	t.Helper()
	holder, others := awaitRoles(t, a, b)
	holder.awaitHandover(log.now())
	holder.Stop()
	stopped := log.now()
	hands := handoversAt(log, holder.Agent)
	last := hands[len(hands)-1]
	next := others[0].awaitHandover(last.Got)
	if next.Fence <= last.Fence {
		t.Errorf("fence %d after %d", next.Fence, last.Fence)
	}
	if took := next.Got - stopped; took > harness.TimeLimit(2*time.Second) { // what is promised is for the middle of all rounds
		t.Errorf("the other went on %v after the holder's process had ended", took)
	}
	holder.app.crash()
	holder.restart()
	return next.Got - last.Ended
}

// The holder stops: the other one goes on within 250 ms, in order, and never together with it.
func TestAStoppedHolderIsFollowedAtOnce(t *testing.T) {
	harness.Slow(t)
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server, log := harness.StartNATS(t), newHistory()
		a := join(t, log, calmSettings(server, "a", "", ""), busyFor(2*time.Millisecond))
		b := join(t, log, calmSettings(server, "b", "", ""), busyFor(2*time.Millisecond))
		publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(10_000, "m")...)
		var gaps []time.Duration
		for range 3 {
			gaps = append(gaps, stopHolder(t, log, a, b))
		}
		harness.WantRoundsWithin(t, "from the last settlement of the one that stops to the first message of the other", 250*time.Millisecond, gaps)
		finish(t, server, log, a, b)
		for _, h := range log.handovers() {
			if h.Attempt != 1 {
				t.Errorf("%s: a clean stop costs an attempt", &h)
			}
		}
	})
}

// A holder that has nothing to do lets go as fast, although its app waits in a pull.
func TestAnIdleHolderIsFollowedAtOnce(t *testing.T) {
	harness.VirtualUnlessFullSize(t, func(t *testing.T) {
		server, log := harness.StartNATS(t), newHistory()
		a := join(t, log, calmSettings(server, "a", "", ""), workerOptions{})
		b := join(t, log, calmSettings(server, "b", "", ""), workerOptions{})
		var gaps []time.Duration
		for range 3 {
			holder, others := awaitRoles(t, a, b)
			harness.Eventually(t, "its app waits", harness.Timeout, func() bool { return holder.Capsule("main").Pulls > 0 })
			stopped := time.Now()
			holder.Signal(harness.SIGTERM)
			harness.Eventually(t, "the other holds the lease", harness.Timeout, func() bool { return holdsLease(others[0].Agent) })
			gaps = append(gaps, time.Since(stopped))
			harness.Equal(t, "exit code", holder.Wait(harness.Timeout), 0)
			holder.app.crash()
			holder.restart()
		}
		harness.WantRoundsWithin(t, "from the signal to the other's tenure", 250*time.Millisecond, gaps)
	})
}

// The holder is killed: the other one goes on within the lease's TTL and half a second.
func TestAKilledHolderIsFollowedWithinTheLease(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, log := harness.StartNATS(t), newHistory()
	a := join(t, log, orderedSettings(server, "a", "", ""), busyFor(2*time.Millisecond))
	b := join(t, log, orderedSettings(server, "b", "", ""), busyFor(2*time.Millisecond))
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(10_000, "m")...)
	var gaps []time.Duration
	for range 3 {
		holder, others := awaitRoles(t, a, b)
		holder.awaitHandover(log.now())
		killed := log.now()
		holder.Kill()
		took := others[0].awaitHandover(killed).Got - killed
		if gaps = append(gaps, took); took > harness.TimeLimit(leaseTTL+2*time.Second) {
			t.Errorf("the other went on after %v", took)
		}
		holder.app.crash()
		holder.restart()
	}
	harness.WantRoundsWithin(t, "from the kill to the first message of the other", leaseTTL+500*time.Millisecond, gaps)
	finish(t, server, log, a, b)
}
