package idkeeper

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/core/ids"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/records/follow"
)

// sweepBatchSize is the maximum number of ids whose older jobs are searched for in one batch.
const sweepBatchSize = 256

// retryPause is the delay after a batch of sweeps has failed.
const retryPause = time.Second

// version describes a job that was published with the replace option. It replaces the older jobs with the same id.
type version struct {
	name    string // the tenant and the id combined, as in the journal
	key, id string
	turn    uint64
	seq     uint64 // 0 while the job is delayed
	below   uint64 // dead letters with a lower sequence are older
}

// sweeps tracks the pending searches for jobs to replace. When a job is published with the replace option, such a
// search (a sweep) finds all jobs with the same id. It passes them to the queue, which replaces the older ones.
//
// A sweep also marks the dead letters with that id as superseded in the journal. They need their own marks, because the
// journal forgets the replacing job as soon as that job has finished.
type sweeps struct {
	due     []string // the names of the ids to sweep, without duplicates
	isDue   map[string]bool
	running bool
	waiting map[string][]func() // the callbacks of WhenSwept, by name
}

// resumeSweeps schedules the searches for replaced jobs that the previous leader left unfinished.
func (k *Keeper) resumeSweeps() {
	k.sweeps = sweeps{isDue: map[string]bool{}, waiting: map[string][]func(){}}
	open := map[string]journal.Newest{}
	for name, n := range k.q.State().Newest { // sorted below
		if n.Sweep != nil {
			open[name] = n
		}
	}
	for _, name := range slices.Sorted(maps.Keys(open)) {
		k.enqueueSweep(name, new(open[name]))
	}
}

// enqueueSweep schedules a search for the older jobs that n replaces. It is called when n has become the latest job
// with the replace option for the named id. It does nothing if no search is needed, or if one is already queued.
func (k *Keeper) enqueueSweep(name string, n *journal.Newest) {
	if s := &k.sweeps; n.Sweep != nil && !s.isDue[name] {
		s.due, s.isDue[name] = append(s.due, name), true
		k.scheduleSweep(0)
	}
}

// WhenSwept calls the callback once the older jobs with the named id have been found and replaced, or after
// [ids.SweepPatience] at the latest. It calls the callback immediately if no search for such jobs is pending.
func (k *Keeper) WhenSwept(name string, then func()) {
	if k.q.State().Newest[name].Sweep == nil {
		then()
		return
	}
	once := sync.OnceFunc(then)
	k.sweeps.waiting[name] = append(k.sweeps.waiting[name], once)
	k.term.After(ids.SweepPatience, once)
}

// scheduleSweep starts the next batch of searches for jobs to replace, after the given delay. It does nothing if a
// batch is running, or if no id is queued.
func (k *Keeper) scheduleSweep(pause time.Duration) {
	s := &k.sweeps
	if s.running || len(s.due) == 0 {
		return
	}
	s.running = true
	k.term.After(pause, func() {
		k.ResetIfLevelsChanged()
		round := k.takeSweepBatch()
		last := Queued
		if k.q.Definition().DeadLetters.Enabled {
			last = Dead
		}
		go func() {
			err := k.sweep(round, last, time.Now().Add(ids.SweepPatience))
			k.term.Post(func() { k.finishSweep(round, err) })
		}()
	})
}

// takeSweepBatch dequeues up to sweepBatchSize ids whose older jobs are to be found and replaced. For each id that
// still needs this search, it returns the replacing job. For the other ids, it runs the callbacks that
// [Keeper.WhenSwept] has registered.
func (k *Keeper) takeSweepBatch() (round []version) {
	s := &k.sweeps
	n := min(len(s.due), sweepBatchSize)
	for _, name := range s.due[:n] {
		delete(s.isDue, name)
		token, id, _ := strings.Cut(name, ":")
		key, _ := names.DecodeKey(token)
		if newest := k.q.State().Newest[name]; newest.Sweep != nil {
			round = append(round, version{name, key, id, newest.Turn, newest.Seq, cmp.Or(newest.Sweep.Below, newest.Seq, k.q.Known()+1)})
		} else {
			k.notifySwept(name)
		}
	}
	s.due = s.due[n:]
	return round
}

