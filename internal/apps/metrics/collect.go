package metrics

import (
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/nats/counters"
)

// maxSampleAge is the age after which a queue's sample is no longer exported. Each scrape refreshes the samples, so a
// sample gets this old only if the refresh fails or is too slow.
const maxSampleAge = 30 * time.Second

// Describe sends the description of each of the agent's metrics to ch. It implements prometheus.Collector.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, f := range families {
		ch <- f.desc
	}
}

// Collect sends the current values of all of the agent's metrics to ch. It implements prometheus.Collector.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	for _, c := range []prometheus.Collector{m.counts, m.endings, m.costs, m.isolated, m.waits, m.picks, m.works, m.published, m.reloads, m.ticks} {
		c.Collect(ch)
	}
	out := sink{ch}
	m.collectCounts(out)
	m.collectAgent(out)
	m.collectSamples(out)
	for queue, kinds := range m.kinds.Range {
		kinds.(*kindCounters).collect(out, queue.(string))
	}
}

// sink sends individual metric values to Prometheus during a scrape.
type sink struct{ ch chan<- prometheus.Metric }

func (s sink) add(f *family, value float64, labels ...string) {
	for i := range labels {
		labels[i] = strings.ToValidUTF8(labels[i], "\uFFFD") // one invalid label must not hide all other series
	}
	m, err := prometheus.NewConstMetric(f.desc, f.kind, value, labels...)
	if err != nil {
		m = prometheus.NewInvalidMetric(f.desc, err)
	}
	s.ch <- m
}

func (s sink) count(f *family, n uint64, labels ...string) { s.add(f, float64(n), labels...) }

func (s sink) flag(f *family, on bool, labels ...string) {
	value := 0.0
	if on {
		value = 1
	}
	s.add(f, value, labels...)
}

func (m *Metrics) collectCounts(out sink) {
	c := m.o.Counters
	for f, v := range map[*family]*counters.Vec{
		refused: &c.Refused, evicted: &c.Evicted, dead: &c.Dead, dropped: &c.Dropped, expired: &c.Expired,
		takes: &c.Takes, emptyTakes: &c.EmptyTakes, wakeups: &c.Wakeups, outputsLost: &c.OutputsDropped, deadTrimmed: &c.DeadTrimmed,
	} {
		v.Each(func(queue, label string, n uint64) { out.count(f, n, []string{queue, label}[:len(f.labels)]...) })
	}
	for f, n := range map[*family]*atomic.Uint64{
		deadLetterFailures: &c.DeadFailed, deadRetried: &c.DeadRetried, deadPurged: &c.DeadPurged, delayedMoved: &c.DelayedMoved,
		cancelled: &c.Cancelled, invalidWeights: &c.PoisonWeights, returned: &c.Returned,
	} {
		out.count(f, n.Load())
	}
	b := m.o.Source.Book()
	out.count(finished, b.Acked+c.Finished.Load())
	out.count(unusable, c.PoisonWeights.Load(), "weight")
	for _, what := range []string{"level", "key", "cost", "timeout"} {
		out.count(unusable, c.Unusable.Load(what, ""), what)
	}
	out.count(extended, b.Extended)
	out.count(unavailable, b.Unavailable)
	out.count(damaged, b.Damaged)
	out.count(withheld, b.Late, "late")
	out.count(withheld, b.TooLate, "expired")
	out.add(sessions, float64(b.Sessions))
}

// collectOutbox sends the metrics of the agent's relay, unless o is nil.
func collectOutbox(out sink, o *api.OutboxStatus) {
	if o == nil {
		return
	}
	out.flag(outboxWorking, o.Working)
	out.count(outboxRelayed, o.Relayed)
	out.count(outboxDuplicates, o.Duplicates)
	if o.Rows != nil {
		out.add(outboxRows, float64(*o.Rows))
		out.add(outboxAge, o.OldestAgeSeconds)
	}
}

