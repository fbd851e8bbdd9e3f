package queue

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/holds"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/ordered"
)

// A job whose step has found no room must repeat that step, which may cost money. So it stays paused until the leader's
// agent reports enough room.

// roomPause is how far the end of such a pause moves at a time. The journal stores it as a snooze, which has an end.
const roomPause = time.Hour

// maxRoomScan is how many waiting jobs one offer tries, in search of those whose steps are small enough.
const maxRoomScan = 16 * maxPerStep

// StepRoom says how many bytes the stream of steps can take.
type StepRoom struct {
	Free         int64 `json:"free"`
	FreeForFirst int64 `json:"free_for_first"` // for the jobs that have no steps yet
}

// roomWaits lists the jobs that have paused for room, until the run after that pause has ended.
type roomWaits struct{ withSteps, withoutSteps ordered.Seqs }

func (w *roomWaits) len() int { return w.withSteps.Len() + w.withoutSteps.Len() }

// track records the room that job seq needs now, which may be none.
func (w *roomWaits) track(seq uint64, room journal.Room) {
	if room == 0 && w.len() == 0 {
		return
	}
	set := func(list *ordered.Seqs, listed bool) {
		switch {
		case listed == list.Has(seq):
		case listed:
			list.Add(seq)
		default:
			list.Remove(seq)
		}
	}
	set(&w.withSteps, room != 0 && !room.IsFirst())
	set(&w.withoutSteps, room.IsFirst())
}

// awaitsRoom reports whether a requeued job has paused for room, and has not been given any.
func (q *Queue) awaitsRoom(b *journal.Returned) bool {
	return b.Past.Room != 0 && !b.Until.IsZero() && q.def.Steps != nil
}

// OfferRoom resumes as many of the jobs that wait for room as will fit, the oldest first. Jobs with steps go before the
// others, because they free more than they need. Call it regularly while Pulse.AwaitingRoom is not 0.
func (q *Queue) OfferRoom(now time.Time, room StepRoom) {
	q.advance(now)
	var promised int64
	throttled := map[*tenant]int{}
	q.storage.lacksStepRoom = false
	offer := func(list *ordered.Seqs, free int64) {
		resumed := 0
		for seq, left := list.Next(0), maxRoomScan; seq != 0 && left > 0 && resumed < maxPerStep; seq = list.Next(seq) {
			if q.cannotUseRoom(seq, throttled) {
				continue
			}
			b := q.state.Back[seq]
			need := max(b.Past.Room, q.state.Out[seq].Past.Room).Bytes()
			if q.awaitsRoom(&b) {
				left--
				if promised+need > free {
					q.storage.lacksStepRoom = true
					continue
				}
				q.makeReady(seq, b.Past)
				resumed++
			}
			promised += need
		}
	}
	offer(&q.roomWaits.withSteps, room.Free)
	offer(&q.roomWaits.withoutSteps, room.FreeForFirst)
}

// roomLead is how long before its tenant's rate or budget allows a start a job is offered room. It covers the time
// between two offers. The job is then ready when the start is allowed, and goes ahead of the tenant's new jobs.
const roomLead = 2 * time.Second

// cannotUseRoom reports whether a job is held back for longer than other tenants and kinds should wait for its room.
// throttled counts the jobs that this offer has let through although their tenant's rate or budget holds them back.
func (q *Queue) cannotUseRoom(seq uint64, throttled map[*tenant]int) bool {
	j := q.jobs.Get(seq)
	if j == nil || j.State.HasSlot() {
		return false
	}
	s := shareOfJob(j)
	lasting := (q.shareHolds(s) &^ holds.CountingSlots).Blocking(jobs.ExemptionOf(q.state.Back[seq].Past))
	switch {
	case q.locks.table.IsBlocked(seq), lasting.Required() == holds.FromAll:
		return true
	case lasting == 0:
		return false
	}
	t, soon := s.tenant, 1
	if rate := t.plan.Rate; rate.Starts > 0 {
		soon += int(float64(rate.Starts) * roomLead.Seconds() / rate.Per.Seconds())
	}
	throttled[t]++
	return t.nextStart.Sub(q.at) > roomLead || throttled[t] > soon
}

// isOutOfStepRoom reports whether jobs still wait after the latest offer of room.
func (q *Queue) isOutOfStepRoom() bool { return q.storage.lacksStepRoom && q.roomWaits.len() > 0 }
