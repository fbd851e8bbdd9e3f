package delivery

import (
	"regexp"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// A job of an unknown kind is put off for a tenth of its age, within these bounds.
const (
	minPutOff = time.Second
	maxPutOff = 30 * time.Second
)

// These patterns match the first line of the reason with which a worker reports that it does not know a job's kind.
// They are for workers that send no cause.
var (
	// noHandler matches the four clients, and Celery.
	noHandler = regexp.MustCompile(`^(.*no handler for the kind "|NotRegistered: the worker )`)
	// missingTask captures the path of a Django task.
	missingTask = regexp.MustCompile(`^[\w.]*InvalidTask: The task (\S+) cannot be imported`)
	// missingClass captures the name of a Ruby class or module. Newer versions of Active Job have their own error.
	missingClass = regexp.MustCompile(`^(?:NameError: uninitialized constant |ActiveJob::UnknownJobClassError: .*?class \W)([\pL\w:]+)`)
)

// reportsUnknownKind reports whether a failure's reason says that the worker does not know the kind. A missing task or
// class must be the job's own, because any other one is a bug in a handler that has run.
func reportsUnknownKind(reason, kind string) bool {
	if task := missingTask.FindStringSubmatch(reason); task != nil {
		return kind != "" && strings.HasSuffix(task[1], kind) // the kind of a long path is its end
	}
	if class := missingClass.FindStringSubmatch(reason); class != nil {
		return strings.HasPrefix(kind+"::", class[1]+"::")
	}
	return noHandler.MatchString(reason)
}

// NoteSignal records that the app has read a signal of the delivery m, which was stored at the given time. That starts
// the job's unknown_kind_grace again, because a signal can come long after its job. Other agents' deliveries are ignored.
func (b *Book) NoteSignal(m *broker.Message, stored time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.byMessage[jobKey{m.Queue, m.Seq}]; e != nil && e.m == m && stored.After(e.signalledAt) {
		e.signalledAt = stored
	}
}

// graceUsed returns the time since the job first became due, or since its newest signal.
func (e *entry) graceUsed() time.Duration {
	return min(time.Since(e.m.EnqueuedAt)-e.m.Delay, time.Since(e.signalledAt))
}

// mayBePutOff reports whether s has a result that the grace can replace. Celery's worker sends a snooze.
func (s *Settlement) mayBePutOff() bool {
	return s.result == api.Nack || s.result == api.Reject || s.result == api.Snooze && s.pause == 0 && !s.wholeKey
}

// isInKindGrace reports whether the settlement s of the delivery e is covered by the queue's unknown_kind_grace.
func isInKindGrace(e *entry, s *Settlement) bool {
	m := e.m
	if m.UnknownKindGrace == 0 || e.graceUsed() >= m.UnknownKindGrace || !s.mayBePutOff() {
		return false
	}
	if s.cause == "" {
		return reportsUnknownKind(s.reason, m.Kind)
	}
	return s.cause == api.CauseInvalidPayload || s.cause == api.CauseUnknownKind && m.Kind != ""
}

// putOff returns the snooze that replaces such a settlement. The job pays for the run that gets past this point,
// so this one costs nothing.
func putOff(e *entry, s *Settlement) queue.Settlement {
	delay := min(max(e.graceUsed()/10, minPutOff), maxPutOff)
	if s.result == api.Snooze {
		delay = s.delay
	}
	return queue.Settlement{Result: queue.Snooze, Delay: delay, Reason: s.reason, NoWork: true}
}
