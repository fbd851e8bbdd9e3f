package config

import (
	"cmp"
	"maps"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// validate fills in the defaults that depend on other settings, and checks the rules that involve several settings.
func (d *decoder) validate(c *Config) {
	c.Agent.DrainTimeoutSet = d.isSet("agent.drain_timeout")
	if d.isSet("nats") && !d.dev {
		d.checkNATS(&c.NATS)
		d.checkAllowUnsynced(&c.NATS)
		d.resolveStoreDir(c.NATS.Embedded)
	}
	if d.privateDir != "" {
		d.listenPrivately(&c.Listen)
	}
	d.checkListen(&c.Listen)
	d.checkDashboard(c)
	d.checkOutbox(c)
	d.checkNames("queues", len(c.Queues), func(i int) string { return c.Queues[i].Name })
	d.checkNames("capsules", len(c.Capsules), func(i int) string { return c.Capsules[i].Name })
	d.checkCapsules(c) // runs before checkQueue, because it can set a queue's single_active_consumer
	c.Coordination.Replicas = 1
	for i := range c.Queues {
		q, at := &c.Queues[i], index("queues", i)
		d.checkQueue(at, q)
		d.check(q.Storage.Replicas > 1 && c.NATS.Embedded != nil, at+".storage.replicas", "the value is %d, but the embedded server is a single server: write 1, or use nats.url", q.Storage.Replicas)
		c.Coordination.Replicas = max(c.Coordination.Replicas, q.Storage.Replicas)
	}
	d.checkEvents(c)
	d.checkCoordination(c)
}

// checkNATS checks that the nats section has either a url or an embedded server, and at most one authentication method.
func (d *decoder) checkNATS(n *NATS) {
	remote, embedded := d.isSet("nats.url"), d.isSet("nats.embedded")
	d.check(remote && embedded, "nats.embedded", "url and embedded are both set: remove the one that the agent should not use")
	d.check(!remote && !embedded && d.isValid("nats.url", "nats.embedded"), "nats",
		"this section has no server: write `url: nats://HOST:4222`, or `embedded: {store_dir: ./data}` for a server inside the agent")
	web := strings.Count(" "+strings.Join(n.URLs, " "), " ws")
	d.check(web > 0 && web < len(n.URLs), "nats.url", "the list mixes ws:// or wss:// with other schemes: use one kind")
	d.check((n.User == "") != (n.PasswordFile == ""), d.firstSet("nats.user", "nats.password_file"), "only one of user and password_file is set: set both or neither")
	d.check(n.TLS != nil && (n.TLS.Cert == "") != (n.TLS.Key == ""), "nats.tls", "only one of cert and key is set: set both or neither")
	d.check(embedded && !remote && n.Domain != "", "nats.domain", "this setting does not apply to an embedded server: remove it")
	ways := slices.DeleteFunc([]string{"creds", "nkey", "user", "token_file", "tls"}, func(way string) bool { return !d.isSet("nats." + way) })
	for i, way := range ways {
		d.check(embedded && !remote, "nats."+way, "this setting is not needed for an embedded server: remove it")
		d.check(i > 0 && way != "tls", "nats."+way, "%s and %s are both set: use only one way to authenticate", ways[0], way)
	}
}

// checkListen fills in the default of admin_socket, even if the listen section is absent. It then checks that the two
// sockets differ, and that the two HTTP addresses differ.
func (d *decoder) checkListen(l *Listen) {
	const socket, admin = "listen.socket", "listen.admin_socket"
	if !d.isSet(admin) {
		l.AdminSocket = filepath.Join(filepath.Dir(l.Socket), "admin.sock")
		if err := checkSocket(l.AdminSocket); err != nil && d.isValid(socket) {
			d.problem(admin, "the default path, admin.sock in the folder of listen.socket, cannot be used: %v", err)
		}
	}
	same := filepath.Clean(l.Socket) == filepath.Clean(l.AdminSocket)
	d.check(same && d.isSet(admin), admin, "socket and admin_socket are the same path: use different ones")
	d.check(same && !d.isSet(admin), socket, "this is the default path of admin_socket: set admin_socket too, or choose another path")
	d.check(l.ProbesHTTP != "" && l.ProbesHTTP != AnyLoopbackPort && l.ProbesHTTP == l.DashboardHTTP, d.firstSet("listen.dashboard_http", "listen.probes_http"),
		"probes_http and dashboard_http are the same address: use different ones")
}

// checkQueue fills in a queue's derived defaults, and checks that its settings are consistent with each other. at is
// the queue's path.
func (d *decoder) checkQueue(at string, q *Queue) {
	if !d.isSet(at + ".default_priority") {
		q.DefaultPriority = (q.Levels - 1) / 2
	}
	for i, name := range q.LevelNames {
		d.check(slices.Contains(q.LevelNames[:i], name), index(at+".priority_levels", i), "%s appears twice: names of levels must differ", name)
	}
	d.check(q.OrderedKeys && q.ConcurrencyPerKey > 1, at+".concurrency_per_key", "the value is %d, but ordered_keys runs only one job of a tenant at a time: remove one of the two settings", q.ConcurrencyPerKey)
	d.warn(len(q.FairShare.Weights) > 0 && !q.FairShare.Enabled, at+".fair_share.weights", "weights have no effect while fair_share is off")
	d.warn(q.DeadLetters.MaxPerKey > 0 && !q.DeadLetters.Enabled, at+".dead_letters.max_per_key", "this setting has no effect with dead_letters.enabled: false")
	d.warn(q.DeadLetters.Evicted && q.Limits.Overflow != OverflowRing, at+".dead_letters.evicted", "this setting has no effect without limits.overflow: ring")
	d.warn(q.DeadLetters.MinAge != nil && q.DeadLetters.Overflow != OverflowRing, at+".dead_letters.min_age", "this setting has no effect without dead_letters.overflow: ring")
	d.warn(q.DeadLetters.Overflow != "" && !q.DeadLetters.Enabled, at+".dead_letters.overflow", "this setting has no effect while dead_letters.enabled is false")
	if from := at + ".fair_share.key_from"; q.FairShare.KeyFrom != nil {
		header, json := d.isSet(from+".header"), d.isSet(from+".json")
		d.check(header && json, from+".json", "header and json are both set: keep one")
		d.check(!header && !json && d.isValid(from+".header", from+".json"), from, "this setting is empty: write {header: X-Tenant} or {json: tenant.id}")
	}
	l, limits := q.Limits, at+".limits"
	d.check(l.Overflow == OverflowRing && l.MaxMessages+l.MaxBytes+l.MaxMessagesPerKey == 0 && d.isValid(limits+".max_messages", limits+".max_bytes", limits+".max_messages_per_key"),
		limits+".overflow", "the value is \"ring\", but the queue has no size limit: set max_messages, max_bytes or max_messages_per_key")
	if l.Overflow == OverflowNone {
		d.check(l.MaxMessages+l.MaxBytes+l.MaxMessagesPerKey > 0, limits+".overflow", "the value is \"none\", but the queue has limits: write \"reject\" or \"ring\", or remove the limits")
		q.Limits.Overflow = OverflowReject // equivalent without limits, and stored definitions have it in this form
	}
	room := "max_bytes"
	if d.isSupplied(limits + ".max_bytes") {
		room = "the jobs' part of storage.size"
	}
	d.check(l.MaxBytes > 0 && l.MaxPayload > l.MaxBytes, limits+".max_payload", "the value is %s, but a job that large would not fit into %s (%s)", formatSize(l.MaxPayload), room, formatSize(l.MaxBytes))
	// A ring evicts a job by taking it as a worker would. That is not possible if the queue limits how its jobs are
	// taken.
	for i, set := range []bool{q.SingleActiveConsumer, q.OrderedKeys, q.ConcurrencyPerKey > 0} {
		name := []string{"single_active_consumer", "ordered_keys", "concurrency_per_key"}[i]
		d.check(set && l.Overflow == OverflowRing, limits+".overflow", "the value is \"ring\", which cannot be combined with %s: write \"reject\", or remove %s", name, name)
	}
	d.warn(l.Overflow == OverflowRing && l.MaxMessagesPerKey > 0 && !q.FairShare.Enabled, limits+".max_messages_per_key",
		"without fair_share, this limit refuses new jobs even though overflow is \"ring\". To drop the tenant's oldest job instead, turn on fair_share")
	d.checkIsolation(at, q)
	d.checkStorageShares(at, q)
	d.warnOfKeptPayloads(at, q)
	d.checkPlans(at, q)
	d.checkSources(at, q)
	d.warnOfSlowCopying(at, q)
	d.checkSteps(at, q)
	d.checkSubscribe(at, q)
	d.checkSchedules(at, q)
}

// checkIsolation checks that a queue's fair_share.by, fair_share.spare_slots, fair_share.slow_start, bursts and
// limits.headroom have the other settings that they require.
func (d *decoder) checkIsolation(at string, q *Queue) {
	if q.FairShare.By == "turns" {
		q.FairShare.By = ShareByTurns
	}
	d.warn(q.FairShare.By != ShareByTurns && !q.FairShare.Enabled, at+".fair_share.by", "this setting has no effect while fair_share is off")
	d.warn(q.FairShare.SpareSlots && !q.KeepsSpareSlots(), at+".fair_share.spare_slots", "this setting has no effect while fair_share is off, or with a single active consumer")
	d.check(q.FairShare.SlowStart && !q.FairShare.SpareSlots && d.isValid(at+".fair_share.spare_slots"), at+".fair_share.slow_start",
		"this setting needs spare_slots: set spare_slots to true, or remove slow_start")
	d.warn(q.FairShare.SlowStart && q.FairShare.SpareSlots && !q.StartsSlowly(), at+".fair_share.slow_start",
		"this setting has no effect while fair_share is off, or with a single active consumer")
	l, limits := q.Limits, at+".limits"
	d.check(l.Burst > 0 && l.Rate.Starts == 0 && d.isValid(limits+".rate"), limits+".burst", "this setting needs a rate: set rate to a value such as 100/m")
	d.checkCostBurst(limits, l.CostBurst, l.CostRate)
	d.warn(l.CostRate.Cost > 0 && q.FairShare.Enabled && !d.isSet(at+".fair_share.by"), limits+".cost_rate",
		"tenants share this budget by turns, so a tenant with cheap jobs gets little of it: write fair_share: {by: cost}, or {by: turns} if you intend that")
	if l.Headroom == 0 || !d.isValid(limits+".in_flight", at+".priority_levels") {
		return
	}
	headroom := limits + ".headroom"
	d.check(l.InFlight == 0, headroom, "headroom reserves part of limits.in_flight, which is not set: set in_flight, or remove headroom")
	d.check(q.Levels < 2, headroom, "headroom reserves slots for the highest level, but the queue has only one level: write at least two priority_levels")
	d.check(l.Headroom >= l.InFlight, headroom, "the value is %d, but must be below in_flight (%d), or the lower levels would never run", l.Headroom, l.InFlight)
}

// checkPlans checks that tenants are assigned only to plans that exist, and that each plan's settings can take effect.
func (d *decoder) checkPlans(at string, q *Queue) {
	d.warn(len(q.Plans) > 0 && !q.KeysApart(), at+".plans", "plans have no effect on a queue with single_active_consumer unless fair_share is on")
	for _, key := range slices.Sorted(maps.Keys(q.Tenants)) {
		_, known := q.Plans[q.Tenants[key]]
		d.check(!known && d.isValid(at+".plans"), join(at+".tenants", key), "there is no plan %s: use one of the names under plans", q.Tenants[key])
	}
	for _, name := range slices.Sorted(maps.Keys(q.Plans)) {
		p, here := q.Plans[name], join(at+".plans", name)
		d.warn(p.Weight > 0 && !q.FairShare.Enabled, here+".weight", "this setting has no effect while fair_share is off")
		d.check(p.Burst > 0 && p.Rate.Starts == 0 && d.isValid(here+".rate"), here+".burst", "this setting needs a rate: set rate to a value such as 100/m")
		d.checkCostBurst(here, p.CostBurst, p.CostRate)
	}
}

// checkCostBurst checks that the cost_burst in the section at has a cost_rate beside it.
func (d *decoder) checkCostBurst(at string, burst int64, rate CostRate) {
	d.check(burst > 0 && rate.Cost == 0 && d.isValid(at+".cost_rate"), at+".cost_burst", "this setting needs a cost_rate: set cost_rate to a value such as 60000/m")
}

// checkSteps warns about settings for steps that cannot take effect.
func (d *decoder) checkSteps(at string, q *Queue) {
	if q.Steps == nil {
		// With shared storage, a size given in advance keeps the queue safe when steps are turned on.
		d.warn(q.Storage.StepBytes > 0 && !q.FairShare.Storage, at+".storage.step_bytes", "this setting has no effect while steps is off")
		return
	}
	if q.Steps.GiveWay == 0 {
		return
	}
	giveWay := at + ".steps.give_way"
	d.warn(q.SingleActiveConsumer, giveWay, "this setting has no effect with single_active_consumer, because no job may overtake another")
	d.warn(!q.SingleActiveConsumer && q.Levels < 2 && !q.FairShare.Enabled, giveWay, "this setting has no effect unless the queue has fair_share or several priority_levels")
}

// templateForm matches double braces in a source's key, which indicate that the user meant to write a template.
var templateForm = regexp.MustCompile(`\{\{.*\}\}|\{\{|\}\}`)

// checkSources validates the tenant key or key template of each source of a queue, and reports sources whose subjects
// overlap.
func (d *decoder) checkSources(at string, q *Queue) {
	for i, s := range q.Sources {
		here := index(at+".sources", i)
		for j, other := range q.Sources[:i] {
			meet := s.Stream == other.Stream && s.Subject != "" && other.Subject != "" && SubjectsMeet(s.Subject, other.Subject)
			d.check(meet && s.Subject == other.Subject, here+".subject", "this value is the same as in sources[%d]: remove one of the two", j)
			d.warn(meet && s.Subject != other.Subject, here+".subject",
				"this subject (%q) and the subject %q of sources[%d] can match the same message, so one message would become two jobs", shorten(s.Subject), shorten(other.Subject), j)
		}
		stars := strings.Count(s.Subject, "*")
		whole, part, key := wildcardForm.MatchString(s.Key), templateForm.FindString(s.Key), here+".key"
		switch {
		case !d.isValid(here + ".subject"):
		case whole:
			d.check(s.Wildcard() < 1 || s.Wildcard() > stars, key, "%s refers to a wildcard that does not exist: the number of * wildcards in the subject %q is %d", s.Key, shorten(s.Subject), stars)
		case part != "":
			d.check(part != s.Key, key, "the key mixes %s with other text: a template must be the whole key, such as {{wildcard(1)}}", shorten(part))
			d.check(part == s.Key, key, "the key has an unknown template: write {{wildcard(1)}}")
		default:
			err := checkKey(s.Key)
			d.check(err != nil, key, "%v", err)
		}
	}
	d.warn(len(q.Sources) > 0 && q.Limits.MaxMessagesPerKey > 0, at+".limits.max_messages_per_key", "one tenant that reaches this limit blocks a source stream for all tenants: use max_messages instead")
}

// SubjectsMeet reports whether the NATS subject patterns a and b overlap, so that at least one subject matches both.
func SubjectsMeet(a, b string) bool {
	one, restOfA, moreOfA := strings.Cut(a, ".")
	other, restOfB, moreOfB := strings.Cut(b, ".")
	if one == ">" || other == ">" {
		return true
	}
	alike := (one == other || one == "*" || other == "*") && moreOfA == moreOfB
	return alike && (!moreOfA || SubjectsMeet(restOfA, restOfB))
}

// checkSchedules validates the names, times and job options of a queue's schedules. It also checks that dedup_window is
// long enough to prevent a scheduled job from being published twice.
func (d *decoder) checkSchedules(at string, q *Queue) {
	d.checkNames(at+".schedules", len(q.Schedules), func(i int) string { return q.Schedules[i].Name })
	for i, s := range q.Schedules {
		here := index(at+".schedules", i)
		crontab, every, zone := here+".cron", here+".every", here+".timezone"
		_, err := s.Times()
		d.check(d.isSet(crontab) && d.isSet(every), every, `"cron" and "every" are both set: remove one of the two`)
		d.check(d.isSet(zone) && d.isSet(every), zone, `a time zone applies only to "cron", not to "every": remove the time zone`)
		d.check(!d.isSet(crontab) && !d.isSet(every) && d.isValid(crontab, every), here, "the schedule does not say when to run: write `cron: \"0 3 * * *\"` or `every: 10m`")
		d.check(strings.HasPrefix(s.Cron, "@every"), crontab, "the value is an interval: write `every: 10m` instead of cron")
		d.check(d.isSet(crontab) && d.isValid(every, zone) && err != nil, crontab, "the value is not a cron expression such as 0 3 * * *: %v", err)
		ofCron, ofZone := s.Warnings()
		d.warn(ofCron != "", crontab, "%s", ofCron)
		d.warn(ofZone != "", zone, "%s", ofZone)
		d.check(q.Limits.MaxPayload > 0 && int64(len(s.Data)) > q.Limits.MaxPayload, here+".data", "the payload has %d bytes, but limits.max_payload allows only %d: shorten the payload, or raise that limit", len(s.Data), q.Limits.MaxPayload)
		d.checkScheduleLock(here, q, s)
		d.checkScheduleHeaders(here+".headers", s.Headers)
	}
	// The dedup window must outlast a change of leader, so that the new leader's repeated publish counts as a
	// duplicate.
	const least = time.Minute
	d.check(len(q.Schedules) > 0 && q.DedupWindow < least, at+".dedup_window",
		"the value is %s, but schedules need %s or more. Otherwise, a scheduled job can be published twice when the leader changes", formatTime(q.DedupWindow), formatTime(least))
	d.warn(q.Limits.MaxSchedulesPerKey > 0 && q.DedupWindow < least, at+".dedup_window",
		"the value is %s: with less than %s, a scheduled job can be published twice when the leader crashes", formatTime(q.DedupWindow), formatTime(least))
}

// checkNames reports duplicate names among the n items of the list whose path is list. name returns the name of each
// item.
func (d *decoder) checkNames(list string, n int, name func(int) string) {
	first := map[string]int{}
	for i := range n {
		at := index(list, i) + ".name"
		if earlier, twice := first[name(i)]; twice {
			d.check(true, at, "%s appears twice, first on line %d: names must differ", name(i), earlier)
		} else if d.isSet(at) && d.isValid(at) {
			first[name(i)] = d.nodes[at].Line
		}
	}
}

// checkCapsules checks that capsules list only existing queues, and copies a capsule's single_active_consumer to its
// queues. It then adds a default capsule for each queue that no capsule lists.
func (d *decoder) checkCapsules(c *Config) {
	names := make([]string, len(c.Queues))
	for i, q := range c.Queues {
		names[i] = q.Name
	}
	served, hasUnknownQueue := map[string]bool{"": true}, false // a queue without a name needs no capsule
	for i, capsule := range c.Capsules {
		c.Capsules[i].FollowsSlots = !d.isSet(index("capsules", i) + ".concurrency")
		for j, name := range capsule.Queues {
			at, n := index(index("capsules", i)+".queues", j), slices.Index(names, name)
			if n < 0 || name == "" {
				hasUnknownQueue = true
				known := strings.Fields(strings.Join(names, " ")) // omits the queues without a name
				d.check(len(known) > 0, at, "there is no queue %s%s", name, cmp.Or(suggest(name, known), ": write "+oneOf(known)))
				continue
			}
			d.check(slices.Contains(capsule.Queues[:j], name), at, "%s appears twice: only its first position counts", name)
			served[name] = true
			c.Queues[n].SingleActiveConsumer = c.Queues[n].SingleActiveConsumer || capsule.SingleActiveConsumer
		}
	}
	if hasUnknownQueue {
		return // it is unclear which queues need a default capsule
	}
	written := c.Capsules
	for _, name := range names {
		if served[name] {
			continue
		}
		served[name] = true
		if same := slices.IndexFunc(written, func(other Capsule) bool { return other.Name == name }); same >= 0 {
			d.check(true, index("capsules", same)+".queues", "queue %s is in no capsule. Fairlead would create a capsule with the queue's name, but this capsule already has that name. Add %s to this capsule or to another capsule", name, name)
			continue
		}
		c.Capsules = append(c.Capsules, NewCapsule(name, name))
	}
}

// checkCoordination fills in the defaults of the bucket and lease_ttl, and validates the coordination timeouts.
//
// stale_after and lease_ttl must let an agent miss one heartbeat without counting as dead. lease_ttl should not exceed
// any queue's ack_wait. Otherwise, the jobs of a dead single active consumer would return to the queue before another
// consumer can take over.
func (d *decoder) checkCoordination(c *Config) {
	const heartbeat, stale, lease = "coordination.heartbeat_interval", "coordination.stale_after", "coordination.lease_ttl"
	if !d.isSet("coordination.bucket") {
		c.Coordination.Bucket = "fairlead"
		if c.NATS.Prefix != "fl" {
			c.Coordination.Bucket += "-" + c.NATS.Prefix
		}
	}
	c.Coordination.LeaseTTLSet = d.isSet(lease)
	c.Coordination.LeaseTTL = c.Coordination.LeaseTTLWith(c.Coordination.Replicas)
	interval, ttl := c.Coordination.HeartbeatInterval, c.Coordination.LeaseTTL
	const rule = "%s is %s, but must be at least twice heartbeat_interval (%s): write %s or more"
	d.check(c.Coordination.StaleAfter < 2*interval, d.firstSet(stale, heartbeat), rule, "stale_after", formatTime(c.Coordination.StaleAfter), formatTime(interval), formatTime(2*interval))
	d.check(ttl < 2*interval, d.firstSet(lease, heartbeat), rule, "lease_ttl", formatTime(ttl), formatTime(interval), formatTime(2*interval))

	shortest := Queue{AckWait: math.MaxInt64}
	for i, q := range c.Queues {
		if q.AckWait < shortest.AckWait {
			shortest = q
		}
		at := index("queues", i) + ".ack_wait"
		d.warn(q.SingleActiveConsumer && !d.isSet(lease) && d.isSet(at) && q.AckWait < ttl, at,
			"the value is %s, which is below coordination.lease_ttl (%s). If a single active consumer fails, its jobs still wait for the lease to expire", formatTime(q.AckWait), formatTime(ttl))
	}
	d.check(d.isSet(lease) && ttl > shortest.AckWait, lease, "the value is %s, which is above the ack_wait of queue %s (%s): lower this value, or raise ack_wait", formatTime(ttl), shortest.Name, formatTime(shortest.AckWait))
}

// firstSet returns the first of paths that the file sets, or paths[0] if it sets none. It picks the setting at which to
// report a conflict between several settings.
func (d *decoder) firstSet(paths ...string) string {
	return paths[max(slices.IndexFunc(paths, d.isSet), 0)]
}
