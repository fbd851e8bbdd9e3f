package spare

import (
	"math"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

const (
	// QuickJob is the time from which a job counts as slow.
	QuickJob = time.Second
	// SampleInterval is the time between two samples of the quiet tenants' slots. The average covers about
	// averagedSamples of them.
	SampleInterval  = time.Second
	averagedSamples = 30
	// minSlots is the smallest fleet in which a slot is kept.
	minSlots = 4
	// fewDivisor says which part of the slots is few.
	fewDivisor = 8
	// startsPerQuickJob is how many starts a quick job earns. With more than one, a quick backlog grows into every slot.
	startsPerQuickJob = 2
	// sharedFor is how long another tenant's job shows that the queue is shared.
	sharedFor = 24 * time.Hour
)

// Few returns how many running jobs a tenant may always have, in a fleet of the given size.
func Few(slots int) int { return max(slots/fewDivisor, 1) }

// Tenant is what the rule remembers of one tenant. The zero value is a tenant without jobs.
type Tenant struct {
	backlogSince journal.Instant // since when it has had waiting jobs; 0 if it has none
	recentUntil  journal.Instant // until when the success or failure of its last slow job is recent
	quietSlots   int32           // its part of Rule.quietSlots
	earned       int32           // the starts that its quick jobs have earned
	slowJobs     int32           // its running jobs that were slow at the last sample; 0 unless it runs few or more
	doubtful     int32           // its part of Rule.doubtful
	quick        bool            // see IsQuick
	competes     bool            // it counts in Rule.competing
	trusted      bool            // its last slow job has succeeded, and that is recent
}

// NoteStart records that one of the tenant's jobs has started. A tenant saves up at most one start for each slot.
//
// A worker's free slots count only once it asks again. So that bound cannot apply when a job ends, and it is at least minSlots,
// because one of two workers may be between its pulls.
func (t *Tenant) NoteStart(slots int) {
	t.earned = int32(max(min(int(t.earned), max(slots, minSlots))-1, 0))
}

// NoteEnd records that a worker has ended one of the tenant's jobs. A quick job speaks only for the backlog that it came
// from. So a job that was already running when a burst arrived earns nothing for that burst.
func (t *Tenant) NoteEnd(started, now journal.Instant) {
	switch {
	case now.Sub(started) >= QuickJob:
		t.earned = 0
	case t.backlogSince != 0 && started > t.backlogSince:
		t.earned += startsPerQuickJob
	}
}

// CountSlowJob records that one more of the tenant's running jobs is slow.
func (t *Tenant) CountSlowJob() { t.slowJobs++ }

// ResetSlowJobs sets the count of the tenant's slow jobs to zero.
func (t *Tenant) ResetSlowJobs() { t.slowJobs = 0 }

// IsQuick reports whether the tenant's quick jobs let it take a kept slot, as of the last [Rule.Update].
func (t *Tenant) IsQuick() bool { return t.quick }

// IsQuiet reports whether the tenant runs jobs as a quiet one, as of the last [Rule.Update].
func (t *Tenant) IsQuiet() bool { return t.quietSlots > 0 }

// Activity counts a tenant's jobs in all levels.
type Activity struct {
	Running, Waiting int
	CanStart         bool // a waiting job needs nothing but its turn
}

// Rule is what the rule remembers of one queue. The zero value has no history.
type Rule struct {
	SlowStart bool // the slow start applies too; change it only while there are no tenants

	usual      float64
	quietSlots int // the slots that quiet tenants hold now
	competing  int // the tenants that are not quiet, and would take a kept slot
	doubtful   int // the running jobs that may never end

	lastKey         string          // the tenant that was seen last
	lastAt, otherAt journal.Instant // when it was seen, and when any other tenant was
}

// Resume returns a rule that goes on from what an earlier leader has learnt.
func Resume(from journal.Sharing) Rule {
	return Rule{usual: float64(from.QuietSlots) / journal.PartsPerSlot, lastAt: from.SharedAt, otherAt: from.SharedAt}
}

// Learnt returns what the next leader needs to know.
func (r *Rule) Learnt() journal.Sharing {
	return journal.Sharing{QuietSlots: int64(r.usual * journal.PartsPerSlot), SharedAt: r.otherAt}
}

// See records that a tenant has a new job, or has started one.
func (r *Rule) See(now journal.Instant, key string) {
	if key != r.lastKey {
		r.lastKey, r.otherAt = key, r.lastAt
	}
	r.lastAt = now
}

// HasOthers reports whether a tenant other than the given one was seen in the last day.
func (r *Rule) HasOthers(now journal.Instant, key string) bool {
	at := r.lastAt
	if key == r.lastKey {
		at = r.otherAt
	}
	return at != 0 && now.Sub(at) <= sharedFor
}

// IsShared reports whether several tenants were seen in the last day.
func (r *Rule) IsShared(now journal.Instant) bool { return r.HasOthers(now, r.lastKey) }

// Update records a tenant's jobs. Call it after each change, and with no jobs before the tenant is deleted.
func (r *Rule) Update(now journal.Instant, t *Tenant, a Activity, slots int) {
	switch {
	case a.Waiting == 0:
		t.backlogSince, t.earned = 0, 0
	case t.backlogSince == 0:
		t.backlogSince = now
	}
	few, quietSlots := Few(slots), 0
	isQuiet := a.Running <= few && a.Waiting <= few
	if isQuiet {
		quietSlots = a.Running
	}
	r.quietSlots += quietSlots - int(t.quietSlots)
	t.quietSlots = int32(quietSlots)
	if t.competes {
		r.competing--
	}
	// Without the second condition, a backlog of quick and hanging jobs would fill every slot with the hanging ones.
	t.quick = t.earned > 0 && (t.slowJobs == 0 || a.Running < slots-r.reserved(slots))
	if r.SlowStart {
		t.quick = t.quick && slots < minSlotsKeptFromQuickJobs
		r.updateDoubtful(now, t, a)
	}
	t.competes = !isQuiet && a.CanStart && (a.Running < few || t.IsQuick())
	if t.competes {
		r.competing++
	}
}

// HasCompetitors reports whether a tenant with a backlog would take a kept slot.
func (r *Rule) HasCompetitors() bool { return r.competing > 0 }

// ForgetTenants must be called when all tenants are deleted at once. The history stays.
func (r *Rule) ForgetTenants() { r.quietSlots, r.competing, r.doubtful = 0, 0, 0 }

// Sample adds the quiet tenants' present slots to the average, once for each of n intervals.
func (r *Rule) Sample(n int) {
	now := float64(r.quietSlots)
	r.usual = now + (r.usual-now)*math.Pow(1-1.0/averagedSamples, float64(n))
}

// reserved returns how many slots are meant for quiet tenants, including those that they hold.
func (r *Rule) reserved(slots int) int {
	return max(int(math.Round(min(r.usual+math.Sqrt(r.usual), 0.75*float64(slots)))), 1)
}

// Kept returns how many free slots a busy tenant must leave, in a fleet of the given size.
func (r *Rule) Kept(slots int) int {
	if slots < minSlots {
		return 0
	}
	return max(r.reserved(slots)-r.quietSlots, 1)
}

// Request describes a tenant's wish to start a job.
type Request struct {
	Key         string
	Running     int // the tenant's running jobs at the job's level and above
	Slots, Free int // the fleet's size, and the free slots that the job's level may use
	// Usable is the fleet's size without the slots that the job's level may not use, and without those that doubtful jobs
	// of other queues hold.
	Usable int
	// Lasting counts the running jobs of this tenant, and of the others that run more than few and are not quick.
	Lasting int
	// Crowded is true if more tenants wait than there are slots. They are a backlog then, although each may be quiet.
	Crowded bool
}

// Holds reports whether the tenant must leave the free slots to others.
func (r *Rule) Holds(now journal.Instant, t *Tenant, q Request) bool {
	switch {
	case q.Slots < minSlots, q.Free > r.Kept(q.Slots), q.Running < Few(q.Slots), t.IsQuick(), !r.HasOthers(now, q.Key):
		return false
	case q.Crowded || r.HasCompetitors(): // no slot would stay free, and a hold would cost the tenant its share or its priority
		return q.Lasting >= q.Slots-r.reserved(q.Slots)
	}
	return true
}
