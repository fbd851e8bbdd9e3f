package timetable

import (
	"time"
)

const (
	// MaxRunning limits the number of schedules that are processed concurrently.
	MaxRunning = 128
	// maxRunningPerTenant limits one tenant's concurrent runs, so that a tenant with slow publishes cannot block the
	// others.
	maxRunningPerTenant = MaxRunning / 4
	// maxWaitingTenants limits the number of tenants that wait for a turn, and so the memory that a burst of due
	// schedules uses. Further due schedules stay in the timer heap.
	maxWaitingTenants = 8192

	// The backoff of a failed schedule starts at firstRetry, and doubles up to maxRetry.
	firstRetry = 500 * time.Millisecond
	maxRetry   = time.Minute
	// When a schedule cannot be read, it is retried after unreadableRetry, and all other schedules pause for
	// unreadablePause. Without that pause, all due schedules would fail in a busy loop while NATS is down.
	unreadableRetry = 2 * time.Second
	unreadablePause = 100 * time.Millisecond
)

// Ref names a schedule within its queue.
type Ref struct {
	Key  string // the tenant
	Name string
}

// Run is a request to check a schedule now, and to publish its job if one is due.
type Run struct {
	Ref
	Unsaved *Progress // progress that the previous run could not store, or nil
}

// Outcome is the result of a [Run], which the caller passes to [Table.Done].
type Outcome struct {
	Ref
	Gone       bool      // the schedule does not exist
	Unreadable bool      // the schedule could not be read, and only Ref is set
	Next       time.Time // its next tick; zero means never
	Retry      bool      // the run failed, and should be retried before Next
	Failing    bool      // its progress has an error
	Unsaved    *Progress // progress that could not be stored; nil if all is stored
}

// tenantQueue holds one tenant's ready schedules, and counts its running ones.
type tenantQueue struct {
	ready   []*entry
	running int
	queued  bool // the tenant is listed in Table.turns
}

// Table orders the schedules of a queue by the time at which each must next be checked. The zero value is empty. It is
// not safe for concurrent use.
type Table struct {
	entries     map[string]*entry       // by id
	alarms      alarms                  // the sleeping entries that have a due time
	tenants     map[string]*tenantQueue // by tenant key
	turns       []*tenantQueue          // the tenants that can start a run, in round-robin order
	running     int
	failing     int
	pausedUntil time.Time // no run starts before this time
}

// Len returns the number of schedules in the table. A deleted schedule counts until its next run finds that it is gone.
func (t *Table) Len() int { return len(t.entries) }

// Failing returns how many schedules have an error.
func (t *Table) Failing() int { return t.failing }

// Running returns the number of runs that [Table.Take] has returned and [Table.Done] has not yet completed.
func (t *Table) Running() int { return t.running }

// Wake ensures that a schedule is checked no later than the given time, and adds the schedule to the table if
// necessary. The zero time sets no deadline. The last argument says whether the schedule has an error.
//
// Wake never postpones a check, because the caller's information might be older than the table's.
func (t *Table) Wake(ref Ref, at time.Time, failing bool) {
	id := idOf(ref)
	e := t.entries[id]
	if e == nil {
		if t.entries == nil {
			t.entries, t.tenants = map[string]*entry{}, map[string]*tenantQueue{}
		}
		e = &entry{id: id}
		t.entries[id] = e
	}
	t.setFailing(e, failing)
	switch sooner := earlier(e.due, instantOf(at)); {
	case e.state == running:
		e.due = sooner
	case e.state == sleeping && sooner != e.due:
		t.sleep(e, sooner)
	}
}

// Take returns the next schedule that is due, or false if none can run now. The caller must report the run's outcome to
// [Table.Done].
func (t *Table) Take(now time.Time) (Run, bool) {
	for t.alarms.Len() > 0 && t.alarms.next() <= instantOf(now) && len(t.turns) < maxWaitingTenants {
		t.makeReady(byDueTime.Pop(&t.alarms.list))
	}
	if len(t.turns) == 0 || t.running >= MaxRunning || now.Before(t.pausedUntil) {
		return Run{}, false
	}
	l := t.turns[0]
	e := l.ready[0]
	t.turns, l.ready, l.queued = t.turns[1:], l.ready[1:], false
	e.state, e.due = running, never
	l.running++
	t.running++
	t.enqueue(l)
	return Run{Ref: e.ref(), Unsaved: e.unsaved}, true
}

// Done records the outcome of a run that [Table.Take] returned. It sets the time of the schedule's next run, with a
// backoff after a failure, or removes a schedule that no longer exists.
func (t *Table) Done(o Outcome, now time.Time) {
	e, l := t.entries[idOf(o.Ref)], t.tenants[o.Key]
	t.running--
	l.running--
	t.enqueue(l)
	if l.running == 0 && len(l.ready) == 0 {
		delete(t.tenants, o.Key)
	}
	next := earlier(e.due, instantOf(o.Next))
	switch {
	case o.Unreadable:
		t.pausedUntil = now.Add(unreadablePause)
		t.sleep(e, earlier(next, instantOf(now.Add(unreadableRetry))))
		return
	case o.Gone && next == never: // otherwise it was recreated during the run
		delete(t.entries, e.id)
	case o.Retry:
		next = earlier(next, instantOf(now.Add(min(firstRetry<<e.failures, maxRetry))))
		e.failures = min(e.failures+1, 8)
	default:
		e.failures = 0
	}
	e.unsaved = o.Unsaved
	t.setFailing(e, o.Failing)
	t.sleep(e, next)
}

// Next returns the time at which [Table.Take] should be called again, or the zero time if no timer is needed. Call it
// after Take has returned false. A call of Wake or Done can make a run available earlier.
func (t *Table) Next() time.Time {
	switch {
	case len(t.turns) > 0 && t.running < MaxRunning:
		return t.pausedUntil
	case len(t.turns) >= maxWaitingTenants:
		return time.Time{}
	}
	return t.alarms.next().time()
}

// Forget clears the table so that it can be rebuilt. It keeps only the schedules that are ready to run, are running, or
// have unsaved progress. The caller must then call [Table.Wake] for every schedule that still exists.
func (t *Table) Forget() {
	before := t.entries
	if before == nil {
		return
	}
	t.entries, t.alarms = map[string]*entry{}, alarms{}
	for id, e := range before { // the order only breaks ties between retries
		switch {
		case e.state != sleeping:
			t.entries[id] = e
		case e.unsaved != nil:
			t.entries[id] = e
			e.position = 0
			t.sleep(e, e.due)
		default:
			t.setFailing(e, false)
		}
	}
}

func (t *Table) sleep(e *entry, until instant) {
	e.state, e.due = sleeping, until
	if until != never {
		t.alarms.set(e)
	}
}

func (t *Table) makeReady(e *entry) {
	key := e.ref().Key
	l := t.tenants[key]
	if l == nil {
		l = &tenantQueue{}
		t.tenants[key] = l
	}
	e.state = ready
	l.ready = append(l.ready, e)
	t.enqueue(l)
}

// enqueue appends a tenant to the round-robin order, if it has a ready schedule, is below its concurrency limit, and is
// not queued already.
func (t *Table) enqueue(l *tenantQueue) {
	if !l.queued && len(l.ready) > 0 && l.running < maxRunningPerTenant {
		l.queued = true
		t.turns = append(t.turns, l)
	}
}

func (t *Table) setFailing(e *entry, failing bool) {
	if e.failing {
		t.failing--
	}
	if failing {
		t.failing++
	}
	e.failing = failing
}
