package config

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/fairlead/fairlead/fairshare"
)

// Queue is the definition of one queue. Its JSON form uses the keys of the YAML file and includes default values. It
// can therefore be stored and read back without loss, even by an agent with different defaults.
//
// A field with a default tag is always stored, so it is part of the hash that agents compare. A new setting must
// therefore have no default tag, and must be off at its zero value. Otherwise, an unchanged file would give older and
// newer agents different definitions.
type Queue struct {
	// The queue's name, which is part of its subjects.
	Name string `yaml:"name" as:"name" required:"'name: orders'"`
	// Raise this number to apply the queue's settings at once, even if other agents have different settings.
	Revision int64 `yaml:"revision" default:"0" range:"0 9007199254740992"`
	// Number of priority levels, or a list of their names, the highest first. Level 0 is the highest.
	Levels int `yaml:"priority_levels" as:"levels" default:"1" range:"1 100" items:"1 100 level names"`
	// LevelNames holds the names of the levels, or nil if the file gives only their number. No name consists of digits
	// alone.
	LevelNames []string
	// Level of jobs without a priority. Default: the middle level, (levels-1)/2.
	DefaultPriority int `yaml:"default_priority" as:"level" default:"0"`
	// After this many jobs from one priority level, one job is delivered from the next lower level that has work. With 0, priorities are strict.
	StarvationGuard int `yaml:"starvation_guard" default:"0" range:"0 1000000"`
	// Whether tenants share the queue by weight. Default: false, arrival order.
	FairShare FairShare `yaml:"fair_share" default:"false"`
	// Only one worker serves the queue. It runs one job at a time, in order. Another worker takes over if that worker fails, stops or has no free slot.
	SingleActiveConsumer bool `yaml:"single_active_consumer" default:"false"`
	// Limits on the queue's size, concurrency and rate. Default: none.
	Limits Limits `yaml:"limits"`
	// Named sets of limits and weights for tenants. The `default` plan applies to tenants without another plan.
	Plans map[string]Plan `yaml:"plans" keys:"plan" items:"0 1000 plans"`
	// Assigns plans to tenants. The configuration file is limited to 1 MiB, enough for about 20,000 tenants named by UUID. For more tenants, use `fairlead plan`. Absent: the plan that the publisher names, else default.
	Tenants map[string]string `yaml:"tenants" keys:"tenant" as:"plan" items:"0 100000 tenants"`
	// Retries of failed jobs.
	Retry Retry `yaml:"retry"`
	// If a worker does not know a job's kind, the job is deferred without using an attempt. Once the job has been due for this long, such an attempt fails. Absent: the attempt fails.
	UnknownKindGrace time.Duration `yaml:"unknown_kind_grace" range:"0s 8760h"`
	// Jobs that have failed permanently.
	DeadLetters DeadLetters `yaml:"dead_letters"`
	// If an agent is silent for this long, its jobs go to other agents. This is not a time limit for handlers.
	AckWait time.Duration `yaml:"ack_wait" default:"30s" range:"100ms 1h"`
	// Time limit for each run of the handler, even if the lease is extended. It starts again after a pause or a snooze. A job's Fairlead-Timeout header overrides this limit. Absent: no limit.
	Timeout time.Duration `yaml:"timeout" range:"0s 8760h"`
	// Keeps ended jobs with their attempts and output. `history: 24h` means `history: {max_age: 24h}`. Absent: off.
	History *History `yaml:"history"`
	// Lets jobs store steps, so that they resume where they stopped. `steps: true` means `steps: {max_bytes: 1MiB}`. Absent: off.
	Steps *Steps `yaml:"steps"`
	// With `single`, apps may cancel individual jobs of any tenant. With `true`, apps may also purge the waiting jobs of all tenants. Default: false.
	AppCancel bool `yaml:"app_cancel" as:"cancel"`
	// AppCancelSingle is true if the file sets app_cancel: single. AppCancel is false in that case.
	AppCancelSingle bool
	// A job expires this long after it was published, and is not started or retried again. 0s means no limit.
	TTL time.Duration `yaml:"ttl" default:"0s" range:"0s 87600h"`
	// How long the queue recognises duplicates by their id.
	DedupWindow time.Duration `yaml:"dedup_window" default:"2m" range:"100ms 168h"`
	// Stores payloads compressed. Apps get the original. Absent: off.
	Compress *Compress `yaml:"compress"`
	// The maximum number of running jobs for each tenant, or 0 for no limit. A plan's `in_flight` overrides this setting.
	ConcurrencyPerKey int `yaml:"concurrency_per_key" default:"0" range:"0 1000"`
	// Runs each tenant's jobs one at a time and in order, even when a job is retried.
	OrderedKeys bool `yaml:"ordered_keys" default:"false"`
	// Other JetStream streams that feed the queue.
	Sources []Source `yaml:"sources" items:"0 100 sources"`
	// Topics of the events that become jobs of this queue. `*` matches one part of a topic, and `>` matches all remaining parts. Absent: none.
	Subscribe []string `yaml:"subscribe" as:"topic" items:"0 100 topics"`
	// Recurring jobs.
	Schedules []Schedule `yaml:"schedules" items:"0 1000 schedules"`
	// How JetStream stores the queue.
	Storage Storage `yaml:"storage"`
}

