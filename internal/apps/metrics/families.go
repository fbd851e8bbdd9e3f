package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/core/holds"
)

// family describes one Prometheus metric: its name, help text, type and labels.
type family struct {
	name, help string
	kind       prometheus.ValueType
	buckets    []float64 // only for histograms, in seconds
	labels     []string
	desc       *prometheus.Desc
}

// families lists every declared metric, in the same order as the documentation. A test compares the two.
var families []*family

func declare(f *family) *family {
	f.desc = prometheus.NewDesc(f.name, f.help, f.labels, nil)
	families = append(families, f)
	return f
}

func counter(name, help string, labels ...string) *family {
	return declare(&family{name: name, help: help, kind: prometheus.CounterValue, labels: labels})
}

func gauge(name, help string, labels ...string) *family {
	return declare(&family{name: name, help: help, kind: prometheus.GaugeValue, labels: labels})
}

func histogram(name, help string, buckets []float64, labels ...string) *family {
	return declare(&family{name: name, help: help, buckets: buckets, labels: labels})
}

func (f *family) counters() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: f.name, Help: f.help}, f.labels)
}

func (f *family) histograms() *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: f.name, Help: f.help, Buckets: f.buckets}, f.labels)
}

var (
	shortBuckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5}
	workBuckets  = []float64{.001, .005, .025, .1, .5, 1, 5, 15, 60, 300, 1800}
	waitBuckets  = []float64{.001, .005, .025, .1, .5, 1, 5, 15, 60, 300, 1800, 7200, 86400}
)

// These metrics are updated when the event happens.
var (
	published = counter("fairlead_published_total", "Jobs published through this agent, by result: stored, duplicate, delayed, or the code of the error. Malformed requests do not count.", "queue", "result")
	delivered = counter("fairlead_delivered_total", "Deliveries of jobs to apps.", "queue", "priority")
	settled   = counter("fairlead_settled_total", "Ended deliveries. The result label is ack, nack, reject, snooze, unstarted, timeout, expired, session_lost, drained, unwritten, revoked or already_finished. With unwritten, the app disconnected before receiving the job. With revoked, the job was cancelled or the consumer lease was lost. With already_finished, another delivery was acked first.", "queue", "result")
	costs     = counter("fairlead_delivered_cost_total", "The declared cost of deliveries.", "queue")
	isolated  = counter("fairlead_isolated_total", "Redeliveries of jobs that a worker crash interrupted. The isolation label is \"suspect\" (the job shares its worker with fewer jobs) or \"alone\".", "queue", "isolation")
	wait      = histogram("fairlead_wait_seconds", "Time from storing a job to its first delivery. Noisy tenants have far more backlog or worker time than the others.", waitBuckets, "queue", "tenants")
	picking   = histogram("fairlead_pick_to_delivery_seconds", "Time that the agent takes to fetch and deliver a job.", shortBuckets, "queue")
	working   = histogram("fairlead_delivery_to_settle_seconds", "How long each attempt takes.", workBuckets, "queue")
	reloads   = counter("fairlead_reloads_total", "Reloads of the configuration: applied or refused.", "result")
	ticks     = counter("fairlead_schedule_ticks_total", "Ticks of schedules: published, skipped or failed. A failed tick counts again each time it is retried.", "queue", "result")
)

