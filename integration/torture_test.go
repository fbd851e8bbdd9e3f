package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/client"
)

const (
	// tortureFile takes further settings of the queue fair.
	tortureFile = `
coordination: {heartbeat_interval: 500ms, stale_after: 3s}
queues:
  - {name: plain, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}}
  - {name: fair, priority_levels: 3, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms, 1s]}, storage: {replicas: 3}, %s}
  - {name: ordered, ordered_keys: true, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 3}}
capsules:
  - {name: main, queues: [ordered, fair, plain], concurrency: 100}
`
	// Odd seeds use the settings that the last release has; even seeds use newer ones.
	tortureReleased = "fair_share: true"
	tortureIsolated = "fair_share: {by: time}, timeout: 20s, history: 1h, limits: {in_flight: 16, headroom: 1, rate: 500/s}"

	tortureFaultsByDefault = 3
	// tortureRepeats is how many jobs one fault may make run again: those of 3 workers with 8 handlers, running and unconfirmed.
	tortureRepeats = 3 * 8 * 2
	// torturePublishes bounds each publisher, however long the faults take.
	torturePublishes = 10_000
)

var tortureQueues = []string{"plain", "fair", "ordered"}

// A torture is three agents on a cluster, each beside a worker in another language, under random faults.
// The seed decides jobs and faults; their timing is the machine's.
type torture struct {
	t       *testing.T
	random  *rand.Rand
	cluster *cluster
	js      jetstream.JetStream
	files   []settings
	agents  []*agent
	workers []*process
	clients []*client.Client
	log     string // the file of successes
	ledger  jobLedger

	// publishing is read-locked during each publish, so that a backup can be complete.
	publishing sync.RWMutex
	// forgotten counts jobs that may run again because an operator destroyed the record of their end.
	forgotten int
}

// TestTorture is make torture. FAIRLEAD_SEED, FAIRLEAD_FAULTS and FAIRLEAD_RELEASE choose the run.
func TestTorture(t *testing.T) {
	t.Parallel()
	faults := tortureFaultsByDefault
	if text := os.Getenv("FAIRLEAD_FAULTS"); text != "" {
		var err error
		if faults, err = strconv.Atoi(text); err != nil {
			t.Fatalf("FAIRLEAD_FAULTS: %v", err)
		}
	}
	r := startTorture(t)
	ctx, stop := context.WithCancel(t.Context())
	var publishers sync.WaitGroup
	defer publishers.Wait()
	defer stop()
	for i, queue := range tortureQueues {
		publishers.Go(func() { r.publish(ctx, queue, rand.New(rand.NewPCG(seed(), uint64(i+1)))) })
	}
	r.mirrorAndFlood()
	order := r.random.Perm(len(tortureFaults))
	for i := range faults {
		fault := tortureFaults[order[i%len(order)]]
		t.Logf("%s %s", time.Now().Format(time.TimeOnly), fault.name)
		fault.inject(r)
		r.last(time.Second)
	}
	r.cluster.awaitHealthy()
	stop()
	publishers.Wait()
	r.judge(faults)
}

func startTorture(t *testing.T) *torture {
	binary, extra := fairlead, tortureReleased
	if commit := os.Getenv("FAIRLEAD_RELEASE"); commit != "" {
		binary = releasedAgent(t, commit)
	} else if seed()%2 == 0 {
		extra = tortureIsolated
	}
	r := &torture{t: t, random: rand.New(rand.NewPCG(seed(), 0)), cluster: startCluster(t), log: filepath.Join(folder(t), "succeeded")}
	r.cluster.auth = []nats.Option{nats.MaxReconnects(-1), nats.ReconnectWait(100 * time.Millisecond)}
	var err error
	if r.js, err = jetstream.New(r.cluster.connect()); err != nil {
		t.Fatal(err)
	}
	for _, language := range clientLanguages {
		file := settings{id: language, nats: r.cluster.url, dir: folder(t), binary: binary, yaml: fmt.Sprintf(tortureFile, extra)}
		a := startAgent(t, file)
		c := client.New(a.socket)
		t.Cleanup(c.Close)
		r.files = append(r.files, file)
		r.agents = append(r.agents, a)
		r.clients = append(r.clients, c)
		r.workers = append(r.workers, startClientWorker(t, a, "..", language, r.log))
	}
	r.probe("first")
	return r
}

