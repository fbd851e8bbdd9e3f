package recurring

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/broker/wire"
	"github.com/fairlead/fairlead/agent/internal/core/timetable"
	"github.com/fairlead/fairlead/config"
)

const (
	// pollInterval is how often a runner checks whether it leads, and which schedules have changed.
	pollInterval = 500 * time.Millisecond
	// stopGrace is how long runs may go on when the agent stops, so that what they have published is recorded.
	stopGrace = time.Second
	// rebuildInterval is the least time between two rebuilds of the timetable.
	rebuildInterval = time.Minute
	// rebuildSlack is how many entries of deleted schedules are never worth a rebuild.
	rebuildSlack = 1000
)

// ErrRefused marks the error of a publish that the queue has rejected, as opposed to one that NATS did not answer.
var ErrRefused = errors.New("refused")

// Runner publishes the ticks of one source of a queue. Its fields do not change.
type Runner struct {
	// Definition returns the queue's definition while this agent leads it, and false otherwise.
	Definition func() (config.Queue, bool)
	// Open returns the source for a new term.
	Open func() Source
	// Publish stores the job of a tick under an id, and returns when that is done. The text of an error becomes the schedule's.
	Publish func(ctx context.Context, def *config.Queue, s *Schedule, id string) error
	// Unfinished reports whether a tenant has an unfinished job with an id.
	Unfinished func(ctx context.Context, def *config.Queue, key, id string) (bool, error)
	// Report, unless nil, is told the state of the source after each poll, and the zero value when the term ends.
	Report func(ctx context.Context, s State)
	// UnderWay, unless nil, counts the runs.
	UnderWay *UnderWay
	// Warn logs what can happen often.
	Warn func(text string, args ...any)
	// Started is when the agent was started. Ticks that were missed well before count as an outage.
	Started time.Time
}

// State describes a source as its runner sees it.
type State struct {
	Leads   bool
	Count   int
	Failing int   // schedules whose latest tick could not be published
	Err     error // why the source cannot be read; then the numbers are unknown
}

// Run publishes whenever this agent leads the queue, until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if def, leads := r.Definition(); leads {
			t := &term{Runner: r, def: &def, source: r.Open(), outcomes: make(chan timetable.Outcome, timetable.MaxRunning)}
			t.lead(ctx)
			t.report(ctx, State{})
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
}

// term is one time of leading. One goroutine owns it; runs get the definition as an argument.
type term struct {
	*Runner
	source   Source
	outcomes chan timetable.Outcome // written by runs, read by lead; never full

	def     *config.Queue
	table   timetable.Table
	polled  time.Time // by the wall clock
	rebuilt time.Time
}

// lead returns when this agent no longer leads or ctx has ended, and all runs are over.
func (t *term) lead(ctx context.Context) {
	runs, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer t.finish(cancel)
	poll, alarm := time.NewTicker(pollInterval), time.NewTimer(pollInterval)
	defer poll.Stop()
	defer alarm.Stop()
	t.poll(ctx)
	for ctx.Err() == nil {
		for run, ok := t.table.Take(wallClock()); ok; run, ok = t.table.Take(wallClock()) {
			go func(def *config.Queue) { t.outcomes <- t.run(runs, def, run) }(t.def)
		}
		alarm.Stop()
		if next := t.table.Next(); !next.IsZero() {
			alarm.Reset(time.Until(next))
		}
		select {
		case o := <-t.outcomes:
			t.table.Done(o, wallClock())
		case <-alarm.C:
		case <-poll.C:
			def, leads := t.Definition()
			if !leads {
				return
			}
			t.def = &def
			t.poll(ctx)
			poll.Reset(pollInterval) // a slow poll must leave time for the runs
		case <-ctx.Done():
		}
	}
}

// finish waits for the runs, and cancels them if they take long.
func (t *term) finish(cancel context.CancelFunc) {
	defer cancel()
	defer time.AfterFunc(stopGrace, cancel).Stop()
	for range t.table.Running() {
		<-t.outcomes
	}
}

// wallClock returns the time without its monotonic reading, because ticks follow the wall clock when that is set.
func wallClock() time.Time { return time.Now().UTC() }