// finishSweep records the outcome of a batch of searches for jobs to replace, and schedules the next batch. It queues
// an id again if the batch failed, or if an even newer job with the replace option has arrived for that id.
func (k *Keeper) finishSweep(round []version, err error) {
	var pause time.Duration
	if err != nil && !errors.Is(err, follow.ErrAskAgain) {
		k.Warn("older jobs of a replaced id cannot be looked for; trying again", "queue", k.name, "error", err)
		pause = retryPause
	}
	for _, v := range round {
		if err == nil {
			k.q.IDs(time.Now()).Swept(v.name, v.turn)
		}
		if newest := k.q.State().Newest[v.name]; newest.Sweep != nil {
			k.enqueueSweep(v.name, &newest)
		} else {
			k.notifySwept(v.name)
		}
	}
	k.commit(nil)
	k.sweeps.running = false
	k.scheduleSweep(pause)
}

// notifySwept runs and removes the callbacks that WhenSwept has registered for an id.
func (k *Keeper) notifySwept(name string) {
	waiting := k.sweeps.waiting[name]
	delete(k.sweeps.waiting, name)
	for _, then := range waiting {
		then()
	}
}

// sweep finds the jobs that have the same id as one of the given replacing jobs, and lets the queue decide whether each
// is replaced. It searches the delayed jobs, the queue and the dead letters in that order, and stops after the given
// last stream. It runs outside the event loop.
func (k *Keeper) sweep(round []version, last Source, deadline time.Time) error {
	for from := Delayed; from <= last; from++ {
		for moved := true; moved; {
			if err := k.Sync(from, deadline, nil); err != nil {
				return err
			}
			var err error
			if moved, err = k.sweepSource(from, round); err != nil {
				return err
			}
			moved = moved && from == Delayed // a job that became due has a new position in that stream
		}
	}
	return nil
}

// sweepSource searches one stream for the jobs that have the same id as one of the given replacing jobs, and lets the
// queue decide whether each is replaced. It reports whether any job was no longer at its indexed position.
func (k *Keeper) sweepSource(from Source, round []version) (moved bool, err error) {
	var reads errgroup.Group
	var missed atomic.Bool
	reads.SetLimit(follow.MaxConcurrentReads)
	for _, v := range round {
		var places []Place
		if places, err = k.allOfID(from, v.key, v.id); err != nil {
			break
		}
		for _, p := range places {
			reads.Go(func() error {
				err := k.sweepOne(&v, from, p)
				if errors.Is(err, ErrMoved) {
					missed.Store(true)
					return nil
				}
				return err
			})
		}
	}
	err = errors.Join(err, reads.Wait())
	return missed.Load(), err
}

// sweepOne reads the job at the given position, and lets the queue decide whether the job v replaces it. It skips v
// itself, and dead letters that are not older than v.
func (k *Keeper) sweepOne(v *version, from Source, p Place) error {
	switch {
	case from == Delayed:
		began := time.Now()
		job, err := k.DelayedAt(p.Pos)
		if err != nil {
			return err
		}
		return k.decideOnDelayed(began, func(now time.Time) { k.q.JudgeDelayed(now, &job) })
	case from == Queued && p.Seq != v.seq:
		m, err := k.MessageAt(p)
		if m == nil {
			return err
		}
		return k.decideAndCommit(func(now time.Time) { k.q.Admit(now, m) })
	case from == Dead && p.Seq < v.below:
		return k.supersede(v, p)
	}
	return nil
}

// supersede prevents a dead letter from being retried after a newer job has replaced it. It marks the dead letter at
// the given position as superseded, if that dead letter has the same id as the replacing job v.
func (k *Keeper) supersede(v *version, p Place) error {
	var marked bool
	if err := k.term.Call(func() { marked = k.q.State().IDs.Superseded.Has(p.Seq) }); err != nil || marked {
		return err
	}
	stored, err := k.DeadAt(p.Pos)
	if err != nil {
		return err
	}
	if letter, _ := k.Dead.Describe(k.name, stored); letter.ID == v.id {
		return k.decideAndCommit(func(now time.Time) { k.q.IDs(now).Supersede(letter.Seq) })
	}
	return nil
}
