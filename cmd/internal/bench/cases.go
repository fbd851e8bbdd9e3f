package bench

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// Case describes one benchmark: what it measures, and the workload and queue settings that it uses.
type Case struct {
	Name        string // the name in the results
	Description string // a description for the help text
	measure     func(*bench, context.Context, Case) (Result, error)
	compareWith string // an earlier case; the result includes the ratio to its rate or median time
	syncedWith  string // a second such case, which runs only if the server syncs

	tenants           int    // tenants in the backlog, on each of three levels
	flood             int    // jobs of one extra tenant, stored before all others
	ids               bool   // every job has an id
	history           bool   // the queue keeps a job history
	batch             int    // jobs per publish request; 0 means all in one request
	burst             int    // jobs published at once in the Deliver cases; 0 means 1
	queues            int    // queues per agent; 0 means 1
	locks             bool   // every job has a different lock
	handlers          int    // total over all agents; 0 means 64, or 1 in the Deliver cases
	waiting           int    // jobs in the queue while pulls are timed
	publishDuringWork bool   // jobs are published while the handlers run
	callers           int    // callers per publishing agent that each send one job at a time; with publishDuringWork, 0 means one batch
	allSlots          bool   // the handlers fill the capsule's concurrency, as they do if it is not configured
	payload           int    // bytes of each job in a batch; 0 means payloadSize
	noConsumer        bool   // the plain queue has no consumer
	noAgent           bool   // the case talks to NATS directly
	baseline          bool   // the agents run the baseline binary
	pull              int    // jobs per pull; 0 leaves pulling to client.Work
	settings          string // extra queue settings, in YAML
	share             string // the fair_share setting; "" means true
	agents            int    // agents that share the queue; 0 means 1
	leaderOnly        bool   // only the queue's leader has handlers
	nonLeader         bool   // the app uses an agent that does not lead the queue
	replicas          int    // stream replicas; 0 means 1

	app       *appLoad // nil unless the case is one of AppCases; handlers is then the number of each worker
	oldClient bool     // the workers have the baseline's client
}

// baselineName returns the name of the case that measures the baseline for c.
func (c Case) baselineName() string {
	return strings.TrimSuffix(c.Name, oldClientSuffix) + baselineSuffix
}

const (
	byTime         = "{by: time}"
	spareByTime    = "{by: time, spare_slots: true}"
	slowByTime     = "{by: time, spare_slots: true, slow_start: true}"
	atomicCase     = "Publish/atomic"
	baselineSuffix = "/baseline"
)

