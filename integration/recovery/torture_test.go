//go:build long

package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

const (
	// tortureFile takes further settings of the queue fair, further queues, and their names.
	tortureFile = `
coordination: {heartbeat_interval: 500ms, stale_after: 3s}
queues:
  - {name: plain, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 1}}
  - {name: fair, priority_levels: 3, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms, 1s]}, storage: {replicas: 3}, %s}
  - {name: ordered, ordered_keys: true, ack_wait: 5s, retry: {max_attempts: 0, backoff: [50ms]}, storage: {replicas: 3}}
%s
capsules:
  - {name: main, queues: [%sordered, fair, plain], concurrency: 100}
`
	// Every fourth seed uses plain fair shares, without schedules and events. The other even seeds use torturePrefetchFile.
	torturePlain    = "fair_share: true"
	tortureIsolated = "fair_share: {by: time}, timeout: 20s, history: 1h, limits: {in_flight: 16, headroom: 1, rate: 500/s}"

	tortureFaultsByDefault = 8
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
	cluster *harness.Cluster
	js      jetstream.JetStream
	files   []harness.Settings
	agents  []*harness.Agent
	workers []*harness.Process
	clients []*client.Client
	admins  []*client.Client
	tap     *wiretap
	tapped  []*harness.Agent // what each worker takes for its agent
	log     string           // the file of successes
	ledger  jobAccounts
	// feeds accounts for schedules and events. It is nil if the run has neither.
	feeds *feedAccounts

	binary     string // the agent under test
	prefetches bool   // the workers ask to

	// publishing is read-locked during each publish and cancellation, so that a backup can be complete.
	publishing sync.RWMutex
}

// TestTorture is make torture. FAIRLEAD_SEED, FAIRLEAD_FAULTS and FAIRLEAD_RELEASE choose the run.
func TestTorture(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	faults := tortureFaultsByDefault
	if text := os.Getenv("FAIRLEAD_FAULTS"); text != "" {
		var err error
		if faults, err = strconv.Atoi(text); err != nil {
			t.Fatalf("FAIRLEAD_FAULTS: %v", err)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("to repeat: make torture SEED=%d FAULTS=%d RELEASE=%s", harness.Seed(), faults, os.Getenv("FAIRLEAD_RELEASE"))
		}
	})
	r := startTorture(t)
	ctx, stop := context.WithCancel(t.Context())
	var publishers sync.WaitGroup
	defer publishers.Wait()
	defer stop()
	for i, queue := range tortureQueues {
		p := &torturePublisher{torture: r, queue: queue, random: rand.New(rand.NewPCG(harness.Seed(), uint64(i+1)))}
		publishers.Go(func() { p.run(ctx) })
	}
	if r.feeds != nil {
		r.setLastingSchedules()
		publishers.Go(func() { r.changeSchedules(ctx, rand.New(rand.NewPCG(harness.Seed(), 100))) })
		publishers.Go(func() { r.emitEvents(ctx, rand.New(rand.NewPCG(harness.Seed(), 101))) })
	}
	r.mirrorAndFlood()
	order := r.random.Perm(len(tortureFaults))
	for i := range faults {
		fault := tortureFaults[order[i%len(order)]]
		if r.prefetches {
			r.drawVersions(r.binary)
			r.awaitPrefetchedJobs(i)
		}
		t.Logf("%s %s", time.Now().Format(time.TimeOnly), fault.name)
		fault.inject(r)
		r.waitUpTo(time.Second)
	}
	r.cluster.AwaitHealthy()
	r.awaitEveryOperation()
	if r.prefetches {
		r.awaitJobsGivenBack(faults)
	}
	backup := r.backUp()
	stop()
	publishers.Wait()
	r.checkJobs(faults)
	r.checkRestore(backup)
}

