package queue

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// tolerant keeps the cleaner from removing finished messages that follow an unfinished one.
var tolerant = Litter{Some: 1 << 30, Most: 1 << 30}

// behindARunningJob returns a queue in which the first job runs, and jobs on the given subjects have finished after it.
func behindARunningJob(t *testing.T, subjects ...string) *stream {
	s := newStream(t, fair(1))
	s.publish("p0.running")
	s.next(1)
	s.publish(subjects...)
	s.drain()
	return s
}

func TestHowAnErasedTenantsMessagesAreRemoved(t *testing.T) {
	const first, last = minPurgeCount + 2, 2*minPurgeCount + 1
	purge := journal.Op{Kind: journal.Clean, Seq: last + 1, Line: "p0.a"}
	deletes := journal.Op{Kind: journal.Clean, Seqs: []uint64{first, first + 1}}
	overwrites := journal.Op{Kind: journal.Clean, Seqs: deletes.Seqs, Overwrite: true}
	for name, c := range map[string]struct {
		stored                         int
		prepared, needsSpace, noPurges bool
		want                           journal.Op
	}{
		"many":                      {stored: minPurgeCount, want: purge},
		"some after the erasure":    {stored: minPurgeCount + 3, want: purge},
		"few":                       {stored: minPurgeCount - 1, want: deletes},
		"while purges are unsafe":   {stored: minPurgeCount, noPurges: true, want: deletes},
		"prepared for overwriting":  {stored: minPurgeCount, prepared: true, want: overwrites},
		"when their space is short": {stored: minPurgeCount, prepared: true, needsSpace: true, want: purge},
	} {
		s := behindARunningJob(t, slices.Concat(repeat(minPurgeCount, "p0.b"), repeat(c.stored, "p0.a"))...)
		if c.prepared {
			s.q.BeginErasure(s.now, "a")
		}
		s.q.Erase(s.now, "a", min(s.last, last))
		op, _ := s.q.Clean(s.now, c.needsSpace, Litter{NoPurges: c.noPurges}, 2)
		expect.Equal(t, name, op, c.want)
	}
}

func TestOrdinaryCleaningTakesAllButTheMessagesToOverwrite(t *testing.T) {
	s := behindARunningJob(t, repeat(5, "p0.a")...)
	s.q.BeginErasure(s.now, "a")
	s.q.Erase(s.now, "a", s.last)
	s.publish("p0.a")
	s.drain()
	expect.Equal(t, "the removals", s.clean(false, Litter{NoPurges: true}), []journal.Op{
		{Kind: journal.Clean, Seqs: []uint64{2, 3, 4, 5}, Overwrite: true},
		{Kind: journal.Clean, Seqs: []uint64{7}},
		{Kind: journal.Clean, Seqs: []uint64{6}, Overwrite: true},
	})
}

func TestOneErasureDoesNotExposeTheMessagesOfAnother(t *testing.T) {
	def := fair(1)
	def.DedupWindow = time.Hour
	s := newStream(t, def)
	s.publish("p0.a", "p0.a")
	s.messages[0].ID = "kept for the window"
	s.publish(repeat(9, "p0.b")...)
	s.drain()
	for _, key := range []string{"a", "b"} {
		s.q.BeginErasure(s.now, key)
		s.q.Erase(s.now, key, s.last)
	}
	s.now = s.now.Add(erasureTimeout)
	for _, left := range []int{2, 0} {
		for _, op := range s.clean(false, Litter{NoPurges: true}) {
			expect.Equal(t, fmt.Sprint(op.Seqs, " are overwritten"), op.Overwrite, true)
		}
		expect.Equal(t, "the messages that are left", len(s.messages), left)
		s.now = s.now.Add(def.DedupWindow)
	}
}

func TestACancelledJobIsChargedUnlessItsTenantIsErased(t *testing.T) {
	for erased, want := range map[bool]int64{false: 60, true: 100} {
		s := newStream(t, twoPlans())
		s.publish("p0.a", "p0.b")
		running := s.next(2)
		s.ack(running[1:])
		s.q.Cancel(running[0].Message)
		if erased {
			s.q.Erase(s.now, "a", s.last)
			s.q.Erase(s.now, "b", s.last)
		}
		s.settleWith(running[0], Settlement{Result: Ack, Cost: new(int64(40))})
		expect.Equal(t, "the budget", *s.q.Profile(s.now, "a").CostLeft, want)
		expect.Equal(t, "the running jobs in its meter", s.q.usage.tenants["a"].running, 0)
		expect.Equal(t, "an idle tenant's usage is gone", s.q.Profile(s.now, "b").Usage == nil, erased)
	}
}

func TestAnErasureDeletesWhatFollowsItsTenantsRunningJob(t *testing.T) {
	s := behindARunningJob(t, repeat(minPurgeCount, "p0.running")...)
	s.q.Erase(s.now, "running", s.last)
	s.clean(false, tolerant)
	expect.Equal(t, "the stored messages", len(s.messages), 1)
}
