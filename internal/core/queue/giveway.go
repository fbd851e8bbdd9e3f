package queue

import (
	"math"
	"slices"
	"time"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
)

// handoverTime is how long the queue waits for a promised slot, before it asks another job to give way for the same
// waiting job.
const handoverTime = time.Second

// handover records that a running job was told to give way. Each waiting job needs only one slot, so without these
// records all long jobs would pause for it. They are not journalled, because losing them costs only a needless pause.
type handover struct {
	seq   uint64 // the job that gives way
	from  string // its tenant
	level int    // the level of the waiting job
	to    string // the tenant of the waiting job; unset if that job has a higher level
	// urgent is true if the waiting job has a higher level. Any job of that level can then take the slot.
	urgent bool
	at     journal.Instant
}

// GiveWay reports whether the running job seq should give up its slot, by pausing. That requires that the job
// has run for the time that steps.give_way sets, and that no pause or snooze would delay its return. One of these must also wait:
//
//   - A runnable job of a higher level.
//   - A tenant of the job's level that would then hold no more slots, by weight, than the job's own tenant.
//
// For each waiting job, GiveWay returns true at most once a second. A waiting tenant then has the next turn in its level.
func (q *Queue) GiveWay(now time.Time, seq uint64) bool {
	q.advance(now)
	after, j := q.def.GiveWayAfter(), q.jobs.Get(seq)
	if after == 0 || j == nil || j.State != jobs.Running || q.at.Sub(j.Since) < after {
		return false
	}
	s := shareOfJob(j)
	q.handovers = slices.DeleteFunc(q.handovers, func(h handover) bool { return q.at.Sub(h.at) >= handoverTime })
	lasting := (q.queueHolds(s.level) | q.shareHolds(s) | holds.KindPaused.If(q.mayBeOfPausedKind(j))) &^ holds.CountingSlots
	cannotReturn := lasting.Blocking(holds.FromRates) != 0
	if cannotReturn || q.countHandovers(func(h handover) bool { return h.seq == seq }) > 0 {
		return false
	}
	q.recount()
	h, found := q.findHigherLevel(s)
	if !found {
		h, found = q.findUnderserved(s)
	}
	if found {
		h.seq, h.from, h.at, j.AskedToGiveWay = seq, s.key, q.at, true
		q.handovers = append(q.handovers, h)
	}
	return found
}

// findHigherLevel looks for a level above that of the share s that has more runnable jobs than slots were promised to it.
func (q *Queue) findHigherLevel(s *share) (_ handover, found bool) {
	for level := range s.level {
		if !q.sched.hasWork(level) && !q.KeepsSlots() || !q.mayUseFreedSlot(level) {
			continue
		}
		totals := &q.totals.levels[level]
		promised := q.countHandovers(func(h handover) bool { return h.level == level })
		runnable, awake := q.runnableIn(level)-promised, q.sched.hasWork(level)
		for _, other := range totals.byBacklog.top(listedShares) {
			startable := q.ableToUseSlots(other)
			runnable -= other.demand.runnableWith(q.requiredByQueue()) - startable + min(q.keptFrom(other), startable)
			awake = awake || other.suspended
		}
		if runnable > 0 && awake {
			return handover{level: level, urgent: true}, true
		}
	}
	return handover{}, false
}

// findUnderserved looks for the tenant in the level of the share s that most deserves one of the slots of s's tenant.
// Comparing the two tenants as they would be after the handover keeps them from passing a slot back and forth.
func (q *Queue) findUnderserved(s *share) (best handover, found bool) {
	if !q.def.FairShare.Enabled || !q.mayUseFreedSlot(s.level) {
		return handover{}, false
	}
	leaving := q.countHandovers(func(h handover) bool {
		_, running := q.state.Out[h.seq]
		return running && h.from == s.key
	})
	most := slotsByWeight(s.tenant.inFlight()-leaving-1, q.currentWeight(s.tenant))
	// The ranking knows nothing of handovers and locks, so its first tenants may not qualify.
	for _, other := range q.totals.levels[s.level].byNeed.top(len(q.handovers) + listedShares) {
		promised := q.countHandovers(func(h handover) bool { return !h.urgent && h.to == other.key }) + q.keptFrom(other)
		slots := slotsByWeight(other.tenant.inFlight()+promised+1, q.currentWeight(other.tenant))
		if other != s && (other.awake || other.suspended) && slots <= most && q.ableToUseSlots(other) > promised {
			best, found, most = handover{level: s.level, to: other.key}, true, slots-1
		}
	}
	return best, found
}