// FairShare configures how tenants share a queue.
type FairShare struct {
	// Turns fair sharing on or off.
	Enabled bool `yaml:"enabled" default:"true"`
	// How a tenant's share is measured: in jobs started (`turns`), in worker time (`time`), or in the jobs' Fairlead-Cost (`cost`). Default: turns.
	By string `yaml:"by" oneof:"turns time cost"` // one of the ShareBy constants
	// Weights by tenant. A tenant with weight 3 gets three times the share of a tenant with weight 1. Absent: the job's weight, or 1.
	Weights map[string]Weight `yaml:"weights" keys:"tenant" items:"0 100000 tenants" range:"0.001 1000"`
	// Shares the queue's storage between tenants too. In each stream, a tenant reaches its share when its usage equals the remaining free space. Only streams with a size limit are shared.
	Storage bool `yaml:"storage"`
	// Keeps some worker slots free for tenants with few jobs, so that a busy tenant's slow or hanging jobs cannot block them. It applies once a second tenant has had a job. Workers must declare their number of slots, which Fairlead's clients do.
	SpareSlots bool `yaml:"spare_slots"`
	// Limits a tenant's slow jobs to half of the remaining slots, until one of those jobs has succeeded. A job is slow once it has run for a second. Other tenants then keep running even if the jobs of several tenants hang. Requires `spare_slots`.
	SlowStart bool `yaml:"slow_start"`
	// How to find the tenant of a job that has no key.
	KeyFrom *KeyFrom `yaml:"key_from"`
}

// The values of FairShare.By, which sets how a tenant's share is measured.
const (
	ShareByTurns = "" // Parse converts "turns" to this value
	ShareByTime  = "time"
	ShareByCost  = "cost"
)

// Mode returns the share mode as it is written in the configuration file: turns, time or cost.
func (f FairShare) Mode() string { return cmp.Or(f.By, "turns") }

// History limits the records that a queue keeps of ended jobs.
type History struct {
	// How long an ended job is kept.
	MaxAge time.Duration `yaml:"max_age" default:"24h" range:"1s 87600h"`
	// The maximum number of ended jobs to keep. The oldest are removed first.
	MaxJobs int64 `yaml:"max_jobs" default:"100000" range:"1 1000000000"`
	// The largest output that is kept. A job with a larger output is still acknowledged. With 0, no outputs are kept.
	MaxOutput int64 `yaml:"max_output" as:"size" default:"64KiB" range:"0 64MiB"`
	// Keeps the payload and headers of each job that ends as done. A payload is not kept if it is larger than this before compression. Absent: no payloads are kept.
	MaxPayload int64 `yaml:"max_payload" as:"size" range:"0 16MiB"`
}

// KeptPayload returns the size of the largest payload that the queue's history keeps, in bytes, or 0 if it keeps none.
func (q *Queue) KeptPayload() int64 {
	if q.History == nil {
		return 0
	}
	return q.History.MaxPayload
}