// These metrics are read from the agent at each scrape.
var (
	refused            = counter("fairlead_refused_total", "Publishes that a limit refused.", "queue", "reason")
	evicted            = counter("fairlead_evicted_total", "Jobs evicted from a full queue to make room.", "queue", "priority")
	dead               = counter("fairlead_dead_total", "Jobs moved to the dead letters.", "queue", "reason")
	dropped            = counter("fairlead_dropped_total", "Jobs that failed permanently in queues without dead letters.", "queue", "reason")
	deadLetterFailures = counter("fairlead_burial_failures_total", "Failed attempts to move a job to the dead letters. The agent tries again.")
	deadRetried        = counter("fairlead_dead_retried_total", "Dead letters put back into their queues.")
	deadPurged         = counter("fairlead_dead_purged_total", "Dead letters deleted by an operator.")
	deadTrimmed        = counter("fairlead_dead_dropped_total", "Failed jobs and dead letters dropped by dead_letters.overflow: ring, or because their tenant had more than dead_letters.max_per_key.", "queue")
	expired            = counter("fairlead_expired_total", "Waiting or retrying jobs that reached their TTL.", "queue", "priority")
	delayedMoved       = counter("fairlead_delayed_due_total", "Delayed jobs that entered their queue.")
	cancelled          = counter("fairlead_delayed_cancelled_total", "Delayed jobs that were cancelled.")
	extended           = counter("fairlead_extended_total", "Leases that apps extended.")
	unavailable        = counter("fairlead_unavailable_settlements_total", "Acks and other results that the queue's leader did not confirm in time.")
	damaged            = counter("fairlead_damaged_payloads_total", "Deliveries that the agent rejected because it could not decompress their payload.")
	withheld           = counter("fairlead_withheld_total", "Jobs that the agent fetched but did not deliver. The reason is \"late\" (the queue's lease was lost) or \"expired\".", "reason")
	takes              = counter("fairlead_takes_total", "Times that this agent asked the queue's leader for jobs.", "queue")
	emptyTakes         = counter("fairlead_empty_takes_total", "Requests to the queue's leader that returned no job.", "queue")
	wakeups            = counter("fairlead_wakeups_total", "Times that the queue's leader told this agent of new work.", "queue")
	invalidWeights     = counter("fairlead_unusable_weights_total", "Jobs published directly to NATS with an invalid weight. Fairlead uses weight 1 instead.")
	unusable           = counter("fairlead_unusable_metadata_total", "Deliveries with an invalid weight, level, tenant, cost or timeout. Such jobs were published directly to NATS.", "what")
	returned           = counter("fairlead_returned_total", "Jobs that this agent returned to their queues. Rejected jobs are not counted.")
	finished           = counter("fairlead_finished_total", "Jobs that ended: done, failed permanently, expired, evicted, cancelled, replaced or purged.")
	outputsLost        = counter("fairlead_outputs_dropped_total", "Outputs that were not kept, because they were too large or the queue has no history.", "queue")

	serves      = gauge("fairlead_queue_serving", "1 while the queue can serve, and 0 while this agent reports a problem with it.", "queue")
	problem     = gauge("fairlead_queue_problem", "1 for each current problem, such as no_leader or nats_unreachable. Absent otherwise.", "queue", "reason")
	overdue     = gauge("fairlead_overdue_messages", "Jobs at this agent that timed out or were cancelled, and whose handlers have not stopped.", "queue")
	silence     = gauge("fairlead_app_silence_seconds", "The longest time that a running job has gone without a lease extension.", "queue")
	kindSettled = counter("fairlead_kind_settled_total", "Ended deliveries of jobs that have a kind, with the results of fairlead_settled_total. After 200 kinds in a queue, the rest share the kind (other).", "queue", "kind", "result")
	kindSeconds = counter("fairlead_kind_seconds_total", "Worker time of those deliveries. A delivery counts when it ends.", "queue", "kind")
	kindPaused  = gauge("fairlead_kind_paused", "1 for each kind that an operator has paused. Other kinds have no series.", "queue", "kind")

	failing = gauge("fairlead_capsule_failing", "1 while the capsule's last attempts have all failed. The setting failing_after sets their number.", "capsule")
	limited = gauge("fairlead_capsule_limited", "1 while workers have free handlers that the capsule's concurrency keeps idle.", "capsule")

	concurrency     = gauge("fairlead_capsule_concurrency", "The capsule's limit on running jobs.", "capsule")
	credit          = gauge("fairlead_capsule_credit_messages", "Jobs that workers have asked for and not received. A positive value means spare capacity.", "capsule")
	capsuleInFlight = gauge("fairlead_capsule_in_flight_messages", "Jobs that are running at this agent.", "capsule")
	pulls           = gauge("fairlead_capsule_pulls", "Open pulls.", "capsule")
	demand          = gauge("fairlead_capsule_demand", "1 while an app uses the capsule.", "capsule")
	backsOff        = gauge("fairlead_backing_off", "1 while the capsule skips the queue because another capsule has a higher consumer priority.", "capsule", "queue")
	leaseState      = gauge("fairlead_lease_state", "Only for queues with a single active consumer. The state label is holder, handing_over, standby or idle. The capsule's current state has the value 1.", "capsule", "queue", "state")
	leaseFence      = gauge("fairlead_lease_fence", "The fencing token with which the single active consumer's lease began. A job's can be higher.", "capsule", "queue")
	paused          = gauge("fairlead_paused", "1 while an operator has paused the queue.", "queue")
	messageLimit    = gauge("fairlead_limit_messages", "The queue's max_messages. Absent without a limit.", "queue")
	byteLimit       = gauge("fairlead_limit_bytes", "The queue's max_bytes. Absent without a limit.", "queue")
	peers           = gauge("fairlead_peers", "How many capsules serve this queue on other running agents.", "queue")
	connected       = gauge("fairlead_broker_connected", "1 while NATS is connected.")
	reconnects      = counter("fairlead_broker_reconnects_total", "Reconnections to NATS.")
	replicas        = gauge("fairlead_unhealthy_replicas", "NATS replicas that are down or behind. The leader of a replicated queue reports it, so aggregate with max.", "queue", "state")
	storeLost       = gauge("fairlead_store_lost", "1 while the agent reports that NATS came back empty.")
	readiness       = gauge("fairlead_ready", "1 while /readyz answers 200.")
	draining        = gauge("fairlead_draining", "1 while the agent drains.")
	warnings        = gauge("fairlead_warnings", "Warnings in the agent's status.")
	sessions        = gauge("fairlead_sessions", "Open sessions.")
	info            = gauge("fairlead_info", "Always 1. The version label identifies the agent's release.", "version")

	outboxWorking    = gauge("fairlead_outbox_working", "1 while the agent's relay can use the database. This and the next four need the setting outbox.")
	outboxRows       = gauge("fairlead_outbox_rows", "Rows of the outbox that are not jobs yet. It is an estimate beyond 10,000, and absent while the table cannot be read. Each agent reports the whole table, so aggregate with max.")
	outboxAge        = gauge("fairlead_outbox_oldest_age_seconds", "How long the oldest row of the outbox has waited (0 if none). Absent while the table cannot be read.")
	outboxRelayed    = counter("fairlead_outbox_relayed_total", "Rows of the outbox that this agent has published.")
	outboxDuplicates = counter("fairlead_outbox_duplicates_total", "Those of them that became no job, because their tenant already had a job with their id.")
)

