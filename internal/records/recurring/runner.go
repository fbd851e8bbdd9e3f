package recurring

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/timetable"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// pollInterval is how often a runner checks whether this agent leads the queue, and which schedules have changed.
	pollInterval = 500 * time.Millisecond
	// stopGrace is how long running ticks may continue when the agent stops or no longer leads, so that they can record
	// the jobs they have published.
	stopGrace = time.Second
	// rebuildInterval is the minimum time between two rebuilds of the timetable.
	rebuildInterval = time.Minute
	// rebuildSlack is the number of entries for deleted schedules that the timetable may always keep without being
	// rebuilt.
	rebuildSlack = 1000
)

// ErrRefused is wrapped by the error of a publish that the queue has rejected. It distinguishes a rejection from a
// publish that NATS did not answer.
var ErrRefused = errors.New("refused")

// The results of an attempt to publish a tick.
const (
	TickPublished = "published"
	TickSkipped   = "skipped" // an earlier job is unfinished
	TickFailed    = "failed"  // the tick will be tried again

	tickOutdated = "outdated" // the schedule has changed, and must be read again; this result is not counted
)

// Runner publishes the jobs of a queue's schedules when they are due. It handles the schedules of one [Source]: either
// those in the configuration file, or those that were set through the API. Its fields must not change after Run is
// called.
type Runner struct {
	// Definition returns the queue's definition while this agent leads it, and false otherwise.
	Definition func() (config.Queue, bool)
	// Open returns a new source. It is called each time this agent becomes the queue's leader.
	Open func() Source
	// Publish stores the job of a tick under the given id, and blocks until it is stored. If it fails, the error's text
	// is recorded in the schedule's progress.
	Publish func(ctx context.Context, def *config.Queue, s *Schedule, id string) error
	// Unfinished reports whether a tenant has an unfinished job with an id.
	Unfinished func(ctx context.Context, def *config.Queue, key, id string) (bool, error)
	// Pauses, if not nil, returns the current pauses of the queue's schedules. It is called concurrently, and must not block.
	Pauses func() Pauses
	// Report, if not nil, receives the state of the source after each poll, and the zero State when the leader's term
	// ends.
	Report func(ctx context.Context, s State)
	// Count, if not nil, receives the result of each attempt to publish a tick. It is called concurrently.
	Count func(queue, result string)
	// InFlight, if not nil, counts the schedule runs in flight for each tenant.
	InFlight *InFlight
	// Wake, if not nil, makes a runner that does not lead check at once whether it does.
	Wake <-chan struct{}
	// Warn logs a warning that may repeat often.
	Warn func(text string, args ...any)
	// Started is when the agent was started. Ticks that were missed well before this time count as an outage.
	Started time.Time
}

// State is a runner's report on its source: whether this agent leads the queue, and how many schedules exist and are
// failing.
type State struct {
	Leads   bool
	Count   int
	Due     bool  // a schedule is due, or its tick is being published
	Failing int   // schedules whose latest tick could not be published
	Err     error // why the source cannot be read; the counts are then unknown
}

// Run publishes the jobs of due schedules whenever this agent leads the queue. It returns when ctx ends.
func (r *Runner) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if def, leads := r.Definition(); leads {
			t := &term{Runner: r, def: &def, source: r.Open(), outcomes: make(chan timetable.Outcome, timetable.MaxRunning)}
			t.lead(ctx)
			t.report(ctx, State{})
		}
		select {
		case <-time.After(pollInterval):
		case <-r.Wake:
		case <-ctx.Done():
		}
	}
}

// term holds a runner's state for one continuous period in which this agent leads the queue. One goroutine owns this
// state. Due schedules are processed on other goroutines, so they get the queue's definition as an argument instead of
// reading it from here.
type term struct {
	*Runner
	source   Source
	outcomes chan timetable.Outcome // written by runs, read by lead; never full

	def     *config.Queue
	table   timetable.Table
	polled  time.Time // the wall-clock time of the last poll
	rebuilt time.Time
	paused  map[timetable.Ref]bool // the schedules that were paused at the last poll
}

