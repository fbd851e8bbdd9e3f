package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// agingDivisor says how often the waiting failed jobs are searched for those that a ring may drop: so many times in each
// dead_letters.min_age. A job is late by at most that part.
const agingDivisor = 100

// FailedQuery asks about the failed jobs that are not dead letters yet. The leader also tries again to store some of them.
type FailedQuery struct {
	Key   *string   `json:"key,omitempty"`  // nil means all tenants
	Until time.Time `json:"until,omitzero"` // jobs that have failed later do not count; zero means now
	// MakeRoom says that the queue has refused a retried dead letter as full. The failed jobs in the queue and the dead
	// letters could then wait for each other for ever. So one of those jobs, whenever it has failed, may use the room that
	// the dead letters keep in reserve. The answer waits for that write.
	MakeRoom bool `json:"make_room,omitempty"`
}

// FailedAnswer is the answer to a [FailedQuery].
type FailedAnswer struct {
	Now     time.Time `json:"now"`               // by the clock that the times of failures come from
	Waiting bool      `json:"waiting,omitempty"` // the query selects a job
	Moved   bool      `json:"moved,omitempty"`   // to MakeRoom: a job has left the queue
	Working bool      `json:"working,omitempty"` // jobs are running, so the queue may soon have room
}

func (l *leader) handleFailed(r *FailedQuery, reply func(*Answer)) {
	a := &FailedAnswer{Now: l.w.Now(), Waiting: l.hasFailedJob(r), Working: l.q.Jobs().InFlight() > 0}
	send := func() { reply(l.stampAnswer(Answer{Failed: a})) }
	key, found := l.dead.firstTenant(r.Key)
	if found && r.MakeRoom {
		l.dead.urgent = l.dead.failed[key][0]
		moved := func() { a.Moved = true; send() }
		l.whenFinished(&finishWaiter{seqs: []uint64{l.dead.urgent}, then: moved, failed: func(error) { send() }})
	} else {
		send()
	}
	l.dead.retryOf(key, 1)
	l.dead.probe()
	l.moveDeadLetters()
}

func (l *leader) hasFailedJob(r *FailedQuery) bool {
	for j := range l.q.Jobs().Ascend(jobs.GivenUp, 0) {
		back := l.q.State().Back[j.Seq]
		inTime := r.Until.IsZero() || !back.FailedAt().After(r.Until)
		if inTime && (r.Key == nil || *r.Key == queue.AddressOf(l.q.Definition(), back.Line).Key) {
			return true
		}
	}
	return false
}

// firstTenant returns the given tenant, or else the one whose turn is next. found is false if it has no failed write.
func (d *deadLetters) firstTenant(only *string) (key string, found bool) {
	if only != nil {
		return *only, len(d.failed[*only]) > 0
	}
	if i := slices.IndexFunc(d.turns, func(key string) bool { return len(d.failed[key]) > 0 }); i >= 0 {
		return d.turns[i], true
	}
	return "", false
}

// retryAgedJobs queues the failed writes of the jobs that a ring may drop by now. Each becomes a dead letter if there is
// room, and is dropped otherwise. The probes alone would take days to reach all of them.
func (l *leader) retryAgedJobs() {
	now, d := l.w.Now(), &l.dead
	if d.aside == 0 {
		return
	}
	minAge, isRing := l.q.Definition().DeadLetters.RingAge()
	if !isRing || minAge == 0 || now.Sub(d.agedAt).Abs() < minAge/agingDivisor {
		return
	}
	d.agedAt = now
	for _, key := range d.turns {
		d.failed[key] = slices.DeleteFunc(d.failed[key], func(seq uint64) bool {
			back := l.q.State().Back[seq]
			aged := !back.FailedAt().IsZero() && now.Sub(back.FailedAt()) >= minAge
			if aged {
				d.add(seq)
				d.aside--
			}
			return aged
		})
	}
}

// failedWaiting returns how many failed jobs wait for a dead letter that could not be stored. It includes those that are
// being tried again, so that the figure does not flicker.
func (l *leader) failedWaiting() int {
	if l.dead.aside == 0 && !l.dead.lackedRoom {
		return 0
	}
	return l.q.Jobs().Count(jobs.GivenUp)
}

// ringWarning returns the status warning about failed jobs that wait for room in a ring, or "".
func (l *leader) ringWarning() string {
	def := l.q.Definition()
	minAge, isRing := def.DeadLetters.RingAge()
	if !isRing || !l.dead.lackedRoom || l.failedWaiting() == 0 {
		return ""
	}
	return fmt.Sprintf("failed jobs stay in the queue, because there is no capacity for more dead letters. With overflow: ring, a job can be dropped %s after its last failure "+
		"(dead_letters.min_age). Run fairlead dead retry %[2]s --all or fairlead dead purge %[2]s, or raise storage.dead_letter_bytes",
		strings.Replace(minAge.String(), "h0m0s", "h", 1), def.Name)
}