func (m *Metrics) collectAgent(out sink) {
	out.add(info, 1, m.o.Version)
	out.flag(readiness, m.o.Source.Ready() == nil)
	s := m.o.Source.Status()
	out.flag(connected, s.Broker.Connected)
	out.flag(storeLost, !s.StoreLostAt.IsZero())
	out.count(reconnects, s.Broker.Reconnects)
	out.flag(draining, s.State == api.StateDraining)
	out.add(warnings, float64(len(s.Warnings)))
	m.collectHealth(out, s.Problems)
	collectOutbox(out, s.Outbox)
	isPaused := map[string]bool{}
	for _, c := range foldAdHoc(s.Capsules) {
		out.add(concurrency, float64(c.Concurrency), c.Name)
		out.add(credit, float64(c.Credit), c.Name)
		out.add(capsuleInFlight, float64(c.InFlight), c.Name)
		out.add(pulls, float64(c.Pulls), c.Name)
		out.flag(limited, c.Limited, c.Name)
		out.flag(failing, c.Failing, c.Name)
		out.flag(demand, c.Demand, c.Name)
		for _, q := range c.Queues {
			isPaused[q.Name] = isPaused[q.Name] || q.Paused
			collectCapsuleQueue(out, c.Name, q)
		}
	}
	serving := map[string]int{}
	for _, p := range s.Peers {
		for _, q := range p.Queues {
			serving[q]++
		}
	}
	for _, def := range m.o.Source.Definitions() {
		out.add(peers, float64(serving[def.Name]), def.Name)
		out.flag(paused, isPaused[def.Name], def.Name)
		if n := def.Limits.MaxMessages; n > 0 {
			out.add(messageLimit, float64(n), def.Name)
		}
		if n := def.Limits.MaxBytes; n > 0 {
			out.add(byteLimit, float64(n), def.Name)
		}
	}
}

// collectHealth exports each queue's problems, overdue jobs and unhealthy replicas. It needs no leader, so it also
// covers queues that have none.
func (m *Metrics) collectHealth(out sink, problems []api.Problem) {
	troubled := map[string]bool{}
	for _, p := range problems {
		troubled[p.Queue] = true
		out.add(problem, 1, p.Queue, p.Reason)
	}
	health := m.o.Source.Health()
	for _, def := range m.o.Source.Definitions() {
		out.flag(serves, !troubled[def.Name], def.Name)
		out.add(overdue, float64(health[def.Name].Overdue), def.Name)
		out.add(silence, health[def.Name].Silence.Seconds(), def.Name)
		m.collectReplicas(out, def.Name)
	}
}

func (m *Metrics) collectReplicas(out sink, queue string) {
	if down, behind, known := m.o.Source.Replicas(queue); known {
		out.add(replicas, float64(down), queue, "down")
		out.add(replicas, float64(behind), queue, "behind")
	}
}

func collectCapsuleQueue(out sink, capsule string, q api.CapsuleQueue) {
	out.flag(backsOff, q.BacksOff, capsule, q.Name)
	if q.Lease == "" {
		return
	}
	for _, state := range []string{api.LeaseHolder, api.LeaseHandingOver, api.LeaseStandby, api.LeaseIdle} {
		out.flag(leaseState, q.Lease == state, capsule, q.Name, state)
	}
	if q.Fence > 0 {
		out.count(leaseFence, q.Fence, capsule, q.Name)
	}
}

