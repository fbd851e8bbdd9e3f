//go:build long

package recovery

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// TestSoak injects random faults for FAIRLEAD_SOAK, into agents that work on a queue which all share and on an ordered one,
// and judges the record at the end. Between the faults memory, goroutines and file descriptors return to their base line.
func TestSoak(t *testing.T) {
	long := soakDuration(t)
	server := harness.StartNATS(t)
	s := &soak{t: t, rng: rand.New(rand.NewPCG(harness.Seed(), 11)), server: server, f: startFleet(t, server, 3, 1)}
	s.faults = []func() string{s.stopAgent, s.killAgent, s.pauseAgent, s.crashApps, s.interruptServer, s.cutNetwork, s.slowNetwork, s.freezeServer}
	s.run(long)
}

// TestSoakOfACluster is TestSoak on three servers, which are killed and cut off.
func TestSoakOfACluster(t *testing.T) {
	long := soakDuration(t)
	c := harness.StartCluster(t)
	s := &soak{t: t, rng: rand.New(rand.NewPCG(harness.Seed(), 12)), cluster: c, f: startFleet(t, c.NATSServer, 3, 3)}
	s.faults = []func() string{s.stopAgent, s.killAgent, s.pauseAgent, s.crashApps, s.killServer, s.cutOffServer}
	s.run(long)
}

// soakDuration is for how long.
func soakDuration(t *testing.T) time.Duration {
	t.Helper()
	long, err := time.ParseDuration(os.Getenv("FAIRLEAD_SOAK"))
	if err != nil || long <= 0 {
		t.Skip("takes as long as FAIRLEAD_SOAK says")
	}
	return long
}

type soak struct {
	t       *testing.T
	rng     *rand.Rand
	server  *harness.NATSServer // nil in a cluster
	cluster *harness.Cluster    // nil on one server
	f       *fleet
	faults  []func() string // each does something to somebody, mends it, and says what it was
	base    usage           // of an agent before the first fault
	most    usage           // of one that has recovered from a fault
}

// usage is what an agent uses.
type usage struct{ mebibytes, goroutines, files int }

func (u usage) max(o usage) usage {
	return usage{max(u.mebibytes, o.mebibytes), max(u.goroutines, o.goroutines), max(u.files, o.files)}
}

func (u usage) String() string {
	return fmt.Sprintf("%d MiB, %d goroutines and %d file descriptors", u.mebibytes, u.goroutines, u.files)
}

func (s *soak) run(long time.Duration) {
	t := s.t
	s.f.awaitProgress(s.f.log.now(), harness.Timeout)
	time.Sleep(2 * time.Second)
	for _, m := range s.f.members {
		s.base = s.base.max(s.usage(m))
	}
	began := time.Now()
	for n := 1; time.Since(began) < long; n++ {
		at := s.f.log.now()
		what := s.faults[s.rng.IntN(len(s.faults))]()
		if s.cluster != nil {
			s.cluster.AwaitHealthy()
		}
		s.f.log.outage(at)
		s.f.awaitProgress(s.f.log.now(), recovery)
		harness.Eventually(t, "the backlog is gone after "+what, recovery, func() bool { return s.f.backlog() < 50 })
		s.awaitBaselineUsage(what)
		fmt.Printf("soak: %v of %v, %d faults, %d messages stored, %d handed over; last: %s\n", time.Since(began).Round(time.Second), long, n,
			len(s.f.log.record().Stored), len(s.f.log.handovers()), what)
	}
	harness.CheckPromise(t, "L6", true, "no backlog within %v of each fault", recovery)
	harness.CheckPromise(t, "S8", true, "between faults at most %v; before the first one %v", s.most, s.base)
	s.f.end()
}

func (s *soak) randomMember() (*member, int) {
	i := s.rng.IntN(len(s.f.members))
	return s.f.members[i], i
}

func (s *soak) randomDuration() time.Duration {
	return 100*time.Millisecond + time.Duration(s.rng.Int64N(int64(2*clusterTTL)))
}

