package leader

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/delayed"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Tracker follows individual jobs for a leader: it writes the job history, and answers queries about jobs. The leader
// calls its methods on the goroutine of the [Member], and the Tracker must run its callbacks on that goroutine too. It
// learns of each job's result from a [queue.Transition].
type Tracker interface {
	// Stored tells the tracker that m was stored in the queue's stream.
	Stored(m *queue.Message)
	// Interrupted reports that a request to JetStream has failed. The server may have restarted and lost writes.
	Interrupted()
	// Heard records that the id incarnation belongs to a run of the agent with the id agent.
	Heard(now time.Time, incarnation, agent string)
	// Secure wraps answer, the reply to settlements that were just decided, so that it waits until their outputs are
	// stored. It may change the entries of statuses.
	Secure(list []queue.Settlement, statuses []queue.Status, answer func()) func()
	// Before is called before each journal record. It calls proceed, within half a second, when the leader may write
	// the decisions made so far.
	Before(proceed func())
	// AfterStarts wraps deliver, the answer to a take that was just decided, so that it waits until the history has
	// recorded the starts of its jobs. The history and the journal are thus written in parallel. The wait lasts half a
	// second at most.
	AfterStarts(deliver func()) func()
	// DelayedEnded records the end of a delayed job in the history. It calls then once the entry is stored, or if the
	// history cannot be written.
	DelayedEnded(r delayed.Removal, then func())
	// WhenSwept calls then once the newest job with id has replaced all older jobs with that id, or after
	// [ids.SweepPatience] at the latest.
	WhenSwept(id string, then func())
	// Ask answers a query about jobs. The leader interprets neither the query nor the result.
	Ask(query []byte, reply func(result []byte))
	// Warning returns a sentence for the queue's status while the history cannot be written, or due jobs cannot enter
	// the queue. Otherwise it returns "".
	Warning() string
	// Drain tries to write the pending history now, even if a write has just failed. It calls then within half a
	// second.
	Drain(then func())
	// Stop stops the tracker at the end of the term.
	Stop()
}

// Term gives a [Tracker] access to the current leader, for one period of leadership. Use it only on the goroutine of
// the [Member].
type Term struct {
	Number int64
	Queue  *queue.Queue
	// Commit writes the queue's pending decisions to the journal, and calls then once all decisions so far are
	// confirmed. If they end delayed jobs, it also waits briefly for the removal of those jobs.
	Commit func(then func())
	// Prove makes the next Commit write a record even if there are no decisions. A deposed leader cannot write, so the
	// Commit then proves that this agent still leads.
	Prove func()
	// Progress returns the last progress that was reported for the running job seq, or "".
	Progress func(seq uint64) api.JSON
	// HasWorkers reports whether any worker serves the queue.
	HasWorkers func() bool
	// Restorable reports whether the next leader would get the acks of the record that begins now as its LastAcks, and still
	// find their messages. That record then need not wait for their entries in the history. Nil means never.
	Restorable func() bool
	LastAcks   LastAcks
}

// LastAcks lists the jobs that the last record of the earlier leaders has acked. The history may lack their ends.
type LastAcks struct {
	Ops []journal.Op
	At  time.Time // when that record was stored, by the server's clock
}

// isRestorable implements [Term.Restorable]. In a full store, the messages of acked jobs are deleted without a record.
func (l *leader) isRestorable() bool {
	return l.log.Stored() >= l.lastCleanup && !l.log.StoreFull() || l.m.isDisabled(ruleEndsBeforeCleanup)
}

// startTracker creates this leader's [Tracker], which writes the job history, if Options.Track is set. It must run
// before the queue makes any decision.
func (l *leader) startTracker() {
	if l.m.o.Track == nil {
		return
	}
	commit := func(then func()) {
		l.commitAndAwaitRemovals(then)
		l.makeProgress()
	}
	l.tracker = l.m.o.Track(Term{
		Number: l.term, Queue: l.q, Commit: commit, Prove: l.proveLeadership, Progress: l.progressOf, HasWorkers: l.hasWorkers,
		Restorable: l.isRestorable, LastAcks: LastAcks{l.recovery.records.LastAcked(), l.recovery.lastAt},
	})
}

// trackerOrNoop returns the term's tracker, or a noopTracker if there is none.
func (l *leader) trackerOrNoop() Tracker {
	if l.tracker == nil {
		return noopTracker{}
	}
	return l.tracker
}

// warning returns the warnings about lost jobs, the history, memory and room as one text, or "". These problems do
// not stop the queue, and every agent shows them in its status.
func (l *leader) warning() string {
	all := []string{l.lossWarning(), l.trackerOrNoop().Warning(), l.memoryWarning(), l.q.StepRoomWarning(), l.ringWarning()}
	return strings.Join(slices.DeleteFunc(all, func(one string) bool { return one == "" }), "; ")
}

// noopTracker is a [Tracker] that records nothing, and runs every callback at once.
type noopTracker struct{}

func (noopTracker) Stored(*queue.Message)             {}
func (noopTracker) Heard(time.Time, string, string)   {}
func (noopTracker) Before(proceed func())             { proceed() }
func (noopTracker) Ask(_ []byte, reply func([]byte))  { reply(nil) }
func (noopTracker) AfterStarts(deliver func()) func() { return deliver }
func (noopTracker) Warning() string                   { return "" }
func (noopTracker) Interrupted()                      {}
func (noopTracker) Drain(then func())                 { then() }
func (noopTracker) Stop()                             {}

func (noopTracker) DelayedEnded(_ delayed.Removal, then func()) { then() }
func (noopTracker) WhenSwept(_ string, then func())             { then() }

func (noopTracker) Secure(_ []queue.Settlement, _ []queue.Status, answer func()) func() {
	return answer
}

// handleIDStatuses tells a requester whether each of the given jobs still holds the id under which it was published.
// The reply waits until the journal has recorded all decisions on which those statuses depend.
func (l *leader) handleIDStatuses(holders []queue.Holder, reply func(*Answer)) {
	list := make([]queue.Standing, len(holders))
	for i, h := range holders {
		list[i] = l.q.IDs(l.w.Now()).StandingOf(h)
		list[i].Unread = !list[i].Superseded && l.q.Waits(h.Seq) && !l.notices.wasAdmitted(h.Seq)
	}
	l.commit(func() { reply(l.stampAnswer(Answer{Standings: list})) })
}