// Steps configures the stored steps of a queue's jobs.
type Steps struct {
	// The total size of one job's step values.
	MaxBytes int64 `yaml:"max_bytes" as:"size" default:"1MiB" range:"1 64MiB"`
	// After running this long, a job frees its slot between steps if another job needs it more. That is a job with a higher priority, or a job of a tenant that has fewer running jobs, relative to its weight. Absent: jobs keep their slots.
	GiveWay time.Duration `yaml:"give_way" range:"1ms 8760h"`
}

// GiveWayAfter returns how long a job of the queue runs before it may have to give up its slot. It returns 0 if the
// queue's jobs never give way.
func (q *Queue) GiveWayAfter() time.Duration {
	if q.Steps == nil || q.SingleActiveConsumer {
		return 0
	}
	return q.Steps.GiveWay
}

// Weight is a tenant's fair-share weight, in thousandths.
type Weight = fairshare.Weight

// KeyFrom says where to find a job's tenant key if the publisher sets none. Exactly one field is set.
type KeyFrom struct {
	// The application header that holds the tenant. For Fairlead-Header-X-Tenant, write X-Tenant.
	Header string `yaml:"header" as:"header"`
	// The field of a JSON payload that holds the tenant.
	JSON string `yaml:"json" as:"field"`
}

// Limits restricts a queue's size, concurrency and rate. For the maximums and rates, zero means no limit.
type Limits struct {
	// The maximum number of jobs in the queue, including running ones. 0 means no limit.
	MaxMessages int64 `yaml:"max_messages" default:"0" range:"0 9007199254740992"`
	// The maximum size of the queue, as JetStream counts it. 0 means no limit.
	MaxBytes int64 `yaml:"max_bytes" as:"size" default:"0" range:"0 1048576GiB"`
	// The maximum number of jobs for each tenant in each level. 0 means no limit.
	MaxMessagesPerKey int64 `yaml:"max_messages_per_key" default:"0" range:"0 9007199254740992"`
	// The maximum number of delayed jobs for each tenant. Absent: no limit.
	MaxDelayedPerKey int64 `yaml:"max_delayed_per_key" range:"0 9007199254740992"`
	// The queue's capacity for jobs that sleep or wait for a retry. With `fair_share.storage`, tenants share this capacity. A small `storage.journal_bytes` lowers it. Default: 250,000.
	MaxRetrying int64 `yaml:"max_retrying" range:"1 9007199254740992"`
	// Lets apps manage schedules, up to this number for each tenant. Absent: only operators manage schedules, without a limit.
	MaxSchedulesPerKey int64 `yaml:"max_schedules_per_key" range:"1 9007199254740992"`
	// The maximum payload size, before compression. With 0, the NATS server's limit applies.
	MaxPayload int64 `yaml:"max_payload" as:"size" default:"0" range:"0 64MiB"`
	// With `reject`, a full queue refuses new jobs. With `ring`, a full queue drops the oldest waiting job of the lowest priority level. Use `none` for a queue without limits.
	Overflow string `yaml:"overflow" oneof:"reject ring none" default:"reject"`
	// The maximum number of running jobs, across all agents. Absent: no limit.
	InFlight int `yaml:"in_flight" range:"0 1000000"`
	// How many of the in_flight slots are reserved for the highest level. Requires `in_flight` and at least two levels. Absent: none.
	Headroom int `yaml:"headroom" range:"0 1000000"`
	// How many jobs may start in a period, across all agents. Each retry counts as a start. Absent: no limit.
	Rate Rate `yaml:"rate"`
	// How many jobs may start at once after an idle period. This makes `rate` a token bucket. Absent: rate is a strict ceiling.
	Burst int `yaml:"burst" range:"1 1000000"`
	// The total cost that jobs may use in a period, across all agents. Absent: no limit.
	CostRate CostRate `yaml:"cost_rate"`
	// How much unused cost the queue can save up, and then spend at once. Default: the amount of cost_rate, or a sixtieth of it if the rate is per minute.
	CostBurst int64 `yaml:"cost_burst" range:"1 1000000000000"`
}

// The values of Limits.Overflow, which sets what a full queue does with a new job.
const (
	OverflowReject = "reject"
	OverflowRing   = "ring"
	OverflowNone   = "none" // Parse checks that the queue has no size limit, and converts it to OverflowReject
)