// publish sends jobs of all kinds through random agents until ctx ends.
func (r *torture) publish(ctx context.Context, queue string, random *rand.Rand) {
	pace := time.NewTicker(30 * time.Millisecond)
	defer pace.Stop()
	for n := 0; n < torturePublishes && ctx.Err() == nil; n++ {
		<-pace.C
		job := ledgerJob{id: fmt.Sprint(queue, "-", n), kind: "quick"}
		if kinds, roll := []string{"slow", "flaky", "flaky", "bad"}, random.IntN(30); roll < len(kinds) {
			job.kind = kinds[roll]
		}
		m := client.Message{ID: job.id, Key: fmt.Sprint("tenant", random.IntN(8)), Data: []byte(job.id + " " + job.kind)}
		switch queue {
		case "ordered":
			job.lane = m.Key
		case "fair":
			m.Priority = strconv.Itoa(random.IntN(3))
			m.Delay = time.Duration(max(random.IntN(8)-5, 0)) * time.Second
		}
		r.publishing.RLock()
		_, err := r.clients[random.IntN(len(r.clients))].Publish(ctx, queue, m)
		r.publishing.RUnlock()
		if err == nil { // nothing is promised for the others
			r.ledger.accept(job)
		}
	}
}

// probe has every queue accept one more job at every agent.
func (r *torture) probe(name string) {
	for i, c := range r.clients {
		for _, queue := range tortureQueues {
			id := fmt.Sprint(name, "-", queue, "-", i)
			r.insist("publishing "+id, func(ctx context.Context) error {
				_, err := c.Publish(ctx, queue, client.Message{ID: id, Data: []byte(id + " quick")})
				return err
			})
			r.ledger.accept(ledgerJob{id: id, kind: "quick"})
		}
	}
}

// insist repeats a step that may fail while the cluster recovers from the last fault.
func (r *torture) insist(what string, step func(context.Context) error) {
	r.t.Helper()
	if err := r.retry(step); err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
}

// retry returns a step's last error if it does not succeed in time.
func (r *torture) retry(step func(context.Context) error) error {
	for end := ran() + 2*patience; ; time.Sleep(250 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(r.t.Context(), 5*time.Second)
		err := step(ctx)
		cancel()
		if err == nil || ran() > end {
			return err
		}
	}
}

// judge waits for the queues to empty, and accounts for every accepted job.
func (r *torture) judge(faults int) {
	r.probe("last")
	admin := client.New(r.agents[0].admin)
	defer admin.Close()
	var found jobAudit
	stalled := r.retry(func(ctx context.Context) error {
		dead := map[string]bool{}
		var unfinished error
		for _, queue := range tortureQueues {
			q, err := r.clients[0].Queue(ctx, queue, 0)
			if err != nil {
				return fmt.Errorf("queue %s: %w", queue, err)
			}
			if q.Waiting+q.InFlight+q.Delayed > 0 {
				unfinished = fmt.Errorf("a queue is not empty: %+v", q.QueueSummary)
			}
			list, err := admin.Dead(ctx, queue, 1000)
			if err != nil {
				return fmt.Errorf("dead letters of %s: %w", queue, err)
			}
			for _, letter := range list.Dead {
				dead[letter.ID] = true
			}
		}
		found = r.ledger.audit(succeededJobs(r.log), dead)
		if unfinished == nil && len(found.missing) > 0 {
			return fmt.Errorf("the queues are empty, but %d jobs are missing", len(found.missing))
		}
		return unfinished
	})
	r.t.Logf("seed %d: %d faults, %d jobs accepted, %d missing, %d repeated", seed(), faults, found.accepted, len(found.missing), found.repeats)
	none := func(promise string, ids []string) {
		verdict(r.t, promise, len(ids) == 0, "%d jobs: %v", len(ids), ids[:min(len(ids), 20)])
	}
	verdict(r.t, "every queue recovers", stalled == nil, "%v", stalled)
	none("no accepted job is lost", found.missing)
	none("only rejected jobs are dead", found.wronglyDead)
	none("ordered keys keep their order", found.outOfOrder)
	verdict(r.t, "only interrupted jobs run again", found.repeats <= faults*tortureRepeats+r.forgotten, "%d repeats", found.repeats)
	for i := range r.agents {
		r.alive(r.agents[i].process)
		r.alive(r.workers[i])
	}
}

// alive fails the run if a process has ended without being told to.
func (r *torture) alive(p *process) {
	if !p.running() {
		r.t.Fatalf("%s has ended by itself", p.name)
	}
}