func startTorture(t *testing.T) *torture {
	binary, extra, commit := harness.Fairlead, tortureIsolated, os.Getenv("FAIRLEAD_RELEASE")
	if commit != "" {
		binary = harness.ReleasedAgent(t, commit)
	}
	if harness.Seed()%4 == 0 {
		extra = torturePlain
	}
	r := &torture{t: t, random: rand.New(rand.NewPCG(harness.Seed(), 0)), cluster: harness.StartCluster(t), tap: newWiretap(), log: filepath.Join(harness.TempDir(t), "succeeded")}
	r.cluster.Auth = []nats.Option{nats.MaxReconnects(-1), nats.ReconnectWait(100 * time.Millisecond)}
	var err error
	if r.js, err = jetstream.New(r.cluster.Connect()); err != nil {
		t.Fatal(err)
	}
	yaml := fmt.Sprintf(tortureFile, extra, "", "")
	if r.binary, r.prefetches = binary, harness.Seed()%4 == 2; r.prefetches {
		yaml, binary = torturePrefetchFile, harness.Fairlead
	} else if extra != torturePlain {
		r.feeds = new(feedAccounts)
		yaml = fmt.Sprintf(tortureFile, extra, tortureFeedQueues, tickQueue+", "+strings.Join(tortureSubscribers, ", ")+", ")
	}
	r.startFleet(harness.Settings{NATS: r.cluster.URL, Binary: binary, YAML: yaml})
	r.probe("first")
	return r
}

// startFleet starts an agent and a worker for each language.
func (r *torture) startFleet(file harness.Settings) {
	t := r.t
	for _, language := range harness.ClientLanguages {
		file.ID, file.Dir = language, harness.TempDir(t)
		a := harness.StartAgent(t, file)
		c, admin, tapped := client.New(a.Socket), client.New(a.Admin), r.tap.proxyFor(t, a)
		t.Cleanup(c.Close)
		t.Cleanup(admin.Close)
		r.files = append(r.files, file)
		r.agents = append(r.agents, a)
		r.clients = append(r.clients, c)
		r.admins = append(r.admins, admin)
		r.tapped = append(r.tapped, tapped)
		r.workers = append(r.workers, r.startWorker(len(r.workers)))
	}
}

func (r *torture) startWorker(i int) *harness.Process {
	var env []string
	if r.prefetches {
		env = []string{"PREFETCH=1"}
	}
	return harness.StartClientWorker(r.t, r.tapped[i], "../..", harness.ClientLanguages[i], r.log, env...)
}

// probe has every queue accept one more job at every agent.
func (r *torture) probe(name string) {
	for i, c := range r.clients {
		for _, queue := range tortureQueues {
			id := fmt.Sprint(name, "-", queue, "-", i)
			r.mustRetry("publishing "+id, func(ctx context.Context) error {
				_, err := c.Publish(ctx, queue, client.Message{ID: id, Data: []byte(id + " quick")})
				return err
			})
			r.ledger.accept(acceptedJob{id: id, kind: "quick"})
		}
	}
}

// mustRetry repeats a step that may fail while the cluster recovers from the last fault.
func (r *torture) mustRetry(what string, step func(context.Context) error) {
	r.t.Helper()
	if err := r.retry(step); err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
}

// retry returns a step's last error if it does not succeed in time.
func (r *torture) retry(step func(context.Context) error) error {
	for end := harness.Uptime() + 2*harness.Timeout; ; time.Sleep(250 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(r.t.Context(), 5*time.Second)
		err := step(ctx)
		cancel()
		if err == nil || harness.Uptime() > end {
			return err
		}
	}
}