// Rate limits how many jobs may start per period. The zero value means no limit.
type Rate struct {
	Starts int           // 1 or more
	Per    time.Duration // a second, a minute, an hour or a day
}

// String formats the rate as in the configuration file, such as 100/s. It returns "" if there is no limit.
func (r Rate) String() string {
	if r.Starts == 0 {
		return ""
	}
	return strconv.Itoa(r.Starts) + "/" + r.Unit()[:1]
}

// Unit returns the name of the rate's period: second, minute, hour or day.
func (r Rate) Unit() string { return periodNames[r.Per] }

var periodNames = map[time.Duration]string{time.Second: "second", time.Minute: "minute", time.Hour: "hour", 24 * time.Hour: "day"}

// CostRate limits the total cost of jobs per period. The zero value means no limit.
type CostRate struct {
	Cost int64         // 1 to 10¹²
	Per  time.Duration // a second, a minute, an hour or a day
}

// String formats the rate as in the configuration file, such as 60000/m. It returns "" if there is no limit.
func (r CostRate) String() string {
	if r.Cost == 0 {
		return ""
	}
	return strconv.FormatInt(r.Cost, 10) + "/" + r.Unit()[:1]
}

// Unit returns the name of the rate's period: second, minute, hour or day.
func (r CostRate) Unit() string { return periodNames[r.Per] }

// Plan is a named set of a weight and limits that can be assigned to tenants.
type Plan struct {
	// The `fair_share` weight of each tenant on the plan. Absent: the job's weight, or 1.
	Weight Weight `yaml:"weight" range:"0.001 1000"`
	// The maximum number of running jobs for each tenant, across all agents and levels. Absent: concurrency_per_key.
	InFlight int `yaml:"in_flight" range:"0 1000000"`
	// How many of each tenant's jobs may start in a period. Absent: no limit.
	Rate Rate `yaml:"rate"`
	// How many of a tenant's jobs may start at once after an idle period. Default: one second's worth, at least 1.
	Burst int `yaml:"burst" range:"1 1000000"`
	// The total cost that each tenant's jobs may use in a period. Absent: no limit.
	CostRate CostRate `yaml:"cost_rate"`
	// How much unused cost each tenant can save up, and then spend at once. Default: the amount of cost_rate.
	CostBurst int64 `yaml:"cost_burst" range:"1 1000000000000"`
}

// DefaultPlan is the name of the plan that applies to tenants without an assigned plan.
const DefaultPlan = "default"

// Retry configures how often, and after what delays, failed jobs are retried.
type Retry struct {
	// How many attempts a job gets. With 0, it is retried for ever.
	MaxAttempts int `yaml:"max_attempts" default:"5" range:"0 1000000"`
	// Delays after the first attempt, the second, and so on. The last one repeats.
	Backoff []time.Duration `yaml:"backoff" default:"[5s, 10s, 20s, 40s]" range:"0s 720h" items:"1 100 durations such as 5s"`
	// Adds a random extra delay, up to this fraction of the backoff.
	Jitter float64 `yaml:"jitter" default:"0.15" range:"0 1"`
}

// DeadLetters configures how a queue keeps jobs that have failed permanently.
type DeadLetters struct {
	// Whether dead letters are kept. With false, failed jobs are counted and dropped.
	Enabled bool `yaml:"enabled" default:"true"`
	// How long dead letters are kept. 0s means for ever.
	MaxAge time.Duration `yaml:"max_age" default:"720h" range:"0s 87600h"`
	// The maximum number of dead letters for each tenant. The oldest are dropped first. Absent: no limit.
	MaxPerKey int64 `yaml:"max_per_key" range:"0 9007199254740992"`
	// What happens when the stream of dead letters is full, or a tenant has used up its share of it. With `wait`, a failed job stays in its queue until there is capacity. With `ring`, the oldest dead letters are dropped once they have reached `min_age`. A tenant that has used up its share loses only its own. Absent: wait.
	Overflow string `yaml:"overflow" oneof:"ring wait"`
	// With `overflow: ring`, a job can be dropped only this long after its last failure. If nothing is old enough to drop, failed jobs stay in their queue. Absent: 168h, which is seven days.
	MinAge *time.Duration `yaml:"min_age" range:"0s 87600h"`
	// Level for dead letters that are retried. Default: their original level.
	RetryPriority *int `yaml:"retry_priority" as:"level"`
	// Whether jobs dropped by `limits.overflow: ring` become dead letters.
	Evicted bool `yaml:"evicted" default:"false"`
}

