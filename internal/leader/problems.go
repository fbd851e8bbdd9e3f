package leader

import (
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Problem describes a fault that keeps a queue from electing a leader, or keeps its leader from working.
type Problem struct {
	Reason  string `json:"reason"` // a short name, for a metric's label
	Message string `json:"message"`
}

// activity identifies a kind of operation that a member or a leader retries until it succeeds.
type activity uint8

const (
	leading activity = iota
	writingJournal
	readingJournal
	readingStreamInfo
	listingStream
	readingStream
	cleaningStream
	removingDelayed
	storingDeadLetters
	activityCount
)

// problemOf maps each activity to the reason and the message prefix with which its failure is reported.
var problemOf = [activityCount]Problem{
	leading:            {"cannot_lead", "this agent cannot lead the queue: "},
	writingJournal:     {"journal_write", "the queue's journal cannot be written: "},
	readingJournal:     {"journal_read", "the queue's journal cannot be read: "},
	readingStreamInfo:  {"stream_info", "the state of the queue's stream cannot be read: "},
	listingStream:      {"stream_list", "the queue's stream cannot be listed: "},
	readingStream:      {"stream_read", "the queue's jobs cannot be read: "},
	cleaningStream:     {"stream_clean", "finished jobs cannot be removed: "},
	removingDelayed:    {"delayed_clean", "delayed jobs that have ended cannot be removed: "},
	storingDeadLetters: {"dead_letters", "dead letters cannot be stored: "},
}

var journalTooSmall = Problem{"journal_full", "the queue's journal is too small to hold the state of all jobs. Unfinished jobs could lose their attempts and delays if another agent becomes the queue's leader. Raise storage.journal_bytes"}

// failures records, for each kind of retried operation, whether it is currently failing, since when, and with which
// error.
type failures [activityCount]failure

type failure struct {
	why         string // the latest error; "" if the activity is not failing
	first, last time.Time
}

const (
	// problemGraceHeartbeats is how long an activity must keep failing before it is reported as a problem.
	problemGraceHeartbeats = 2
	// failureExpiry is how long a failure is remembered if it does not recur. It exceeds the longest backoff between
	// two elections.
	failureExpiry = 70 * time.Second
	// backoffDivisor sets the retry backoff: the time for which an activity has been failing, divided by this number.
	backoffDivisor = 16
)

func (f *failures) record(a activity, why string, now time.Time) {
	if !f[a].isCurrent(now) {
		f[a].first = now
	}
	f[a].why, f[a].last = why, now
}

func (f *failures) clear(a activity) { f[a] = failure{} }

func (f *failure) isCurrent(now time.Time) bool {
	return f.why != "" && now.Sub(f.last) < failureExpiry
}

// duration returns how long the given kind of operation has kept failing, measured from its first consecutive failure
// to its latest. It returns 0 if the operation is not failing.
func (f *failures) duration(a activity, now time.Time) time.Duration {
	if !f[a].isCurrent(now) {
		return 0
	}
	return f[a].last.Sub(f[a].first)
}

// backoff returns an extra delay before a retry. The delay grows with the longest time for which any operation has kept
// failing, up to half of the given heartbeat interval. Failures to store dead letters do not count, because they are
// retried at their own pace.
func (f *failures) backoff(now time.Time, beat time.Duration) (pause time.Duration) {
	for a := range storingDeadLetters {
		pause = max(pause, f.duration(a, now)/backoffDivisor)
	}
	return min(pause, beat/2)
}

// problems returns a [Problem] for each activity that has been failing for at least problemGraceHeartbeats.
func (f *failures) problems(now time.Time, beat time.Duration) (list []Problem) {
	for a := range activityCount {
		// Elections are retried only after a long backoff, so a single failed one is enough.
		if f.duration(a, now) >= problemGraceHeartbeats*beat || a == leading && f[a].isCurrent(now) && now.Sub(f[a].first) >= problemGraceHeartbeats*beat {
			list = append(list, Problem{problemOf[a].Reason, problemOf[a].Message + f[a].why})
		}
	}
	return list
}

// recordResult records whether an attempt at the given kind of operation has failed, so that lasting failures are
// reported as problems. A nil error clears the recorded failure.
func (l *leader) recordResult(a activity, err error) {
	if err == nil {
		l.failures.clear(a)
		return
	}
	why := err.Error()
	if errors.Is(err, ErrNoRoom) {
		why += "; give JetStream or the account more storage"
	}
	if l.failures[a].why == "" {
		l.m.log.Debug(problemOf[a].Message + why + "; trying again")
	}
	l.failures.record(a, why, l.w.Now())
}

func (l *leader) problems() []Problem {
	list := l.failures.problems(l.w.Now(), l.m.o.Beat)
	if l.q != nil && l.q.JournalProblem() != "" {
		list = append(list, Problem{journalTooSmall.Reason, l.q.JournalProblem()})
	} else if l.log.TooSmall() {
		list = append(list, journalTooSmall)
	}
	return list
}

// reports holds the problems and warnings that a member passes on to its agent.
type reports struct {
	relayed  []Problem // from the leader's latest answer to a heartbeat
	notice   string    // the warning in that answer
	reported []Problem
}

// reportProblems calls the Options.Problem callback for each current problem. For each problem that has ended, it calls
// the callback with an empty message.
func (m *Member) reportProblems() {
	if m.lead != nil { // the problem itself may be blocking the leader's answers
		m.reports.relayed = m.lead.problems()
	}
	before := m.reports.reported
	m.reports.reported = m.reports.relayed
	if m.setUp { // before that, the agent itself reports what it is waiting for
		m.reports.reported = append(m.failures.problems(m.w.Now(), m.o.Beat), m.reports.relayed...)
	}
	if m.o.Problem == nil {
		return
	}
	for _, old := range before {
		if !slices.ContainsFunc(m.reports.reported, func(p Problem) bool { return p.Reason == old.Reason }) {
			m.o.Problem(old.Reason, "")
		}
	}
	for _, p := range m.reports.reported {
		m.o.Problem(p.Reason, p.Message)
	}
}

// minRetryDelay returns the shortest delay before a retry: a random 1% to 3% of the heartbeat interval.
func (m *Member) minRetryDelay() time.Duration { return m.o.Beat/100 + m.w.Chance(m.o.Beat/50) }

// retryDelay returns how long to wait before retrying a failed operation. The delay grows while the failures continue.
func (m *Member) retryDelay() time.Duration {
	f := &m.failures
	if m.lead != nil {
		f = &m.lead.failures
	}
	return m.minRetryDelay() + f.backoff(m.w.Now(), m.o.Beat)
}

// monitoredWorld wraps a [World], and records the result of each call to the queue's stream. A retry loop that keeps
// failing therefore always shows up as a problem.
type monitoredWorld struct {
	World
	l *leader
}

// Look fetches the stream's bounds, and records the outcome so that lasting failures are reported as a problem.
func (o monitoredWorld) Look(done func(Ends, error)) {
	o.World.Look(func(ends Ends, err error) {
		o.l.recordResult(readingStreamInfo, err)
		done(ends, err)
	})
}

// List fetches the stream's message counts by subject, and records the outcome so that lasting failures are reported as
// a problem.
func (o monitoredWorld) List(done func(*Listing, error)) {
	o.World.List(func(list *Listing, err error) {
		o.l.recordResult(listingStream, err)
		done(list, err)
	})
}

// Since finds the first message that was stored after the given time, and records the outcome so that lasting failures
// are reported as a problem.
func (o monitoredWorld) Since(at time.Time, done func(journal.Mark, error)) {
	o.World.Since(at, func(found journal.Mark, err error) {
		o.l.recordResult(readingStream, err)
		done(found, err)
	})
}

// Read fetches messages from the stream, and records the outcome so that lasting failures are reported as a problem.
func (o monitoredWorld) Read(r queue.Read, done func([]*queue.Message, bool, error)) {
	o.World.Read(r, func(messages []*queue.Message, complete bool, err error) {
		o.l.recordResult(readingStream, err)
		done(messages, complete, err)
	})
}

// Remove deletes finished messages from the stream, and records the outcome so that lasting failures are reported as a
// problem.
func (o monitoredWorld) Remove(op journal.Op, done func(error)) {
	o.World.Remove(op, func(err error) {
		o.l.recordResult(cleaningStream, err)
		done(err)
	})
}