// outcomes returns what has become of the jobs, and an error while a queue is not empty or cannot be asked.
func (r *torture) outcomes(ctx context.Context) (o jobOutcomes, err error) {
	o.dead = map[string]bool{}
	for _, queue := range tortureQueues {
		if q, failed := r.clients[0].Queue(ctx, queue, 0); failed != nil {
			err = fmt.Errorf("queue %s: %w", queue, failed)
		} else if q.Waiting+q.InFlight+q.Delayed > 0 {
			err = fmt.Errorf("a queue is not empty: %+v", q.QueueSummary)
		}
		list, failed := r.admins[0].Dead(ctx, queue, 1000)
		if failed != nil {
			err = fmt.Errorf("dead letters of %s: %w", queue, failed)
			continue
		}
		for _, letter := range list.Dead {
			o.dead[letter.ID] = true
		}
	}
	o.succeeded = slices.DeleteFunc(harness.SucceededJobs(r.log), isFeedJob)
	o.deliveries = r.tap.deliveries()
	return o, err
}

// awaitEveryOperation keeps a short run going until it has something to check for each promise.
func (r *torture) awaitEveryOperation() {
	r.mustRetry("cancelling, replacing and snoozing", func(context.Context) error {
		found := r.ledger.audit(jobOutcomes{deliveries: r.tap.deliveries()})
		if found.cancelled == 0 || found.replaced == 0 || found.snoozed == 0 {
			return fmt.Errorf("%d jobs were cancelled, %d replaced and %d snoozed", found.cancelled, found.replaced, found.snoozed)
		}
		return nil
	})
	if r.feeds == nil {
		return
	}
	r.mustRetry("deleting a schedule", func(context.Context) error {
		if now := time.Now(); r.feeds.audit(feedOutcomes{began: now, finished: now}).deleted == 0 {
			return errors.New("no DELETE was answered")
		}
		return nil
	})
}

// checkJobs waits for the queues to empty, and accounts for every accepted job.
func (r *torture) checkJobs(faults int) {
	r.probe("last")
	var outcomes jobOutcomes
	var found jobAudit
	stalled := r.retry(func(ctx context.Context) (err error) {
		outcomes, err = r.outcomes(ctx)
		found = r.ledger.audit(outcomes)
		if missing := len(found.broken[promiseKept]); err == nil && missing > 0 {
			return fmt.Errorf("the queues are empty, but %d jobs are missing", missing)
		}
		return err
	})
	r.t.Logf("seed %d: %d faults, %d jobs accepted, %d cancelled, %d replaced, %d snoozed, %d missing, %d repeated", harness.Seed(), faults,
		found.accepted, found.cancelled, found.replaced, found.snoozed, len(found.broken[promiseKept]), found.repeats)
	harness.CheckPromise(r.t, "every queue recovers", stalled == nil, "%v", stalled)
	for _, promise := range torturePromises {
		ids := found.broken[promise]
		harness.CheckPromise(r.t, promise, len(ids) == 0, "%d jobs: %v", len(ids), ids[:min(len(ids), 20)])
		for _, id := range ids[:min(len(ids), 5)] {
			r.t.Logf("%s\n  a lookup finds %s", r.ledger.describe(id, outcomes), r.lookUp(id))
		}
	}
	harness.CheckPromise(r.t, "a fault interrupts few jobs", found.repeats-found.forgotten <= faults*tortureRepeats, "%d repeats", found.repeats-found.forgotten)
	if r.feeds != nil {
		now := time.Now()
		r.checkFeeds(feedOutcomes{began: now, finished: now}, "")
	}
	for i := range r.agents {
		r.alive(r.agents[i].Process)
		r.alive(r.workers[i])
	}
}

// lookUp returns what an agent says about a job that a publisher has named, and its other versions.
func (r *torture) lookUp(name string) string {
	id, _, _ := strings.Cut(name, ".")
	queue, _, _ := strings.Cut(id, "-")
	a := r.agents[0]
	_, text, err := a.Call(a.HTTP, http.MethodGet, "/v1/queues/"+queue+"/jobs?id="+id, nil)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// alive fails the run if a process has ended without being told to.
func (r *torture) alive(p *harness.Process) {
	if !p.Running() {
		r.t.Fatalf("%s has ended by itself", p.Name)
	}
}
