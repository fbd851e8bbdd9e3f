//go:build long

package behaviour

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// orderCell is one setting in which the promises about order are tested.
type orderCell struct {
	starter bool          // the queues are those of fairlead init, and not bare ones
	slots   int           // of all workers together
	job     time.Duration // how long a job takes
	workers int
	queues  int // the capsule serves "q", and with two also "other"
}

const (
	quickJob = 50 * time.Millisecond
	slowJob  = 2 * time.Second
)

func (c orderCell) String() string {
	return fmt.Sprintf("%s/slots=%d/job=%v/workers=%d/queues=%d", map[bool]string{false: "bare", true: "init"}[c.starter], c.slots, c.job, c.workers, c.queues)
}

func orderCells() (all []orderCell) {
	for _, starter := range []bool{false, true} {
		for _, slots := range []int{2, 4, 20} {
			for _, job := range []time.Duration{quickJob, slowJob} {
				for shape := range 4 {
					all = append(all, orderCell{starter, slots, job, 1 + shape/2, 1 + shape%2})
				}
			}
		}
	}
	return all
}

// orderStart is the start of one job.
type orderStart struct {
	at                  time.Time
	capsule, queue, key string
	worker              int
	seq, fence          uint64
}

// orderScene is an agent with the queues of a cell, and the record of its workers' jobs.
type orderScene struct {
	orderCell
	t *testing.T
	a *harness.Agent
	// duration returns how long a job takes.
	duration func(*client.Message) time.Duration

	mu      sync.Mutex
	starts  []orderStart
	started int // the workers
}

// startOrderScene starts an agent with the capsules "main" and "standby". extra is added to the definition of "q", and
// capsule to that of "main". Another tenant has had a job in each queue, so that the settings of init take effect.
func startOrderScene(t *testing.T, c orderCell, extra, capsule string) *orderScene {
	queue := "  - name: q\n    priority_levels: [high, medium, low]\n    fair_share: {by: turns}\n"
	if c.starter {
		queue, _, _ = strings.Cut(strings.TrimPrefix(starterQueue(t), "queues:\n"), "capsules:")
	}
	yaml, list := "queues:\n"+strings.Replace(queue, "fair_share: {", extra+"\n    fair_share: {weights: {heavy: 3}, ", 1), "q"
	if c.queues == 2 {
		yaml, list = yaml+strings.Replace(queue, "name: q", "name: other", 1), "q, other"
	}
	yaml += fmt.Sprintf("capsules:\n  - {name: main, queues: [%s], consumer_priority: 10, %s}\n  - {name: standby, queues: [%[1]s], consumer_priority: 1}\n", list, capsule)
	s := &orderScene{orderCell: c, t: t, a: harness.StartAgent(t, harness.Settings{NATS: harness.StartNATS(t).URL, YAML: yaml})}
	s.duration = func(*client.Message) time.Duration { return c.job }
	for name := range strings.SplitSeq(list, ", ") {
		s.a.Publish(name, "", api.HeaderKey, "earlier", api.HeaderID, "earlier")
		s.a.AdminCall("POST", "/v1/queues/"+name+"/purge", "{}", new(any))
	}
	return s
}

// publish adds n jobs of a tenant to a queue.
func (s *orderScene) publish(queue, key, level string, n int) {
	s.a.BatchText(queue, bytes.Repeat(fmt.Appendf(nil, `{"data":"","key":%q,"kind":%[2]q,"priority":%[2]q}`+"\n", key, level), n))
}

// processHeader matches the name that a client gives its process.
var processHeader = regexp.MustCompile(api.HeaderProcess + `: [A-Z0-9]`)

// ownProcessConn changes the first character of that name, so that the workers of one test count as separate processes.
type ownProcessConn struct {
	net.Conn
	mark byte
}

func (c ownProcessConn) Write(p []byte) (int, error) {
	return c.Conn.Write(processHeader.ReplaceAll(p, append([]byte(api.HeaderProcess+": "), c.mark)))
}

// work starts a Go worker of a capsule. The returned function stops it.
func (s *orderScene) work(capsule string, slots int) (stop func()) {
	s.started++
	worker := s.started
	c := client.NewWithDialer(s.a.Socket, func(ctx context.Context) (net.Conn, error) {
		conn, err := harness.Dial(ctx, "unix", s.a.Socket)
		return ownProcessConn{conn, byte('a' + worker)}, err
	})
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		_ = c.Work(ctx, capsule, slots, func(_ context.Context, m *client.Message) error { // it ends with ctx
			s.mu.Lock()
			s.starts = append(s.starts, orderStart{time.Now(), capsule, m.Queue, m.Key, worker, m.Seq, m.Fence})
			s.mu.Unlock()
			select {
			case <-time.After(s.duration(m)):
			case <-s.t.Context().Done():
			}
			return nil
		}, client.Logger(slog.New(slog.DiscardHandler)))
	})
	s.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

// workMain starts the cell's workers.
func (s *orderScene) workMain() (stops []func()) {
	time.Sleep(time.Millisecond) // as in real time, a backlog is older than its first start
	for range s.workers {
		stops = append(stops, s.work("main", s.slots/s.workers))
	}
	return stops
}

// where returns the starts that match, in order.
func (s *orderScene) where(matches func(orderStart) bool) []orderStart {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.starts), func(x orderStart) bool { return !matches(x) })
}

func ofTenant(key string) func(orderStart) bool {
	return func(x orderStart) bool { return x.key == key }
}

// await waits until n jobs of a tenant have started, and returns their starts.
func (s *orderScene) await(key string, n int) []orderStart {
	s.t.Helper()
	for range 10 * n {
		if starts := s.where(ofTenant(key)); len(starts) >= n {
			return starts
		}
		time.Sleep(max(s.job, time.Second/4))
	}
	s.t.Fatalf("only %d of %d jobs of %s have started", len(s.where(ofTenant(key))), n, key)
	return nil
}

// before returns how many jobs of a tenant started earlier than the last of the given ones.
func (s *orderScene) before(key string, starts []orderStart) int {
	return len(s.where(func(x orderStart) bool { return x.key == key && x.at.Before(starts[len(starts)-1].at) }))
}
