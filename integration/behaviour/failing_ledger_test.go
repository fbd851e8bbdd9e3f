//go:build long

package behaviour

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// ledgerFleet is a queue "q" with a single active consumer, and a queue "other" in the same capsule. Each agent has a
// worker with one slot. Pod 0 starts with the lease.
type ledgerFleet struct {
	pods []*pod

	mu     sync.Mutex
	ends   []error // what each pod's handler returns for a job of q
	starts []ledgerStart
}

type ledgerStart struct {
	pod int
	at  time.Time
}

var errSick = errors.New("the database is unreachable")

func startLedgerFleet(t *testing.T, attempts int, capsules ...string) *ledgerFleet {
	return startLedgerFleetWith(t, fmt.Sprintf("max_attempts: %d, backoff: [1ms]", attempts), capsules...)
}

func startLedgerFleetWith(t *testing.T, retry string, capsules ...string) *ledgerFleet {
	server, f := harness.StartNATS(t), &ledgerFleet{ends: make([]error, len(capsules))}
	for i, capsule := range capsules {
		file := fmt.Sprintf("queues: [{name: q, single_active_consumer: true, retry: {%s}}, {name: other}]\n"+
			"capsules: [{name: q, queues: [q, other], %s}]\n", retry, capsule)
		p := &pod{Agent: harness.StartAgent(t, harness.Settings{ID: fmt.Sprint("pod", i), NATS: server.URL, YAML: file})}
		f.pods = append(f.pods, p)
		startWorker(t, p.Agent, 1, func(_ context.Context, m *client.Message) error { return f.handle(t, i, m) })
		harness.Eventually(t, "pod 0 has the lease", harness.Timeout, func() bool { return f.pods[0].Capsule("q").Queues[0].Lease == "holder" })
	}
	time.Sleep(time.Second) // for the heartbeats
	return f
}

func (f *ledgerFleet) handle(t *testing.T, i int, m *client.Message) error {
	if m.Queue == "other" {
		f.pods[i].attempts.Add(1)
		if m.Key == "endless" {
			<-t.Context().Done()
		}
		return nil
	}
	f.mu.Lock()
	f.starts = append(f.starts, ledgerStart{i, time.Now()})
	end := f.ends[i]
	f.mu.Unlock()
	if time.Sleep(10 * time.Millisecond); end == nil {
		f.pods[i].acks.Add(1)
	}
	return end
}

func (f *ledgerFleet) endWith(pod int, end error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ends[pod] = end
}

// run publishes jobs, and lets the time pass. It returns the pod of each start as a digit, and the pauses between starts.
func (f *ledgerFleet) run(jobs int, d time.Duration) (pods string, pauses []time.Duration) {
	f.pods[0].Batch("q", harness.BatchJobs(jobs, "", harness.BatchJob{})...)
	time.Sleep(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, s := range f.starts {
		if pods += fmt.Sprint(s.pod); i > 0 && s.at.Sub(f.starts[i-1].at) > 50*time.Millisecond {
			pauses = append(pauses, s.at.Sub(f.starts[i-1].at))
		}
	}
	f.starts = nil
	return pods, pauses
}

func TestAFailingPodLeavesTheLedgerToAnother(t *testing.T) {
	for name, first := range map[string]string{"an equal": "", "a standby": "consumer_priority: 1"} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := startLedgerFleet(t, 3, first, "")
			f.endWith(0, errSick)
			pods, pauses := f.run(5, 25*time.Second)
			harness.Equal(t, "the pods of the attempts", pods, "0011111")
			harness.Equal(t, "pauses", len(pauses), 0)
			harness.Equal(t, "warnings", strings.Join(f.pods[0].Warnings(), "\n"), "")
			harness.Equal(t, "failing peers", f.pods[1].countPeers(func(p api.Peer) bool { return p.Failing }), 0)
			pods, _ = f.run(2, time.Second)
			harness.Equal(t, "the pods of later jobs", pods, "11")
		})
	}
}

