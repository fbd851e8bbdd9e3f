package checker

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"pgregory.net/rapid"
)

const (
	// longWindow is the dedup_window of the queues that run a random script. It is longer than such a run, so an id
	// never becomes free because of its age. Only a day-long plan lasts longer.
	longWindow = longDuration
	// shortWindow is the dedup_window of [drillQueue]. It is short enough to end during a run.
	shortWindow = time.Second
)

// planSlots maps each tenant plan to its in_flight limit, in queues that have plans. The empty name stands for a tenant
// without a plan.
var planSlots = map[string]int{"": 2, "free": 1, "premium": 3}

// A definition holds a queue's settings. A zero value turns a feature off, or means that there is no limit.
type definition struct {
	name                   string
	levels                 int
	fair, ordered, plans   bool
	history, subscribes    bool
	steps                  bool // jobs store steps, and give way
	sharesStorage          bool
	inFlight, perKey       int
	maxMessages, maxPerKey int
	maxBytes               int
	ring                   bool
	maxAttempts            int
	backoff                time.Duration
	ttl, timeout, ackWait  time.Duration
	window                 time.Duration // the dedup_window
	pressure
	// punctual is true if neither a limit nor the script can hold back a job that is due. It informs the rules, and is
	// not a queue setting.
	punctual bool
	// forRelease is true if agents of 1.4.0 serve the queue. It also only informs the rules.
	forRelease bool
}

// pressure holds the settings that slow a queue down, or let its stores fill up. A script's jobs are too small to fill a
// store, but those of the pipelines are not.
type pressure struct {
	rate, planRate int // starts per second
	headroom       int
	maxRetrying    int
	grace          time.Duration // the unknown_kind_grace
	smallStores    bool          // each stream but that of the jobs has the smallest size
	deadRing       bool
	keepsYoung     bool // the ring has its default min_age, so it drops nothing during a run
}

func drawPressure(t *rapid.T, d definition) pressure {
	p := pressure{rate: oneOf(t, 0, 0, 0, 20), grace: millis(t, 0, 2000, 60_000), smallStores: !oneIn(t, 3), deadRing: oneIn(t, 2)}
	p.keepsYoung = p.grace > 0
	if d.plans {
		p.planRate = oneOf(t, 0, 0, 10)
	}
	if d.inFlight > 0 && d.levels > 1 {
		p.headroom = oneOf(t, 0, 1, 1)
	}
	if d.sharesStorage {
		p.maxRetrying = oneOf(t, 0, 8)
	}
	return p
}

// slowsNewJobs reports whether a job can have to wait although a slot is free, while a job that has begun need not.
func (p pressure) slowsNewJobs() bool { return p.rate+p.planRate+p.maxRetrying > 0 }

func drawDefinition(t *rapid.T, name string) definition {
	d := definition{
		name:        name,
		window:      longWindow,
		levels:      oneOf(t, 1, 1, 3),
		fair:        oneIn(t, 2),
		ordered:     oneIn(t, 3),
		plans:       oneIn(t, 3),
		history:     !oneIn(t, 4),
		inFlight:    oneOf(t, 0, 0, 0, 3),
		perKey:      oneOf(t, 0, 0, 0, 2),
		maxAttempts: oneOf(t, 0, 1, 2, 3, 5),
		backoff:     millis(t, 0, 50, 400),
		ttl:         millis(t, 0, 0, 0, 0, 0, 1500),
		timeout:     millis(t, 0, 0, 0, 0, 300, 2000),
		ackWait:     millis(t, 3000, 3000, 3000, 10_000),
	}
	if d.timeout > time.Second {
		// With this ack_wait, the agent's silence while NATS is frozen cannot justify a lost delivery.
		d.ackWait = 10 * time.Second
	}
	switch oneOf(t, "", "", "", "", "", "reject", "ring", "key", "bytes") {
	case "reject":
		d.maxMessages = 6
	case "ring":
		d.maxMessages, d.ring = 6, true
		d.ordered, d.perKey = false, 0 // a ring queue supports neither setting
	case "key":
		d.maxPerKey = 3
	case "bytes":
		d.maxBytes = 16 << 10
	}
	d.subscribes = d.maxPerKey == 0 && !oneIn(t, 4)
	d.steps = !oneIn(t, 4)
	d.sharesStorage = d.fair && !oneIn(t, 3)
	return d
}

// fitsWithoutEviction returns how many jobs a ring certainly holds. Where tenants share its count, each gets at least half.
func (d definition) fitsWithoutEviction() int {
	if d.sharesStorage && (d.subscribes || d.forRelease) {
		return d.maxMessages / 2
	}
	return d.maxMessages
}

// keepsSpareSlots reports whether the queue sets fair_share.spare_slots. As in the file from init, that goes with shares of
// storage.
func (d definition) keepsSpareSlots() bool { return d.sharesStorage }