func (s *soak) stopAgent() string {
	m, _ := s.randomMember()
	m.Stop()
	m.crash()
	m.restart()
	return "clean stop of " + m.Name
}

func (s *soak) killAgent() string {
	m, _ := s.randomMember()
	m.Kill()
	m.crash()
	time.Sleep(s.randomDuration() / 2)
	m.restart()
	return "kill of " + m.Name
}

func (s *soak) pauseAgent() string {
	m, _ := s.randomMember()
	d := s.randomDuration()
	m.Signal(syscall.SIGSTOP)
	time.Sleep(d)
	m.Signal(syscall.SIGCONT)
	return fmt.Sprintf("pause of %s for %v", m.Name, d)
}

func (s *soak) crashApps() string {
	m, _ := s.randomMember()
	m.crash()
	m.app = startWorker(m.Agent, m.log, m.h)
	m.startPoolWorkers()
	return "crash of the apps of " + m.Name
}

func (s *soak) interruptServer() string {
	d := s.randomDuration()
	s.server.Kill()
	time.Sleep(d)
	s.server.Start()
	return fmt.Sprintf("the server away for %v", d)
}

func (s *soak) cutNetwork() string {
	m, i := s.randomMember()
	d, l := s.randomDuration(), s.f.links[i]
	l.Set([]harness.LinkState{{ToServer: true}, {ToAgent: true}, {ToServer: true, ToAgent: true}}[s.rng.IntN(3)])
	time.Sleep(d)
	l.Change(harness.LinkState{})
	return fmt.Sprintf("network of %s cut for %v", m.Name, d)
}

func (s *soak) slowNetwork() string {
	m, i := s.randomMember()
	d, l := s.randomDuration(), s.f.links[i]
	l.Set(harness.LinkState{Delay: 20 * time.Millisecond})
	time.Sleep(d / 2)
	l.Reset()
	time.Sleep(d / 2)
	l.Change(harness.LinkState{})
	return "slow network of " + m.Name + " with a reset"
}

func (s *soak) freezeServer() string {
	d := s.randomDuration()
	s.server.Signal(syscall.SIGSTOP)
	time.Sleep(d / 2)
	s.server.Signal(syscall.SIGCONT)
	return fmt.Sprintf("the server stands still for %v", d/2)
}

func (s *soak) killServer() string {
	n := s.cluster.Nodes[s.rng.IntN(harness.ClusterSize)]
	d := s.randomDuration()
	n.Kill()
	time.Sleep(d)
	n.Relaunch()
	return fmt.Sprintf("kill of server %s, away for %v", n.Name, d)
}

func (s *soak) cutOffServer() string {
	n := s.cluster.Nodes[s.rng.IntN(harness.ClusterSize)]
	d, silently := 2*s.randomDuration(), s.rng.IntN(2) == 0
	n.Cut(silently)
	time.Sleep(d)
	n.Heal()
	return fmt.Sprintf("server %s cut off for %v, silently: %t", n.Name, d, silently)
}

// usage is what an agent uses now, in its own words.
func (s *soak) usage(m *member) usage {
	all, _ := m.Scrape(m.s.Probes)
	return usage{int(all["process_resident_memory_bytes"]) >> 20, int(all["go_goroutines"]), int(all["process_open_fds"])}
}

// awaitBaselineUsage waits until all agents use about what they used before the first fault.
func (s *soak) awaitBaselineUsage(what string) {
	s.t.Helper()
	limit := usage{2*s.base.mebibytes + 30, s.base.goroutines*5/4 + 20, s.base.files + 15}
	var used usage
	within := time.Now().Add(recovery)
	for {
		used = usage{}
		for _, m := range s.f.members {
			used = used.max(s.usage(m))
			if strings.Contains(m.Stderr.String(), "panic") {
				s.t.Errorf("%s panicked", m.Name)
			}
		}
		if used.max(limit) == limit {
			s.most = s.most.max(used)
			return
		}
		if time.Now().After(within) {
			harness.CheckPromise(s.t, "S8", false, "%v %v after %s; before the first fault %v", used, recovery, what, s.base)
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}