// collectSamples exports the sampled statistics of each queue, except for samples older than maxSampleAge. It also
// updates the set of noisy tenants.
func (m *Metrics) collectSamples(out sink) {
	list, noisy := m.o.Source.Samples(), noisyKeys{}
	for _, s := range list {
		if noisy[s.Name] = s.Noisy; s.Failed {
			m.failures.Add(1)
		}
	}
	m.noisy.Store(&noisy) // used to label the waiting times of later deliveries
	out.count(sampleFailure, m.failures.Load())
	sharesStorage := map[string]bool{}
	for _, def := range m.o.Source.Definitions() {
		sharesStorage[def.Name] = def.FairShare.Storage
	}
	for _, s := range list {
		age := time.Since(s.At)
		if age > maxSampleAge {
			continue
		}
		out.add(sampleAge, age.Seconds(), s.Name)
		for _, l := range s.LevelStats {
			level := strconv.Itoa(l.Priority)
			out.count(waiting, l.Waiting, s.Name, level)
			out.count(runnable, l.Runnable, s.Name, level)
			out.count(inFlight, l.InFlight, s.Name, level)
			out.count(delayed, l.Delayed, s.Name, level)
			out.add(oldest, l.OldestAgeSeconds, s.Name, level)
		}
		out.add(oldestReady, s.OldestRunnableSeconds, s.Name)
		m.collectUsage(out, s.QueueStatus)
		if sharesStorage[s.Name] {
			collectAtShare(out, s.QueueStatus)
		}
		for _, k := range s.Controls.PausedKinds {
			out.add(kindPaused, 1, s.Name, k.Kind)
		}
		collectStopped(out, s.QueueStatus)
		out.count(deadLetters, s.Dead, s.Name)
		out.count(failedWaiting, uint64(s.FailedWaiting), s.Name)
		out.count(lostJobs, s.Lost, s.Name)
		out.count(memoryNeeded, uint64(s.MemoryNeededBytes), s.Name)
		out.count(storedNow, s.Stored, s.Name)
		out.count(bytes, s.Bytes, s.Name)
		out.add(tenants, float64(s.KeysTotal), s.Name)
		out.add(noisyTenants, float64(s.NoisyTenants), s.Name)
		out.count(tenantBacklog, s.NoisyWaiting, s.Name, "noisy")
		out.count(tenantBacklog, s.Waiting-min(s.NoisyWaiting, s.Waiting), s.Name, "quiet")
		held := map[string]int{}
		for _, reason := range holds.HeldBackNames() {
			held[reason] = 0
		}
		for _, h := range s.HeldBack { // cap the sum: a tenant's limit and the queue's can hold back the same job
			held[h.Because] = min(held[h.Because]+h.Waiting, int(s.Waiting))
		}
		for reason, n := range held {
			out.count(heldBack, uint64(n), s.Name, reason)
		}
		for _, k := range s.Keys[:min(m.o.TopKeys, len(s.Keys))] {
			out.count(keyWaiting, k.Waiting, s.Name, k.Key)
			out.count(keyInFlight, k.InFlight, s.Name, k.Key)
		}
	}
}

// collectAtShare exports how many tenants hold their share of each of a queue's stores.
func collectAtShare(out sink, q *api.QueueStatus) {
	counts := map[api.Store]uint64{api.StoreJobs: 0, api.StoreDelayed: 0, api.StoreDead: 0, api.StoreSteps: 0, api.StoreRetrying: 0}
	for _, tenant := range q.AtShare {
		counts[tenant.Store]++
	}
	for store, n := range counts {
		out.count(atShare, n, q.Name, string(store))
	}
}

// collectStopped exports which of a queue's stores keep jobs from starting.
func collectStopped(out sink, q *api.QueueStatus) {
	stopped := map[api.Store]uint64{api.StoreSteps: 0, api.StoreRetrying: 0, api.StoreJournal: 0}
	for _, store := range q.StoppedBy {
		stopped[store] = 1
	}
	for store, n := range stopped {
		out.count(storageStopped, n, q.Name, string(store))
	}
}

// collectUsage exports the time that workers have spent on a queue's jobs, and the fraction of the recent time that
// each of the busiest tenants used.
func (m *Metrics) collectUsage(out sink, q *api.QueueStatus) {
	out.add(workerTime, q.Usage.WorkerSeconds, q.Name)
	for _, k := range q.Busiest[:min(m.o.TopKeys, len(q.Busiest))] {
		if k.Usage != nil && q.Usage.RecentSeconds > 0 {
			out.add(keyShare, min(k.Usage.RecentSeconds/q.Usage.RecentSeconds, 1), q.Name, k.Key)
		}
	}
}
