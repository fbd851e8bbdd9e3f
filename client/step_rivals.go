package client

import (
	"cmp"
	"context"
	"maps"
	"math"
	"time"
)

// This file orders steps against timers, which are the sleeps and waits. Steps have no order among themselves.

// The bounds of the time after which a call looks for its rivals again. Waking every held step at each change would be quadratic.
const shortestPoll, longestPoll = time.Millisecond, 50 * time.Millisecond

// stepsPerQuestion is the length of a list of steps that costs about as much as a question about one wait.
const stepsPerQuestion = 10

// rivalry is the part of turns that orders steps against timers.
type rivalry struct {
	steps    map[stepName]place // the stored steps that have not ended, and are not known to be sleeps
	underWay map[stepName]bool  // whether each call is a timer

	missedRival  time.Duration // the longest grace in which an earlier rival did not come
	winners      map[bool]turn // of the latest timer and the latest step beside other branches; arrived is the time of the turn
	timerWon     bool          // the latest of these was a timer
	alternations int           // how often that has changed
}

// enter records that a call has begun.
func (t *turns) enter(id stepName, timer bool) {
	if t.underWay == nil {
		t.underWay, t.winners = map[stepName]bool{}, map[bool]turn{}
	}
	t.underWay[id] = timer
	if timer {
		delete(t.steps, id)
	} else {
		delete(t.pending, id)
	}
}

// addStep records when a step was stored, or is about to be.
func (t *turns) addStep(id stepName, p place) {
	if t.steps == nil {
		t.steps = map[stepName]place{}
	}
	if !t.ended[id] && !t.underWay[id] {
		t.steps[id] = p
	}
}

// undecided returns the timers under way that may have ended before a step, if that is newer than the list of steps.
func (t *turns) undecided(id stepName, now time.Time) (timers []stepName) {
	if t.steps[id].index != math.MaxInt {
		return nil
	}
	for other, timer := range t.underWay {
		if timer && !t.pending[other].at.After(now) {
			timers = append(timers, other)
		}
	}
	return timers
}

// waitForRivals returns when a step or a timer should ask again, or 0 once the earlier calls of the other sort have returned.
func (t *turns) waitForRivals(own *turn, now time.Time, branched bool, limit time.Duration) time.Duration {
	timer, held := t.underWay[own.id], now.Sub(own.arrived)
	grace := t.graceForRivals(own.id, branched)
	if wait := min(grace-held, limit); grace > t.missedRival && wait > 0 {
		return min(wait, max(held/4, shortestPoll), longestPoll)
	}
	if grace <= branchGrace {
		t.missedRival = max(t.missedRival, grace)
	}
	winner, ok := t.winners[!timer]
	if !ok || !branched || winner.branch == own.branch {
		return 0
	}
	lead := loneGrace
	if own.began.Before(winner.arrived) {
		lead = headStart
	}
	return max(lead/time.Duration(max(t.alternations, 1))-now.Sub(winner.arrived), 0)
}

// graceForRivals returns how long a call waits for the earlier calls of the other sort. It has no bound if one is under way.
func (t *turns) graceForRivals(id stepName, branched bool) (grace time.Duration) {
	timer := t.underWay[id]
	own, rivals := t.steps[id], t.pending
	if timer {
		own, rivals = t.pending[id], t.steps
	}
	for other, p := range rivals {
		if !p.before(own) {
			continue
		}
		_, called := t.underWay[other]
		stored, isStep := t.steps[other]
		switch {
		case called:
			return math.MaxInt64
		case timer && p.index > own.index || !timer && isStep && stored.before(p): // the step ended during the sleep, or after it
			grace = graceFor(branched)
		case branched:
			grace = max(grace, loneGrace)
		}
	}
	return grace
}

// noteWinner records the turn of a step or a timer.
func (t *turns) noteWinner(own *turn, now time.Time, branched bool) {
	if !branched {
		clear(t.winners)
		t.alternations = 0
		return
	}
	timer := t.underWay[own.id]
	if timer != t.timerWon && len(t.winners) > 0 {
		t.alternations++
	}
	t.winners[timer], t.timerWon = turn{branch: own.branch, arrived: now}, timer
}

// placeStep reads the job's steps again if a timer may have ended before a new step. In a long run, it first asks whether
// the waits are still open, because a list for each step would be quadratic.
func (r *stepRun) placeStep(id stepName) error {
	r.reading.Lock()
	defer r.reading.Unlock()
	r.mu.Lock()
	timers, timeouts := r.turns.undecided(id, time.Now()), maps.Clone(r.timeouts)
	isLong := len(timers)*stepsPerQuestion <= len(r.turns.ended)
	r.mu.Unlock()
	for _, timer := range timers {
		timeout, isWait := timeouts[timer]
		if !isWait || !isLong {
			return r.readSteps()
		}
		wait, err := r.askAboutWait(timer.name, timeout)
		if err != nil {
			return err
		}
		if wait.TimedOut || wait.Value != nil {
			return r.readSteps()
		}
	}
	return nil
}

// awaitRivals blocks a step that is stored until the timers with earlier outcomes have returned.
func (r *stepRun) awaitRivals(ctx context.Context, own *turn) error {
	if err := r.placeStep(own.id); err != nil {
		return r.abort(stepError(own.id.name, err))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	own.arrived = time.Now()
	for !r.ending && ctx.Err() == nil {
		wait := r.turns.waitForRivals(own, time.Now(), r.hasBranchesLocked(), r.timeToSpare())
		if wait <= 0 {
			r.turns.noteWinner(own, time.Now(), r.hasBranchesLocked())
			break
		}
		if err := cmp.Or(r.fatal, r.pause); err != nil { // the earlier call can no longer begin
			return err
		}
		r.mu.Unlock()
		sleep(ctx, wait)
		r.mu.Lock()
	}
	return nil
}