// ableToUseSlots estimates how many of the share's jobs could use slots that other jobs give up.
func (q *Queue) ableToUseSlots(s *share) int { return min(q.unlockedRunnable(s), q.slowStarts(s)) }

// unlockedRunnable estimates how many of the share's runnable jobs need no lock that is taken. While the queue's
// rate or budget holds jobs back, it counts only the paused jobs that are exempt.
func (q *Queue) unlockedRunnable(s *share) int {
	if required := q.requiredByQueue(); required != holds.NotExempt {
		return s.demand.runnableWith(required)
	}
	unlocked := int(math.Ceil(float64(s.demand.inLine) * q.unlockedFraction(s)))
	return min(s.demand.runnableWith(holds.NotExempt), max(unlocked, s.jobs.Count(jobs.Ready)))
}

// nextShare returns the share whose turn it is in a level that has work. A tenant that was promised a slot comes first.
// Otherwise the job that gave way could win its slot straight back, and would pause again and again. The tenant is
// charged for that start as usual.
func (q *Queue) nextShare(level int) *share {
	if s := q.promisedShare(level); s != nil {
		return s
	}
	return q.shares[shareKey{level, q.sched.next(q.elapsed(), level)}]
}

// promisedShare returns the first share of a level that was promised a slot and can use it, or nil.
func (q *Queue) promisedShare(level int) *share {
	for _, h := range q.handovers {
		if s := q.shares[shareKey{level, h.to}]; h.level == level && !h.urgent && q.at.Sub(h.at) < handoverTime && s != nil && s.awake {
			return s
		}
	}
	return nil
}

// mayUseFreedSlot reports whether a job of the given level could take a slot that another job frees. It could not if
// that slot became headroom.
func (q *Queue) mayUseFreedSlot(level int) bool {
	limits := &q.def.Limits
	return level == 0 || limits.Headroom == 0 || q.jobs.InFlight() <= limits.InFlight-limits.Headroom
}

// needOf returns the score of one of the tenant's shares in the ranking by need, given the share's demand. The score is
// higher the fewer slots, by weight, the tenant would hold with one more job.
func (q *Queue) needOf(t *tenant, d demand) int64 {
	if d.runnableWith(holds.NotExempt) == 0 || q.def.GiveWayAfter() == 0 || !q.def.FairShare.Enabled {
		return 0
	}
	return math.MaxInt64 - slotsByWeight(t.inFlight()+1, q.currentWeight(t))
}

// slotsByWeight divides a number of slots by a weight. The result is scaled, so that different quotients stay different.
func slotsByWeight(slots int, w fairshare.Weight) int64 {
	const scale = 1 << 40
	quotient, _ := mulDiv(int64(max(slots, 0)), scale, int64(w))
	return quotient
}

func (q *Queue) countHandovers(match func(handover) bool) (n int) {
	for _, h := range q.handovers {
		if match(h) {
			n++
		}
	}
	return n
}

// completeHandover forgets the oldest handover that waited for a job of the share s, because such a job has started.
// The next job that waits there can then get a slot without delay.
func (q *Queue) completeHandover(s *share) {
	if i := slices.IndexFunc(q.handovers, func(h handover) bool { return h.level == s.level && (h.urgent || h.to == s.key) }); i >= 0 {
		q.handovers = slices.Delete(q.handovers, i, i+1)
	}
}