// Cases lists the standard benchmarks, in the order in which they run.
var Cases = []Case{
	{Name: "Work/plain", Description: "a plain JetStream work queue", measure: (*bench).measurePlainQueue, noAgent: true},
	{Name: "Work/tenants=10", Description: "a Fairlead queue with 3 priority levels and 10 tenants per level", measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: 10},
	{Name: "Work/tenants=10/time", Description: "10 tenants per level, with equal worker time for each tenant", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10, share: byTime},
	{Name: "Work/tenants=10/limits", Description: "10 tenants per level, with limits that are never reached", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10,
		settings: "limits: {in_flight: 100000, rate: 1000000/s}, plans: {default: {in_flight: 100000, rate: 1000000/s}}"},
	{Name: "Work/tenants=10/history", Description: "10 tenants per level, with a job history and an id on every job", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10,
		history: true, ids: true},
	{Name: "Work/tenants=10/locks", Description: "10 tenants per level, with a different lock on every job", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10, locks: true},
	{Name: "Work/tenants=10/active", Description: "10 tenants per level, with a single active consumer", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10,
		settings: "single_active_consumer: true"},
	{Name: "Work/tenants=10/pull=1", Description: "10 tenants per level, with workers that pull one job at a time", measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: 10, pull: 1},
	{Name: "Work/tenants=10/agents=4", Description: "10 tenants per level, with four agents that have 16 handlers each", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10, agents: 4},
	{Name: "Work/tenants=1000", Description: "3 priority levels and 1,000 tenants per level", measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: 1000},
	{Name: "Work/tenants=1000/whale", Description: "1,000 tenants that publish after one tenant has queued 100,000 jobs", measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: 1000, flood: 100_000},
	{Name: "Work/tenants=10000", Description: "3 priority levels and 10,000 tenants per level", measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: 10_000},
	{Name: "Work/tenants=10000/time", Description: "10,000 tenants per level, with equal worker time for each tenant", measure: (*bench).measureQueue, compareWith: "Work/tenants=10000", tenants: 10_000, share: byTime},
	{Name: "Work/replicas=3/plain", Description: "a plain work queue, replicated on three servers", measure: (*bench).measurePlainQueue, noAgent: true, replicas: 3},
	{Name: "Work/replicas=3/tenants=10", Description: "a Fairlead queue, replicated on three servers", measure: (*bench).measureQueue, compareWith: "Work/replicas=3/plain", tenants: 10, replicas: 3},
	{Name: "Work/handlers=64", Description: "two agents; 64 handlers use the leader (the agent that schedules the queue)", measure: (*bench).measureQueue, compareWith: "Work/plain", tenants: 10, agents: 2, leaderOnly: true},
	{Name: "Work/handlers=64/other", Description: "two agents; 64 handlers use the agent that is not the leader", measure: (*bench).measureQueue, compareWith: "Work/handlers=64", tenants: 10, agents: 2, nonLeader: true},
	{Name: "Work/handlers=512", Description: "two agents; 512 handlers use the leader", measure: (*bench).measureQueue, compareWith: "Work/handlers=64", tenants: 10, agents: 2, handlers: 512, leaderOnly: true},
	{Name: "Work/handlers=512/other", Description: "two agents; 512 handlers use the agent that is not the leader", measure: (*bench).measureQueue, compareWith: "Work/handlers=512", tenants: 10, agents: 2, handlers: 512, nonLeader: true},
	{Name: "Work/publishing", Description: "64 handlers process jobs while the jobs are still being published", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10, publishDuringWork: true},
	{Name: "Work/slots", Description: "64 handlers that fill their capsule's concurrency, as they do by default", measure: (*bench).measureQueue, compareWith: "Work/tenants=10", tenants: 10, allSlots: true},
	{Name: "Work/slots/spare", Description: "handlers that fill their capsule, with fair shares of time and spare slots", measure: (*bench).measureQueue, compareWith: "Work/slots", tenants: 10, allSlots: true, share: spareByTime},
	{Name: "Work/slots/slow-start", Description: "the same with the slow start, as init sets it", measure: (*bench).measureQueue, compareWith: "Work/slots", tenants: 10, allSlots: true, share: slowByTime},
	{Name: "Work/slots/history", Description: "handlers that fill their capsule, with a job history", measure: (*bench).measureQueue, tenants: 10, allSlots: true, history: true},
	{Name: "Work/steady/history", Description: "64 callers publish single jobs while 64 handlers work, with a job history", measure: (*bench).measureQueue, tenants: 10,
		publishDuringWork: true, callers: publishers, allSlots: true, history: true},
	{Name: "Work/steady/history/callers=512", Description: "512 callers publish single jobs while 64 handlers work", measure: (*bench).measureQueue, tenants: 10,
		publishDuringWork: true, callers: 512, allSlots: true, history: true},
	{Name: "Work/steady/history/replicas=3", Description: "64 callers publish single jobs while 64 handlers work, with three replicas", measure: (*bench).measureQueue, tenants: 10,
		publishDuringWork: true, callers: publishers, allSlots: true, history: true, replicas: 3},
	{Name: "Publish/async", Description: "plain JetStream's asynchronous publish", measure: (*bench).publishAsync, noConsumer: true, noAgent: true},
	{Name: atomicCase, Description: "plain JetStream's atomic batches of 1,000; only with --sync", measure: (*bench).publishAtomic, noAgent: true, tenants: 30},
	{Name: "Publish/batch", Description: "one batch of jobs, published through the agent's socket", measure: (*bench).publishBatches, compareWith: "Publish/async", syncedWith: atomicCase, tenants: 10},
	{Name: "Publish/concurrent", Description: "64 publishers that each send one job at a time to the agent", measure: (*bench).publishConcurrent, compareWith: "Publish/async", tenants: 10},
	{Name: "Publish/batch=1000", Description: "requests of 1,000 jobs, one request after another", measure: (*bench).publishBatches, compareWith: "Publish/batch", syncedWith: atomicCase, tenants: 10, batch: 1000},
	{Name: "Publish/large", Description: "one batch with a tenth as many jobs, of 16 KiB each", measure: (*bench).publishLarge, tenants: 10, payload: 16 << 10},
	{Name: "Publish/serial", Description: "one publisher that sends one job at a time", measure: (*bench).publishSerial, tenants: 10},
	{Name: "Publish/replicas=3/batch=1000", Description: "requests of 1,000 jobs, with three replicas", measure: (*bench).publishBatches, tenants: 10, batch: 1000, replicas: 3},
	{Name: "Publish/replicas=3/serial", Description: "one job at a time, with three replicas", measure: (*bench).publishSerial, tenants: 10, replicas: 3},
	{Name: "Ping", Description: "a round trip to the server", measure: (*bench).measurePing, noAgent: true},
	{Name: "Deliver/plain", Description: "the time until a new job reaches an idle handler, in a plain work queue", measure: (*bench).measurePlainDelivery, noAgent: true},
	{Name: "Deliver/leader", Description: "the time until a new job reaches an idle handler of the leader", measure: (*bench).measureDelivery, agents: 2},
	{Name: "Deliver/other", Description: "the time until a new job reaches an idle handler of another agent", measure: (*bench).measureDelivery, agents: 2, nonLeader: true},
	{Name: "Deliver/leader/history", Description: "a job for a handler of the leader, with a job history", measure: (*bench).measureDelivery, compareWith: "Deliver/leader", agents: 2, history: true},
	{Name: "Deliver/other/history", Description: "a job for a handler of another agent, with a job history", measure: (*bench).measureDelivery, compareWith: "Deliver/other", agents: 2, nonLeader: true, history: true},
	{Name: "Deliver/other/burst", Description: "five jobs at once for ten idle handlers of another agent", measure: (*bench).measureDelivery, agents: 2, nonLeader: true, burst: 5, handlers: 10},
	{Name: "Deliver/other/burst/history", Description: "five jobs at once for another agent, with a job history", measure: (*bench).measureDelivery, compareWith: "Deliver/other/burst", agents: 2, nonLeader: true, burst: 5, handlers: 10, history: true},
	{Name: "Deliver/replicas=3/leader", Description: "a job for a handler of the leader, with three replicas", measure: (*bench).measureDelivery, agents: 2, replicas: 3},
	{Name: "Deliver/replicas=3/leader/history", Description: "a job for a handler of the leader, with three replicas and a job history", measure: (*bench).measureDelivery, compareWith: "Deliver/replicas=3/leader", agents: 2, replicas: 3, history: true},
	{Name: "Deliver/replicas=3/other", Description: "a job for a handler of another agent, with three replicas", measure: (*bench).measureDelivery, agents: 2, nonLeader: true, replicas: 3},
	{Name: "Deliver/replicas=3/other/history", Description: "a job for a handler of another agent, with three replicas and a job history", measure: (*bench).measureDelivery, compareWith: "Deliver/replicas=3/other", agents: 2, nonLeader: true, replicas: 3, history: true},
	{Name: "Deliver/replicas=3/other/burst", Description: "five jobs at once for another agent, with three replicas", measure: (*bench).measureDelivery, agents: 2, nonLeader: true, burst: 5, handlers: 10, replicas: 3},
	{Name: "Deliver/replicas=3/other/burst/history", Description: "five jobs at once for another agent, with three replicas and a job history", measure: (*bench).measureDelivery, compareWith: "Deliver/replicas=3/other/burst", agents: 2, nonLeader: true, burst: 5, handlers: 10, replicas: 3, history: true},
	{Name: "Start/queues=5", Description: "the time until a restarted agent with 5 queues is ready; first-ns is its first start", measure: (*bench).measureStarts, queues: 5},
	{Name: "Start/queues=50", Description: "the time until an agent with 50 queues is ready", measure: (*bench).measureStarts, compareWith: "Start/queues=5", queues: 50},
}

