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

	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/internal/core/ids"
	"github.com/fairlead/fairlead/agent/internal/nats/follow"
	"github.com/fairlead/fairlead/agent/journal"
)

// sweepBatchSize bounds the versions of one round.
const sweepBatchSize = 256

// retryPause is the pause after a round that has failed.
const retryPause = time.Second

// version is a message that was published to replace the jobs of its id.
type version struct {
	name    string // of the tenant and the id together, as in the journal
	key, id string
	turn    uint64
	seq     uint64 // 0 while it is delayed
	below   uint64 // dead letters of lower sequences are older
}

// sweeps shows the queue all jobs of an id that has a new version, so that it can replace the older ones. It also has the id's dead
// letters marked in the journal, which forgets the version itself as soon as that is finished.
type sweeps struct {
	due     []string // names, each once
	isDue   map[string]bool
	running bool
	waiting map[string][]func() // by name
}

// resumeSweeps takes over those of the previous leader.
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

// enqueueSweep follows a change of an id's newest version.
func (k *Keeper) enqueueSweep(name string, n *journal.Newest) {
	if s := &k.sweeps; n.Sweep != nil && !s.isDue[name] {
		s.due, s.isDue[name] = append(s.due, name), true
		k.scheduleSweep(0)
	}
}

// WhenSwept calls then when the newest version of an id has been swept, or its publisher's patience ends.
func (k *Keeper) WhenSwept(name string, then func()) {
	if k.q.State().Newest[name].Sweep == nil {
		then()
		return
	}
	once := sync.OnceFunc(then)
	k.sweeps.waiting[name] = append(k.sweeps.waiting[name], once)
	k.term.After(ids.SweepPatience, once)
}

func (k *Keeper) scheduleSweep(pause time.Duration) {
	s := &k.sweeps
	if s.running || len(s.due) == 0 {
		return
	}
	s.running = true
	k.term.After(pause, func() {
		k.FollowLevels()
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

func (k *Keeper) notifySwept(name string) {
	waiting := k.sweeps.waiting[name]
	delete(k.sweeps.waiting, name)
	for _, then := range waiting {
		then()
	}
}

// sweep shows the queue the jobs of some versions, in all sources up to the last one. It runs off the loop.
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
			moved = moved && from == Delayed // it may have fallen due, and then has another place there
		}
	}
	return nil
}

// sweepSource reports whether a job was not where the index said.
func (k *Keeper) sweepSource(from Source, round []version) (moved bool, err error) {
	var reads errgroup.Group
	var missed atomic.Bool
	reads.SetLimit(follow.ReadsAtATime)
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

// sweepOne shows the queue the job at a place.
func (k *Keeper) sweepOne(v *version, from Source, p Place) error {
	switch {
	case from == Delayed:
		began := time.Now()
		job, err := k.DelayedAt(p.Pos)
		if err != nil {
			return err
		}
		if time.Since(began) >= delayed.Memory/2 {
			return follow.ErrAskAgain
		}
		return k.decideAndCommit(func(now time.Time) { k.q.JudgeDelayed(now, &job) })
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

// supersede marks a dead letter of a version's id, so that it is not retried.
func (k *Keeper) supersede(v *version, p Place) error {
	var marked bool
	if err := k.term.On(func() { marked = k.q.State().IDs.Superseded.Has(p.Seq) }); err != nil || marked {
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
