package client

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// summaryInterval is the least time between two lines about jobs of one kind that the agent puts off. The worker also
	// keeps a queue's unknown_kind_grace for that long.
	summaryInterval = time.Minute
	// graceTimeout is how long a failed job waits to hear its queue's unknown_kind_grace.
	graceTimeout = 2 * time.Second
)

// facts returns the attributes that name the job in the log, followed by more.
func (j *job) facts(more ...any) []any {
	return append([]any{"queue", j.Queue, "seq", j.Seq, "kind", j.Kind, "key", j.Key, "id", j.ID}, more...)
}

// failureFacts returns the attributes of the line about a failed attempt.
func (j *job) failureFacts() []any {
	return j.facts("attempt", j.Attempt, "max_attempts", j.report.lastAttempt(j.MaxAttempts), "result", j.result.Result, "error", j.result.Reason)
}

// putOffKind names the jobs that share a summary.
type putOffKind struct {
	queue, kind string
	cause       api.Cause
}

// summary counts the jobs of a putOffKind since its last line.
type summary struct {
	count int
	timer *time.Timer
}

// logFailure logs a failed attempt. Of the jobs that the agent puts off, it logs the first of each kind, and counts the rest.
func (w *worker) logFailure(j *job) {
	key := putOffKind{j.Queue, j.Kind, j.result.Cause}
	switch {
	case j.panicked: // handle has logged it, with its stack
		return
	case !j.putOff:
	case w.summaries[key] != nil:
		w.summaries[key].count++
		return
	default:
		w.startSummary(key)
	}
	w.log.Warn("client: a message failed", j.failureFacts()...)
}

// startSummary counts the jobs of a kind for summaryInterval, and again for as long as there are any.
func (w *worker) startSummary(key putOffKind) {
	w.summaries[key] = &summary{timer: w.after(summaryInterval, func() {
		if w.endSummary(key) {
			w.startSummary(key)
		}
	})}
}

// endSummary logs how many jobs of a kind were counted, and reports whether there were any.
func (w *worker) endSummary(key putOffKind) bool {
	s := w.summaries[key]
	s.timer.Stop()
	delete(w.summaries, key)
	if s.count > 0 {
		w.log.Warn("client: more jobs that this worker cannot run were put off", "queue", key.queue, "kind", key.kind, "cause", key.cause, "count", s.count)
	}
	return s.count > 0
}

func (w *worker) endSummaries() {
	for key := range w.summaries {
		w.endSummary(key)
	}
}

// graces remembers the unknown_kind_grace of queues. It is safe for concurrent use, and its zero value is ready.
type graces struct {
	mu      sync.Mutex
	byQueue map[string]knownGrace
}

type knownGrace struct {
	get   func() time.Duration // blocks until the agent has responded
	until time.Time
}

// cover reports whether the agent will put the failed job j off, so that it uses no attempt. The agent does not say so.
// A grace that cannot be read counts as none.
func (g *graces) cover(c *Client, j *job) bool {
	if cause := j.result.Cause; cause != api.CauseInvalidPayload && (cause != api.CauseUnknownKind || j.Kind == "") {
		return false
	}
	g.mu.Lock()
	known := g.byQueue[j.Queue]
	if now := time.Now(); now.After(known.until) {
		if g.byQueue == nil {
			g.byQueue = map[string]knownGrace{}
		}
		queue := j.Queue
		known = knownGrace{get: sync.OnceValue(func() time.Duration { return c.readGrace(queue) }), until: now.Add(summaryInterval)}
		g.byQueue[queue] = known
	}
	g.mu.Unlock()
	grace := known.get()
	return grace > 0 && time.Since(j.EnqueuedAt) < grace
}

// readGrace returns a queue's unknown_kind_grace, or 0 after an error.
func (c *Client) readGrace(queue string) time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), graceTimeout)
	defer cancel()
	status, err := c.Queue(ctx, queue, 1)
	if err != nil {
		return 0
	}
	definition, _ := status.Definition.(map[string]any)
	text, _ := definition["unknown_kind_grace"].(string)
	grace, _ := time.ParseDuration(text) // the setting is absent if it is 0
	return grace
}

// warnOnce logs a warning, unless this client has logged one with the same text and subject. subject must be comparable.
func (c *Client) warnOnce(log *slog.Logger, subject any, text string, facts ...any) {
	if _, warned := c.warned.LoadOrStore([2]any{text, subject}, true); !warned {
		log.Warn(text, facts...)
	}
}
