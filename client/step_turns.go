package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"math"
	"runtime"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// headStart is how long the winner of a race has to report its result, before the next sleep or wait ends.
const headStart = 100 * time.Millisecond

// place orders the outcomes of sleeps and waits.
type place struct {
	at    time.Time
	index int // the position among the stored steps, which breaks ties
}

func (p place) before(other place) bool {
	return cmp.Or(p.at.Compare(other.at), cmp.Compare(p.index, other.index)) < 0
}

// turn is a call of Step, Sleep or WaitFor that wants to return.
type turn struct {
	id      stepName
	branch  string    // its goroutine
	began   time.Time // when it was called
	arrived time.Time // when it had its outcome
}

func newTurn(id stepName) *turn {
	header := make([]byte, 32)
	branch, _, _ := bytes.Cut(header[:runtime.Stack(header, false)], []byte("[")) // "goroutine 17 "
	return &turn{id: id, branch: string(branch), began: time.Now()}
}

// turns lets the sleeps and waits of a run end in the order of their outcomes, so that a race has the same winner in every
// run. The design notes of the clients have the rules. The mutex of its stepRun guards it.
type turns struct {
	pending map[stepName]place // the known outcomes whose calls have not ended
	ended   map[stepName]bool
	held    map[stepName]bool // the pending calls that wait for their turn
	first   stepName          // the earliest of them

	missed     time.Duration // the longest grace in which an earlier call did not come
	lastBranch string        // of the latest turn
	lastAt     time.Time
	streak     int // how many turns in a row have gone to calls that were already under way

	rivalry
}

// learn records the outcomes among a job's steps. Any step whose value is a time may be a sleep.
func (t *turns) learn(steps []api.Step) {
	var storedAt time.Time
	for i, step := range steps {
		if step.At.After(storedAt) { // the order of the list counts, even if a clock went back
			storedAt = step.At
		}
		id := stepName{name: step.Name, signal: step.Signal}
		if !step.Signal {
			t.addStep(id, place{storedAt, i})
		}
		if timer, called := t.underWay[id]; called && !timer {
			continue
		}
		var wakeAt time.Time
		if !step.Signal && (!bytes.HasPrefix(step.Value, []byte(`"`)) || json.Unmarshal(step.Value, &wakeAt) != nil) {
			continue
		}
		p := place{storedAt, i}
		if wakeAt.After(storedAt) {
			p.at = wakeAt
		}
		t.add(id, p)
	}
}

// expect records an outcome that was not among the stored steps.
func (t *turns) expect(id stepName, at time.Time) { t.add(id, place{at, math.MaxInt}) }

func (t *turns) add(id stepName, p place) {
	if t.pending == nil {
		t.pending = map[stepName]place{}
	}
	if !t.knows(id) && !t.ended[id] {
		t.pending[id] = p
	}
}

func (t *turns) knows(id stepName) bool {
	_, ok := t.pending[id]
	return ok
}

// hold makes a call wait for its turn.
func (t *turns) hold(own *turn, now time.Time) {
	t.expect(own.id, now)
	if len(t.held) == 0 {
		t.held, t.first = map[stepName]bool{}, own.id
	} else if t.pending[own.id].before(t.pending[t.first]) {
		t.first = own.id
	}
	t.held[own.id], own.arrived = true, now
}

// leave records that a step, a sleep or a wait has ended.
func (t *turns) leave(id stepName) {
	if t.ended == nil {
		t.ended = map[stepName]bool{}
	}
	t.ended[id] = true
	delete(t.pending, id)
	delete(t.steps, id)
	delete(t.underWay, id)
	delete(t.held, id)
	if id != t.first {
		return
	}
	for other := range t.held {
		if !t.held[t.first] || t.pending[other].before(t.pending[t.first]) {
			t.first = other
		}
	}
}

// take gives a held call its turn and returns 0, or else returns when it should ask again, unless another call ends first.
// It waits at most limit for an earlier outcome whose call is not held.
func (t *turns) take(own *turn, now time.Time, branched bool, limit time.Duration) time.Duration {
	if own.id != t.first {
		return math.MaxInt64
	}
	if wait := t.waitForRivals(own, now, branched, limit); wait > 0 {
		return wait
	}
	var wait, grace time.Duration
	switches, wasUnderWay := own.branch != t.lastBranch, own.began.Before(t.lastAt)
	if t.hasEarlier(own.id) {
		grace = graceFor(branched)
		if grace > t.missed {
			wait = grace - min(now.Sub(own.arrived), now.Sub(t.lastAt))
		} else if branched && switches {
			wait = headStart - now.Sub(own.arrived)
		}
		wait = min(wait, limit)
	}
	if switches && wasUnderWay {
		wait = max(wait, headStart/time.Duration(t.streak)-now.Sub(t.lastAt))
	} else if switches {
		wait = max(wait, loneGrace-now.Sub(t.lastAt))
	}
	if wait > 0 {
		return wait
	}
	if !wasUnderWay {
		t.streak = 0
	}
	t.missed, t.lastBranch, t.lastAt = max(t.missed, grace), own.branch, now
	t.streak++
	t.noteWinner(own, now, branched)
	t.leave(own.id)
	return 0
}

func (t *turns) hasEarlier(id stepName) bool {
	own := t.pending[id]
	for _, other := range t.pending {
		if other.before(own) {
			return true
		}
	}
	return false
}

// awaitTurn blocks a sleep or a wait that is over until those with earlier outcomes have returned.
func (r *stepRun) awaitTurn(ctx context.Context, own *turn) error {
	if err := r.refresh(own.id); err != nil {
		return r.abort(stepError(own.id.name, err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.turns.hold(own, time.Now())
	for !r.ending {
		wait := r.turns.take(own, time.Now(), r.hasBranchesLocked(), r.timeToSpare())
		switch {
		case wait <= 0:
			return nil
		case r.fatal != nil || r.pause != nil: // the earlier call can no longer begin
			return cmp.Or(r.fatal, r.pause)
		case ctx.Err() != nil:
			return context.Cause(ctx)
		}
		r.awaitChangeLocked(ctx, wait)
	}
	return nil
}

func (r *stepRun) hasBranchesLocked() bool { return r.branched || r.active > 1 }

// refresh reads the job's steps again if a timer's outcome is newer than their list, because a rival may have come before it.
func (r *stepRun) refresh(id stepName) error {
	r.reading.Lock()
	defer r.reading.Unlock()
	r.mu.Lock()
	needed := r.hasBranchesLocked() && !r.turns.knows(id)
	if !id.signal {
		needed = r.waiting > 0 && r.turns.pending[id].at.After(r.readAt)
	}
	r.mu.Unlock()
	if !needed {
		return nil
	}
	return r.readSteps()
}