// lead processes each schedule on a new goroutine when it becomes due, and polls for changed schedules. It stops when
// this agent no longer leads the queue, or when ctx ends. It returns once all those goroutines have finished.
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

// finish waits for the schedules that are still being processed. If they take longer than stopGrace, it cancels their
// context.
func (t *term) finish(cancel context.CancelFunc) {
	defer cancel()
	defer time.AfterFunc(stopGrace, cancel).Stop()
	for range t.table.Running() {
		<-t.outcomes
	}
}

// wallClock returns the current time without its monotonic reading, so that ticks follow any adjustment of the system
// clock.
func wallClock() time.Time { return time.Now().UTC() }

// poll updates the timetable with the schedules that are new or have changed, and reports how many schedules exist and
// are failing. It rebuilds the timetable if the clock was set back. It also does so if the timetable has fewer
// schedules than really exist, or far more.
func (t *term) poll(ctx context.Context) {
	now := wallClock()
	if timetable.IsFarAhead(t.polled, now) { // the clock was set back
		t.rebuild(now)
	}
	t.polled = now
	count, err := t.source.Changes(ctx, t.def, func(h Hint) {
		if timetable.IsFarAhead(h.Through, now) {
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
	t.wakeNewlyPaused(now)
	next := t.table.Next()
	due := t.table.Running() > 0 || !next.IsZero() && !next.After(now)
	t.report(ctx, State{Leads: true, Count: count, Due: due, Failing: min(t.table.Failing(), count), Err: err})
	// Cross-check the table against the source's count. The table may have missed schedules, or hold many deleted ones.
	differs := t.table.Len() < count || t.table.Len() > 2*count+rebuildSlack
	if err == nil && differs && now.Sub(t.rebuilt) >= rebuildInterval {
		t.rebuild(now)
	}
}

// pauses returns the current pauses of the queue's schedules.
func (r *Runner) pauses() Pauses {
	if r.Pauses == nil {
		return nil
	}
	return r.Pauses()
}

// wakeNewlyPaused runs each schedule that was paused since the last poll. A failing one would otherwise count as failing
// until its backoff ends. A pause of the other source's schedule only costs a read.
func (t *term) wakeNewlyPaused(now time.Time) {
	before := t.paused
	t.paused = map[timetable.Ref]bool{}
	for _, p := range t.pauses() {
		ref := timetable.Ref{Key: p.Key, Name: p.Name}
		t.paused[ref] = true
		if !before[ref] && t.table.Failing() > 0 {
			t.table.Wake(ref, now, false)
		}
	}
}

// rebuild clears the timetable, and makes the source report all schedules again at the next poll.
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

// run reads one schedule, publishes its job if one is due, and stores the new progress. It handles at most one
// scheduled time. The outcome tells the timetable when to run the schedule again.
func (t *term) run(ctx context.Context, def *config.Queue, run timetable.Run) timetable.Outcome {
	t.InFlight.add(run.Key, 1)
	defer t.InFlight.add(run.Key, -1)
	now := wallClock() // taken before the read, so that the read is no older than the tick
	s, err := t.source.Get(ctx, run.Ref)
	if err != nil {
		t.Warn("a schedule cannot be read; trying again", "queue", def.Name, "key", run.Key, "schedule", run.Name, "error", err)
		return timetable.Outcome{Ref: run.Ref, Unreadable: true}
	}
	if s == nil {
		return timetable.Outcome{Ref: run.Ref, Gone: true}
	}
	stored, revision := s.Progress, s.revision
	if run.Unsaved != nil && run.Unsaved.Through.After(stored.Through) {
		s.Progress = *run.Unsaved
	}
	if timetable.IsFarAhead(s.Progress.Through, wallClock()) {
		s.Progress = timetable.Progress{Through: now}
	}
	o, result := timetable.Outcome{Ref: run.Ref}, ""
	horizon := timetable.Horizon(now, t.Started, def.DedupWindow)
	if s.Progress.HasRecentClaim(now, def.DedupWindow) {
		horizon = time.Time{}
	}
	if t.pauses().Of(s) != nil {
		s.passOver(now)
	} else if tick := s.Progress.Due(s.Times, now, horizon); !tick.IsZero() {
		result = t.publishTick(ctx, def, s, tick)
	}
	if result == tickOutdated {
		return timetable.Outcome{Ref: run.Ref, Next: now, Unsaved: run.Unsaved, Failing: s.Progress.Error != ""}
	}
	o.Retry = result == TickFailed
	o.Next, o.Failing = s.Times.Next(s.Progress.Through), s.Progress.Error != ""
	if o.Retry {
		o.Next = s.Times.Next(now)
	}
	if s.Progress.Equal(stored) && s.revision == revision {
		return o
	}
	unsaved := &s.Progress
	if s.SkipWhileUnfinished && result != TickPublished { // a skip or a claim counts only once it is stored
		unsaved = run.Unsaved
	}
	switch err := t.source.Advance(ctx, s); {
	case errors.Is(err, wire.ErrConflict):
		o.Unsaved, o.Next = unsaved, now
	case err != nil:
		t.Warn("the progress of a schedule cannot be stored; trying again", "queue", def.Name, "key", s.Key, "schedule", s.Name, "error", err)
		o.Unsaved, o.Retry = unsaved, true
	}
	return o
}

// publishTick publishes a schedule's job for one tick (a scheduled time). It skips the tick if an earlier job is
// unfinished and the schedule is set to skip in that case. It updates s.Progress, and returns the result of the attempt,
// such as [TickPublished].
func (t *term) publishTick(ctx context.Context, def *config.Queue, s *Schedule, tick time.Time) string {
	last, err := t.unfinishedTick(ctx, def, s, tick)
	result := TickSkipped
	if err == nil && last.IsZero() {
		if err = t.claim(ctx, s, tick); errors.Is(err, wire.ErrConflict) {
			return tickOutdated
		} else if err == nil {
			result, last, err = TickPublished, tick, t.Publish(ctx, def, s, s.JobID(tick))
		}
	}
	switch {
	case err == nil:
		s.Progress = timetable.Progress{Through: tick, Last: last}
	case ctx.Err() != nil: // the term has ended, which is no fault of the schedule
		return TickFailed
	default:
		result = TickFailed
		t.Warn("a schedule cannot publish its job; trying again", "queue", def.Name, "key", s.Key, "schedule", s.Name, "error", err)
		s.Progress.Error, s.Progress.Refused = fmt.Sprintf("%.400s", err.Error()), errors.Is(err, ErrRefused)
	}
	if t.Count != nil {
		t.Count(def.Name, result)
	}
	return result
}

// claim keeps another leader from skipping or passing over a tick that this one is about to publish. It rewrites the
// schedule, so that the other leader's compare-and-set fails. The tick must not be published after an error. That is
// [wire.ErrConflict] if the schedule has changed since it was read.
func (t *term) claim(ctx context.Context, s *Schedule, tick time.Time) error {
	if !s.SkipWhileUnfinished {
		return nil
	}
	isFirst := len(s.Progress.Predecessors(s.Times, tick)) == 0
	s.Progress = s.Progress.Claim(s.Times, tick, wallClock())
	err := t.source.Advance(ctx, s)
	if isFirst && !errors.Is(err, wire.ErrConflict) { // no leader skips a first tick, and all look for its job
		return nil
	}
	return err
}

// unfinishedTick checks whether a tick (a scheduled time) must be skipped because the job of an earlier tick is still
// unfinished. If so, it returns the earlier tick. It returns the zero time if there is no such job, or if the schedule
// does not set SkipWhileUnfinished.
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