// poll brings the timetable up to date.
func (t *term) poll(ctx context.Context) {
	now := wallClock()
	if timetable.Ahead(t.polled, now) { // the clock was put back
		t.rebuild(now)
	}
	t.polled = now
	count, err := t.source.Changes(ctx, t.def, func(h Hint) {
		if timetable.Ahead(h.Through, now) {
			h.Next = now
		}
		t.table.Wake(h.Ref, h.Next, h.Failing)
	})
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		t.Warn("the schedules cannot be read; trying again", "queue", t.def.Name, "error", err)
	}
	t.report(ctx, State{Leads: true, Count: count, Failing: min(t.table.Failing(), count), Err: err})
	// The source's count is a second witness. The table has either missed schedules, or holds many that were deleted.
	differs := t.table.Len() < count || t.table.Len() > 2*count+rebuildSlack
	if err == nil && differs && now.Sub(t.rebuilt) >= rebuildInterval {
		t.rebuild(now)
	}
}

func (t *term) rebuild(now time.Time) {
	t.rebuilt = now
	t.table.Forget()
	t.source.Rewind()
}

func (t *term) report(ctx context.Context, s State) {
	if t.Report != nil {
		t.Report(ctx, s)
	}
}

// run looks at one schedule, and deals with one tick if any is due.
func (t *term) run(ctx context.Context, def *config.Queue, run timetable.Run) timetable.Outcome {
	t.UnderWay.add(run.Key, 1)
	defer t.UnderWay.add(run.Key, -1)
	now := wallClock() // before the read, which must be no older than the tick
	s, err := t.source.Get(ctx, run.Ref)
	if err != nil {
		t.Warn("a schedule cannot be read; trying again", "queue", def.Name, "key", run.Key, "schedule", run.Name, "error", err)
		return timetable.Outcome{Ref: run.Ref, Unreadable: true}
	}
	if s == nil {
		return timetable.Outcome{Ref: run.Ref, Gone: true}
	}
	stored := s.Progress
	if run.Unsaved != nil && run.Unsaved.Through.After(stored.Through) {
		s.Progress = *run.Unsaved
	}
	if timetable.Ahead(s.Progress.Through, wallClock()) {
		s.Progress = timetable.Progress{Through: now}
	}
	o := timetable.Outcome{Ref: run.Ref}
	if tick := s.Progress.Due(s.Times, now, timetable.Horizon(now, t.Started, def.DedupWindow)); !tick.IsZero() {
		o.Retry = !t.publishTick(ctx, def, s, tick)
	}
	o.Next, o.Failing = s.Times.Next(s.Progress.Through), s.Progress.Error != ""
	if o.Retry {
		o.Next = s.Times.Next(now)
	}
	if s.Progress.Equal(stored) {
		return o
	}
	switch err := t.source.Advance(ctx, s); {
	case errors.Is(err, wire.ErrConflict):
		o.Unsaved, o.Next = &s.Progress, now
	case err != nil:
		t.Warn("the progress of a schedule cannot be stored; trying again", "queue", def.Name, "key", s.Key, "schedule", s.Name, "error", err)
		o.Unsaved, o.Retry = &s.Progress, true
	}
	return o
}

// publishTick publishes or skips a tick, and notes the result in the schedule's progress. It reports whether the tick is dealt with.
func (t *term) publishTick(ctx context.Context, def *config.Queue, s *Schedule, publishTick time.Time) bool {
	last, err := t.unfinishedTick(ctx, def, s, publishTick)
	if err == nil && last.IsZero() {
		last, err = publishTick, t.Publish(ctx, def, s, s.JobID(publishTick))
	}
	switch {
	case err == nil:
		s.Progress = timetable.Progress{Through: publishTick, Last: last}
	case ctx.Err() == nil: // otherwise the term has ended, which is no fault of the schedule
		t.Warn("a schedule cannot publish its job; trying again", "queue", def.Name, "key", s.Key, "schedule", s.Name, "error", err)
		s.Progress.Error, s.Progress.Refused = fmt.Sprintf("%.400s", err.Error()), errors.Is(err, ErrRefused)
	}
	return err == nil
}

// unfinishedTick returns the earlier tick whose job makes this one be skipped, or the zero time.
func (t *term) unfinishedTick(ctx context.Context, def *config.Queue, s *Schedule, tick time.Time) (time.Time, error) {
	if !s.SkipWhileUnfinished {
		return time.Time{}, nil
	}
	for _, earlier := range s.Progress.Predecessors(s.Times, tick) {
		if unfinished, err := t.Unfinished(ctx, def, s.Key, s.JobID(earlier)); unfinished || err != nil {
			return earlier, err
		}
	}
	return time.Time{}, nil
}