// defaultMinAge is the default of DeadLetters.MinAge. It is no tag, so that the stored definition of a queue without the
// setting is the one that an agent of 1.3.0 stores.
const defaultMinAge = 7 * 24 * time.Hour

// RingAge returns how long after its last failure a ring may drop a job. ok is false unless the dead letters are a ring.
func (d DeadLetters) RingAge() (age time.Duration, ok bool) {
	if age = defaultMinAge; d.MinAge != nil {
		age = *d.MinAge
	}
	return age, d.Overflow == OverflowRing
}

// Compress configures the compression of stored payloads.
type Compress struct {
	// How payloads are compressed.
	Algorithm string `yaml:"algorithm" oneof:"gzip" default:"gzip"`
	// Smaller payloads are not compressed.
	MinBytes int64 `yaml:"min_bytes" as:"size" default:"1KiB" range:"0 64MiB"`
}

// Source configures another JetStream stream whose messages become jobs of the queue.
type Source struct {
	// The stream to read from.
	Stream string `yaml:"stream" as:"stream" required:"'stream: EVENTS'"`
	// Messages with this subject become jobs. Wildcards are allowed.
	Subject string `yaml:"subject" as:"subject" required:"'subject: \"events.>\"'"`
	// The jobs' tenant. Write {{wildcard(1)}} to use the text that matches the first * in `subject`. Absent: no tenant.
	Key string `yaml:"key" as:"template"`
	// The jobs' level. Default: the queue's current default_priority.
	Priority *int `yaml:"priority" as:"level"`
}

// wildcardForm matches a key template such as {{wildcard(1)}}, which takes the tenant from a message's subject.
var wildcardForm = regexp.MustCompile(`^\{\{\s*wildcard\(\s*([0-9]{1,3})\s*\)\s*\}\}$`)

// Wildcard returns n if the source's Key is the template {{wildcard(n)}}, and 0 otherwise. The tenant is then the token
// that matches the nth * of Subject, counted from 1.
func (s Source) Wildcard() int {
	m := wildcardForm.FindStringSubmatch(s.Key)
	if m == nil {
		return 0
	}
	n, _ := strconv.Atoi(m[1]) // cannot fail: at most three digits
	return n
}

// Schedule configures a recurring job. Exactly one of Cron and Every is set.
type Schedule struct {
	// The schedule's name. Each job's id starts with this name.
	Name string `yaml:"name" as:"name" required:"'name: nightly'"`
	// A cron expression with five fields, or one of @hourly, @daily, @weekly, @monthly and @yearly.
	Cron string `yaml:"cron" as:"cron"`
	// The time zone of `cron`, such as Europe/Berlin. Default: UTC.
	Timezone string `yaml:"timezone" as:"zone"`
	// The interval between jobs, as an alternative to `cron`. Intervals are aligned to UTC, so 10m runs at :00, :10 and so on.
	Every time.Duration `yaml:"every" range:"1s 8760h"`
	// The jobs' tenant. Absent: no tenant.
	Key string `yaml:"key" as:"tenant"`
	// The payload. Put JSON in quotes. Absent: empty.
	Data string `yaml:"data" as:"data"`
	// The cost of each job, such as a number of tokens. Absent: 1.
	Cost int64 `yaml:"cost" range:"1 1000000000"`
	// Time limit for each run of a job's handler. Absent: the queue's timeout.
	Timeout time.Duration `yaml:"timeout" range:"0s 8760h"`
	// The jobs' level. Default: the queue's current default_priority.
	Priority *int `yaml:"priority" as:"level"`
	// The jobs' kind. Absent: none.
	Kind string `yaml:"kind" as:"job kind"`
	// The lock that each job needs. Absent: none.
	Lock string `yaml:"lock" as:"lock"`
	// How many jobs can hold the lock at once. Absent: 1.
	LockLimit int `yaml:"lock_limit" range:"1 1000000"`
	// Application headers of each job, by name. Absent: none.
	Headers *map[string]string `yaml:"headers" keys:"header" as:"header value" items:"0 64 headers"` // a pointer keeps the struct comparable
}

