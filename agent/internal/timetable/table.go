package timetable

import (
	"container/heap"
	"time"
)

const (
	// MaxRunning bounds the schedules that run at once.
	MaxRunning = 128
	// maxRunningPerTenant leaves room for others beside a tenant whose publishes are slow.
	maxRunningPerTenant = MaxRunning / 4
	// maxWaitingTenants bounds the tenants that wait for their turn, and with them the memory of a burst. Further due schedules stay asleep.
	maxWaitingTenants = 8192

	// The pause before a failed schedule runs again doubles from firstRetry to maxRetry.
	firstRetry = 500 * time.Millisecond
	maxRetry   = time.Minute
	// unreadableRetry is the pause for a schedule that could not be read, and unreadablePause that for all others. Without the latter,
	// all due schedules would fail in a busy loop while NATS is away.
	unreadableRetry = 2 * time.Second
	unreadablePause = 100 * time.Millisecond
)

// Ref names a schedule within its queue.
type Ref struct {
	Key  string // the tenant
	Name string
}

// Run is a schedule that is to be looked at now.
type Run struct {
	Ref
	Unsaved *Progress // from the Outcome of the run before
}

// Outcome is how a run has ended.
type Outcome struct {
	Ref
	Gone       bool      // the schedule does not exist
	Unreadable bool      // nothing is known about it, and only Ref is set
	Next       time.Time // its next tick; zero is never
	Retry      bool      // something has failed, so it should run again before Next
	Failing    bool      // its progress has an error
	Unsaved    *Progress // progress that could not be stored; nil if all is stored
}

// tenantQueue holds the schedules of one tenant that are ready or running.
type tenantQueue struct {
	ready   []*entry
	running int
	queued  bool // it is in Table.turns
}

// Table orders the schedules of a queue by when they must be looked at. The zero value is empty. It is not safe for several goroutines.
type Table struct {
	entries     map[string]*entry       // by id
	alarms      alarms                  // the sleeping entries that have a time
	tenants     map[string]*tenantQueue // by tenant
	turns       []*tenantQueue          // those that can start a run, in the order of their turns
	running     int
	failing     int
	pausedUntil time.Time // nothing starts before
}

// Len returns the number of schedules, including deleted ones that have not run since.
func (t *Table) Len() int { return len(t.entries) }

// Failing returns how many schedules have an error.
func (t *Table) Failing() int { return t.failing }

// Running returns how many runs have been taken and are not done.
func (t *Table) Running() int { return t.running }

// Wake adds a schedule, or has it run earlier. It never postpones one, because the caller's knowledge may be older than the table's.
// The zero time is never.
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

// Take returns a schedule to run now, if there is one. Call Done for it.
func (t *Table) Take(now time.Time) (Run, bool) {
	for t.alarms.Len() > 0 && t.alarms.next() <= instantOf(now) && len(t.turns) < maxWaitingTenants {
		t.makeReady(heap.Pop(&t.alarms).(*entry))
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

// Done ends a run.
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
	case o.Gone && next == never: // otherwise it was set again during the run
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

// Next returns when Take may have a run, unless a Wake or a Done comes first. Call it after Take has returned none. The zero time is never.
func (t *Table) Next() time.Time {
	switch {
	case len(t.turns) > 0 && t.running < MaxRunning:
		return t.pausedUntil
	case len(t.turns) >= maxWaitingTenants:
		return time.Time{}
	}
	return t.alarms.next().time()
}

// Forget drops the sleeping schedules, except those with unsaved progress. The caller then wakes all that still exist.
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

// enqueue gives a lane a turn if it can start a run.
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