// startsSlowly reports whether the queue sets fair_share.slow_start. Those without a history have only spare_slots.
func (d definition) startsSlowly() bool { return d.keepsSpareSlots() && d.history }

// isBounded reports whether the queue has a size limit, and can therefore be full.
func (d definition) isBounded() bool { return d.maxMessages+d.maxPerKey+d.maxBytes > 0 }

// tracksTenants reports whether the queue distinguishes tenants. Only such a queue can pause or erase a single tenant.
func (d definition) tracksTenants() bool { return d.fair || d.ordered || d.plans || d.perKey > 0 }

// slots returns how many jobs a tenant with the given plan is allowed to run at once. Zero means no limit.
func (d definition) slots(plan string) int {
	switch {
	case d.ordered:
		return 1
	case d.plans:
		return planSlots[plan]
	default:
		return d.perKey
	}
}

// String returns the definition as YAML.
func (d definition) String() string {
	fields := []string{fmt.Sprintf("name: %s, priority_levels: %d, app_cancel: true, dedup_window: %s, ack_wait: %s", d.name, d.levels, d.window, d.ackWait),
		fmt.Sprintf("retry: {max_attempts: %d, backoff: [%s]}", d.maxAttempts, d.backoff)}
	add := func(to *[]string, wanted bool, format string, args ...any) {
		if wanted {
			*to = append(*to, fmt.Sprintf(format, args...))
		}
	}
	add(&fields, d.fair && !d.sharesStorage, "fair_share: true")
	add(&fields, d.sharesStorage && d.levels == 1, "fair_share: {storage: true, spare_slots: true, slow_start: %t}", d.startsSlowly())
	add(&fields, d.sharesStorage && d.levels > 1, "fair_share: {storage: true, spare_slots: true, slow_start: %t, by: time}", d.startsSlowly())
	add(&fields, d.ordered, "ordered_keys: true")
	add(&fields, d.subscribes, `subscribe: [%s, "%s.>"]`, sharedTopic, d.name)
	add(&fields, d.history, "history: {max_age: 24h, max_payload: 10}") // enough for a name without padding
	add(&fields, d.steps && (d.fair || d.levels > 1), "steps: {give_way: 1ms}")
	add(&fields, d.steps && !d.fair && d.levels == 1, "steps: true")
	add(&fields, d.perKey > 0 && !d.ordered, "concurrency_per_key: %d", d.perKey)
	add(&fields, d.ttl > 0, "ttl: %s", d.ttl)
	add(&fields, d.timeout > 0, "timeout: %s", d.timeout)
	plan := func(name string) string {
		limits := []string{fmt.Sprint("in_flight: ", d.slots(name))}
		add(&limits, d.steps, meteredBudget)
		add(&limits, d.planRate > 0, "rate: %d/s, burst: 2", d.planRate)
		return "{" + strings.Join(limits, ", ") + "}"
	}
	add(&fields, d.plans, "plans: {default: %s, free: %s, premium: %s}", plan(""), plan("free"), plan("premium"))
	var limits []string
	add(&limits, d.inFlight > 0, "in_flight: %d", d.inFlight)
	add(&limits, d.maxMessages > 0, "max_messages: %d", d.maxMessages)
	add(&limits, d.maxPerKey > 0, "max_messages_per_key: %d", d.maxPerKey)
	add(&limits, d.maxBytes > 0, "max_bytes: %d", d.maxBytes)
	add(&limits, d.ring, "overflow: ring")
	add(&limits, d.rate > 0, "rate: %d/s, burst: 2", d.rate)
	add(&limits, d.headroom > 0, "headroom: %d", d.headroom)
	add(&limits, d.maxRetrying > 0, "max_retrying: %d", d.maxRetrying)
	add(&fields, len(limits) > 0, "limits: {%s}", strings.Join(limits, ", "))
	add(&fields, d.grace > 0, "unknown_kind_grace: %s", d.grace)
	add(&fields, d.deadRing && d.keepsYoung, "dead_letters: {overflow: ring}")
	add(&fields, d.deadRing && !d.keepsYoung, "dead_letters: {overflow: ring, min_age: 0s}")
	sizes := []string{"journal_bytes: 1MiB, delayed_bytes: 1MiB, dead_letter_bytes: 1MiB, schedule_bytes: 1MiB"}
	add(&sizes, d.history, "history_bytes: 1MiB")
	add(&sizes, d.steps, "step_bytes: 1MiB")
	add(&fields, d.smallStores, "storage: {%s}", strings.Join(sizes, ", "))
	return "{" + strings.Join(fields, ", ") + "}"
}

// ttlOf returns how long after its publish the message expires. Zero means that it never expires.
func (d definition) ttlOf(m message) time.Duration { return cmp.Or(m.ttl, d.ttl) }