// WithBaseline returns o.Cases with a copy inserted before each case. The copy runs its agents from the baseline binary.
// If o.BaselineWorker is set, the copy of an app's case also uses that worker, and a second copy runs that worker with
// the current agents.
//
// Early releases support neither a history nor sharing by time. For a case that uses either, WithBaseline writes its
// configuration into o.Dir, and adds the copy only if accepts reports that the baseline can load that file. Cases without
// an agent get no copy. Neither do cases with locks, because no setting reveals whether a binary supports locks.
func (o *Options) WithBaseline(accepts func(c Case, path string) bool) ([]Case, error) {
	var all []Case
	for _, c := range o.Cases {
		paired := !c.noAgent && !c.locks
		if paired && (c.history || c.share != "" || c.app != nil) {
			path, err := o.writeConfig(c, agentSetup{url: "nats://127.0.0.1", prefix: newPrefix(), dir: o.Dir, lead: true})
			if err != nil {
				return nil, err
			}
			paired = accepts(c, path)
		}
		if paired {
			baseline := c
			baseline.Name, baseline.compareWith, baseline.baseline = c.Name+baselineSuffix, "", true
			baseline.oldClient = c.app != nil && o.BaselineWorker != nil
			all = append(all, baseline)
			if baseline.oldClient {
				mixed := baseline
				mixed.Name, mixed.baseline = c.Name+oldClientSuffix, false
				all = append(all, mixed)
			}
		}
		all = append(all, c)
	}
	return all, nil
}

// ForDisk omits the cases that say nothing unless the servers sync every write.
func ForDisk(cases []Case, d Disk) []Case {
	return slices.DeleteFunc(cases, func(c Case) bool { return c.Name == atomicCase && !d.Sync })
}

// Match returns the standard cases whose names match names. It is shorthand for calling [Filter] on [Cases].
func Match(names *regexp.Regexp, externalServer bool) []Case {
	return Filter(Cases, names, externalServer)
}

// Filter returns the cases whose names match names, with their default numbers of agents and replicas filled in. If
// externalServer is true, it omits the cases that need a cluster of three servers.
func Filter(cases []Case, names *regexp.Regexp, externalServer bool) []Case {
	var chosen []Case
	for _, c := range cases {
		if names.MatchString(c.Name) && (c.replicas <= 1 || !externalServer) {
			c.agents, c.replicas = max(c.agents, 1), max(c.replicas, 1)
			chosen = append(chosen, c)
		}
	}
	return chosen
}
