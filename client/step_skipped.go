package client

import (
	"sync"
	"time"
)

// maxSkippedWarnings is how many warnings of skipped steps a client logs within summaryInterval.
const maxSkippedWarnings = 10

// skippedSteps limits those warnings. It is safe for concurrent use, and its zero value is ready.
type skippedSteps struct {
	mu     sync.Mutex
	until  time.Time
	warned map[[3]string]bool // by queue, kind and step
}

func (s *skippedSteps) admit(subject [3]string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.After(s.until) {
		s.until, s.warned = now.Add(summaryInterval), map[[3]string]bool{}
	}
	if s.warned[subject] || len(s.warned) >= maxSkippedWarnings {
		return false
	}
	s.warned[subject] = true
	return true
}

// skipped returns the oldest stored step that the run has not called, or "". All its calls must have ended.
func (r *stepRun) skipped() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var oldest stepName
	for id, p := range r.turns.steps {
		if oldest.name == "" || p.before(r.turns.steps[oldest]) {
			oldest = id
		}
	}
	return oldest.name
}

// warnOfSkippedStep logs if the handler of a job that is done has taken another path than in an earlier run.
func (w *worker) warnOfSkippedStep(j *job) {
	if name := j.steps.skipped(); name != "" && w.client.skipped.admit([3]string{j.Queue, j.Kind, name}, time.Now()) {
		w.log.Warn("client: a handler succeeded without calling a step that an earlier run stored; if that step is the fallback for another step's error, "+
			"both have run: handle the error inside its step", j.facts("step", name)...)
	}
}