// These metrics come from samples of the queues, which their leaders provide.
var (
	waiting        = gauge("fairlead_waiting_messages", "Waiting jobs, including those held back by a pause or a limit.", "queue", "priority")
	inFlight       = gauge("fairlead_in_flight_messages", "Running jobs.", "queue", "priority")
	delayed        = gauge("fairlead_delayed_messages", "Delayed jobs plus retrying jobs.", "queue", "priority")
	oldest         = gauge("fairlead_oldest_age_seconds", "Age of the oldest waiting job (0 if none).", "queue", "priority")
	runnable       = gauge("fairlead_runnable_messages", "Waiting jobs that could start now, given enough workers. Paused, limited and snoozed jobs are excluded. Scale workers on this.", "queue", "priority")
	oldestReady    = gauge("fairlead_oldest_runnable_age_seconds", "Age of the oldest job that could start now (0 if none).", "queue")
	workerTime     = counter("fairlead_worker_seconds_total", "Time that jobs have held slots, including jobs that still run. The counter resets when the leader changes.", "queue")
	lostJobs       = gauge("fairlead_lost_jobs", "Unfinished jobs that have disappeared from NATS. It returns to 0 a day after the latest loss.", "queue")
	deadLetters    = gauge("fairlead_dead_letters", "Dead letters.", "queue")
	storedNow      = gauge("fairlead_stored_messages", "Jobs in the queue's stream. The limit is max_messages.", "queue")
	bytes          = gauge("fairlead_stored_bytes", "Bytes in the queue's stream. The limit is max_bytes.", "queue")
	tenants        = gauge("fairlead_tenants", "Tenants with jobs.", "queue")
	noisyTenants   = gauge("fairlead_noisy_tenants", "Tenants with far more backlog or worker time than the others.", "queue")
	tenantBacklog  = gauge("fairlead_tenants_waiting_messages", "Deliverable jobs, counted separately for noisy and quiet tenants.", "queue", "tenants")
	heldBack       = gauge("fairlead_held_back_messages", "Jobs that cannot start yet. The reason label is one of "+strings.Join(holds.HeldBackNames(), ", ")+". The reason paused counts only the jobs of paused kinds.", "queue", "reason")
	failedWaiting  = gauge("fairlead_failed_jobs_waiting", "Failed jobs that stay in their queue, because their dead letters cannot be stored yet.", "queue")
	atShare        = gauge("fairlead_tenants_at_share", "Tenants that hold their share of a store, counted up to eight. The store label is jobs, delayed, dead_letters, steps, retrying or journal. Only with fair_share.storage.", "queue", "store")
	storageStopped = gauge("fairlead_storage_stopped", "1 while a store is so full that some jobs do not start. The store label is steps, retrying or journal.", "queue", "store")
	memoryNeeded   = gauge("fairlead_leader_memory_needed_bytes", "The memory limit that the queue's agents should have. It is 0 unless the leader is near its limit.", "queue")
	keyWaiting     = gauge("fairlead_key_waiting_messages", "One tenant's deliverable jobs. Covers only the largest tenants (see metrics.top_keys).", "queue", "key")
	keyInFlight    = gauge("fairlead_key_in_flight_messages", "Running jobs of one tenant. Covers only the largest tenants (see metrics.top_keys).", "queue", "key")
	keyShare       = gauge("fairlead_key_worker_share_ratio", "One tenant's share of recent worker time, from 0 to 1. Covers only the busiest tenants (see metrics.top_keys).", "queue", "key")
	sampleAge      = gauge("fairlead_sample_age_seconds", "Age of the metrics that describe the whole queue. The agent omits them when they are stale.", "queue")
	sampleFailure  = counter("fairlead_sample_failures_total", "Times that this agent failed to fetch a queue's statistics.")
)