// Storage configures how JetStream stores a queue.
type Storage struct {
	// With `memory`, all jobs are lost when the server stops. The type of an existing queue cannot be changed.
	Type string `yaml:"type" oneof:"file memory" default:"file"`
	// The number of copies in a NATS cluster. Absent: an existing queue keeps its number, and a new one gets 3, or 1 on a single server.
	Replicas int `yaml:"replicas" oneof:"1 3 5"` // 0 if absent
	// How the server compresses its files.
	Compression string `yaml:"compression" oneof:"s2 none" default:"s2"`
	// Size limit of the journal, the stream in which the queue's leader records its decisions. Absent: no limit, unless the NATS account requires one.
	JournalBytes int64 `yaml:"journal_bytes" as:"size" range:"1MiB 1048576GiB"`
	// Size limit of the stream of delayed jobs. Absent: no limit, unless the NATS account requires one.
	DelayedBytes int64 `yaml:"delayed_bytes" as:"size" range:"1MiB 1048576GiB"`
	// Size limit of the stream of dead letters. Absent: no limit, unless the NATS account requires one.
	DeadLetterBytes int64 `yaml:"dead_letter_bytes" as:"size" range:"1MiB 1048576GiB"`
	// Size limit of the history stream. Absent: no limit, unless the NATS account requires one.
	HistoryBytes int64 `yaml:"history_bytes" as:"size" range:"1MiB 1048576GiB"`
	// Size limit of the stream of schedules that were set through the API. Absent: no limit, unless the NATS account requires one.
	ScheduleBytes int64 `yaml:"schedule_bytes" as:"size" range:"1MiB 1048576GiB"`
	// Size limit of the stream of steps. Absent: no limit, unless the NATS account requires one.
	StepBytes int64 `yaml:"step_bytes" as:"size" range:"1MiB 1048576GiB"`
}

// LevelByName returns the priority level that s identifies, by name or by decimal number. It returns false if the queue
// has no such level.
func (q Queue) LevelByName(s string) (int, bool) {
	if i := slices.Index(q.LevelNames, s); i >= 0 {
		return i, true
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n >= q.Levels || strconv.Itoa(n) != s {
		return 0, false
	}
	return n, true
}

// PlanOf returns the name of the plan for the tenant key, or "" if no plan applies. It prefers the plan that the
// configuration assigns, then the plan that the publisher requested in named, and then the default plan. It skips plans
// that the queue does not define.
func (q *Queue) PlanOf(key, named string) string {
	for _, name := range []string{q.Tenants[key], named, DefaultPlan} {
		if _, ok := q.Plans[name]; ok {
			return name
		}
	}
	return ""
}

// KeysApart reports whether the queue keeps each tenant's waiting jobs separately, which operations on a single tenant
// require. That is the case with fair share. Unless the queue has a single active consumer, it is also the case with
// ordered keys, a per-tenant concurrency limit or plans.
func (q Queue) KeysApart() bool {
	return q.FairShare.Enabled || !q.SingleActiveConsumer && (q.OrderedKeys || q.ConcurrencyPerKey > 0 || len(q.Plans) > 0)
}

// StartsSlowly reports whether fair_share.slow_start is set, and can take effect.
func (q Queue) StartsSlowly() bool { return q.FairShare.SlowStart && q.KeepsSpareSlots() }

// KeepsSpareSlots reports whether fair_share.spare_slots is set, and can take effect.
func (q Queue) KeepsSpareSlots() bool {
	return q.FairShare.SpareSlots && q.FairShare.Enabled && !q.SingleActiveConsumer
}

// Hash returns a hash of the whole queue definition as 16 hex digits. Equal definitions have the same hash on every
// machine.
func (q Queue) Hash() string {
	// An absent number of replicas keeps the hash that it had when it meant 1, so a written 1 needs another.
	written := q.Storage.Replicas
	q.Storage.Replicas = max(written, 1)
	text, _ := q.MarshalJSON() // never fails
	if written == 1 {
		text = append(text, "one replica"...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}