func TestAStandbyGetsARetryThatWaitsLong(t *testing.T) {
	for name, c := range map[string]struct {
		backoff string
		end     error
		time    time.Duration
	}{
		"a backoff beyond the offer":    {"[1s, 2m]", errSick, 3 * time.Minute},
		"failures that are far apart":   {"[6m, 1s]", errSick, 8 * time.Minute},
		"a delay that the worker names": {"[1s]", client.RetryAfter(2*time.Minute, errSick), 5 * time.Minute},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := startLedgerFleetWith(t, "max_attempts: 3, backoff: "+c.backoff, "consumer_priority: 1", "")
			f.endWith(0, c.end)
			pods, _ := f.run(1, c.time)
			harness.Equal(t, "the pods of the attempts", pods, "001")
		})
	}
}

func TestThePreferredPodGetsAnotherChance(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startLedgerFleet(t, 3, "consumer_priority: 1", "")
		f.endWith(0, errSick)
		f.run(1, 45*time.Second)
		pods, _ := f.run(2, 45*time.Second)
		harness.Equal(t, "the pods while it is still failing", pods, "011")
		f.endWith(0, nil)
		pods, _ = f.run(2, time.Second)
		harness.Equal(t, "the pods once it has recovered", pods, "00")
	})
}

func TestTheLedgerPassesTwoFailingPods(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startLedgerFleet(t, 5, "consumer_priority: 2", "consumer_priority: 1", "")
		f.endWith(0, errSick)
		f.endWith(1, errSick)
		pods, _ := f.run(2, 5*time.Second)
		harness.Equal(t, "the pods of the attempts", strings.Trim(pods, "01"), "22")
	})
}

func TestTheLedgerStaysWithoutAReasonToMove(t *testing.T) {
	for name, c := range map[string]struct {
		capsules []string
		end      error
	}{
		"a lone candidate": {[]string{""}, errSick},
		"failing_after: 0": {[]string{"failing_after: 0", ""}, errSick},
		"rejections":       {[]string{"", ""}, client.Reject(errSick)},
		"snoozes":          {[]string{"", ""}, client.Snooze(10*time.Millisecond, nil)},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := startLedgerFleet(t, 3, c.capsules...)
			f.endWith(0, c.end)
			pods, pauses := f.run(5, 2*time.Second)
			if len(pods) < 5 || strings.Trim(pods, "0") != "" || len(pauses) > 0 {
				t.Errorf("the attempts ran at the pods %s, with the pauses %v", pods, pauses)
			}
		})
	}
}

func TestARivalThatCannotHelpStopsTheLedgerOnlyForATakeover(t *testing.T) {
	for name, disable := range map[string]func(*ledgerFleet){
		"it fails too": func(*ledgerFleet) {},
		"it is busy": func(f *ledgerFleet) {
			f.pods[0].Batch("other", harness.BatchJob{Key: "endless"})
			time.Sleep(3 * time.Second)
		},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			f := startLedgerFleet(t, 3, "", "")
			disable(f)
			f.endWith(0, errSick)
			f.endWith(1, errSick) // either pod can be the busy one
			pods, pauses := f.run(20, 3*time.Second)
			harness.Equal(t, "attempts", len(pods), 60)
			if len(pauses) > 1 || slices.ContainsFunc(pauses, func(d time.Duration) bool { return d > 250*time.Millisecond }) {
				t.Errorf("the queue paused for %v", pauses)
			}
		})
	}
}

func TestAnOfferOfTheLedgerLeavesOtherQueuesTheirConsumerPriority(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		f := startLedgerFleet(t, 3, "consumer_priority: 1", "")
		f.endWith(0, errSick)
		f.run(1, time.Second)
		for range 20 {
			f.pods[0].Batch("other", harness.BatchJob{})
			time.Sleep(100 * time.Millisecond)
		}
		harness.Equal(t, "jobs of the other queue at the preferred pod", f.pods[0].attempts.Load(), 20)
	})
}
