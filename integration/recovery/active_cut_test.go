//go:build long

package recovery

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// The holder is cut off from the server in the middle of a message. It trusts its lease for two thirds of the TTL: then its
// app is told, and the message cannot be settled. The other one takes over, under a higher fence. Other cuts than the first one are for
// the fault matrix: package leases simulates them all.
func TestAHolderThatIsCutOff(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	// Between the end of the trust and the end of the lease there is time for a process to stand still, and to be seen too late.
	const leaseTTL = 12 * time.Second
	const trust = leaseTTL * 2 / 3
	for _, c := range []struct {
		name     string
		cut      harness.LinkState
		reset    bool
		takeover time.Duration // at most, after the cut
	}{
		{"both ways", harness.LinkState{ToServer: true, ToAgent: true}, false, leaseTTL + 500*time.Millisecond},
		{"to the server", harness.LinkState{ToServer: true}, false, leaseTTL + 500*time.Millisecond},
		// Its renewals still arrive, as long as it sends them.
		{"from the server", harness.LinkState{ToAgent: true}, false, trust + leaseTTL + 500*time.Millisecond},
		{"with a reset", harness.LinkState{Refused: true}, true, leaseTTL + 500*time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.name != "both ways" {
				harness.Slow(t)
			}
			harness.Parallel(t)
			server, log := harness.StartNATS(t), newHistory()
			held, release := make(chan api.Delivery, 1), make(chan struct{})
			first := workerOptions{handle: func(ctx context.Context, d api.Delivery) api.Settlement {
				select {
				case held <- d:
					<-release
				default:
				}
				return api.Settlement{Result: api.Ack}
			}}
			l := server.Link(t)
			s := withTTL(orderedSettings(server, "a", "", ""), leaseTTL)
			s.NATS = l.URL
			a := join(t, log, s, first)
			awaitRoles(t, a)
			publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(200, "m")...)
			d := <-held
			b := join(t, log, withTTL(orderedSettings(server, "b", "", ""), leaseTTL), busyFor(5*time.Millisecond))
			awaitRoles(t, a, b)

			l.Set(c.cut)
			if c.reset {
				l.Reset()
			}
			cut := log.now()
			log.cut(a.Name, cut+trust+100*time.Millisecond) // its goroutines need a moment to say so
			harness.Eventually(t, "the app is told when the trust ends, not when the lease does", trust+min(harness.TimeLimit(time.Second), leaseTTL/4), func() bool { return a.app.wasRevoked(d.Token, "lease_lost") })
			told := log.now() - cut
			next := b.awaitHandover(cut)
			t.Logf("the app was told %v after the cut, the other one went on after %v", told, next.Got-cut)
			if took := next.Got - cut; took > harness.TimeLimit(c.takeover+time.Second) || took < trust {
				t.Errorf("the other one went on after %v, want between %v and %v", took, trust, c.takeover)
			}
			harness.Equal(t, "message", next.ID, string(d.Payload()))
			close(release)
			harness.Eventually(t, "the late ack is answered", harness.Timeout, func() bool { return handoversAt(log, a.Agent)[0].Status != "" })
			harness.Equal(t, "answer to the late ack", handoversAt(log, a.Agent)[0].Status, string(api.StatusLeaseLost))

			l.Set(harness.LinkState{})
			awaitRoles(t, a, b)
			harness.Eventually(t, "everything is handled", harness.Timeout, func() bool { return len(handoversAt(log, b.Agent)) >= 200 })
			harness.Equal(t, "messages that the one that was cut off had", len(handoversAt(log, a.Agent)), 1)
			finish(t, server, log, a, b)
		})
	}
}

// The server stands still, for less than a lease and for longer, and goes on: never two at work, and somebody soon.
func TestTheServerStandsStill(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server, log := harness.StartNATS(t), newHistory()
	a := join(t, log, orderedSettings(server, "a", "", ""), busyFor(2*time.Millisecond))
	b := join(t, log, orderedSettings(server, "b", "", ""), busyFor(2*time.Millisecond))
	publishAndRecord(server, log, "jobs", "fl.q.jobs.d._", harness.Numbered(10_000, "m")...)
	var gaps []time.Duration
	for _, still := range []time.Duration{leaseTTL / 4, leaseTTL * 9 / 10, leaseTTL * 3 / 2} {
		awaitRoles(t, a, b)
		before := len(log.handovers())
		harness.Eventually(t, "work flows", harness.Timeout, func() bool { return len(log.handovers()) > before+100 })
		server.Signal(syscall.SIGSTOP)
		time.Sleep(still)
		server.Signal(syscall.SIGCONT)
		back := log.now()
		harness.Eventually(t, "work goes on", harness.Timeout, func() bool {
			return log.last().Got > back
		})
		gaps = append(gaps, log.record().silence(back, log.now()))
	}
	harness.WantRoundsWithin(t, "nobody at work after the server went on", leaseTTL+time.Second, gaps)
	finish(t, server, log, a, b)
}
