package leader

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/delayed"
	"github.com/fairlead/fairlead/agent/queue"
)

// Tracker follows single jobs for a leader: it writes the history and answers questions. It is called on the member's goroutine, and
// calls back there.
type Tracker interface {
	// Stored takes the notice of a new message.
	Stored(m *queue.Message)
	// Interrupted says that JetStream did not answer: its server may have restarted, and lost writes.
	Interrupted()
	// Heard notes the name of a run of an agent.
	Heard(now time.Time, incarnation, agent string)
	// Settle is [queue.Queue.Settle].
	//
	// Deprecated: The leader settles with the queue itself, and a tracker sees each settlement in a [queue.Transition].
	Settle(now time.Time, s *queue.Settlement) queue.Status
	// Secure wraps the answer to settlements that were just decided, so that it waits for their outputs. It may change statuses.
	Secure(list []queue.Settlement, statuses []queue.Status, answer func()) func()
	// Before calls proceed when the journal may write what was decided so far, within half a second.
	Before(proceed func())
	// DelayedEnded records the end of a delayed job, and calls then when the history has it or is in trouble.
	DelayedEnded(r delayed.Removal, then func())
	// WhenSwept calls then when the newest version of an id has replaced all older jobs, within [ids.SweepPatience].
	WhenSwept(id string, then func())
	// Ask answers a query. Both are opaque to the leader.
	Ask(query []byte, reply func(result []byte))
	// Warning returns a sentence for status while the history cannot be written or due jobs cannot enter, or "".
	Warning() string
	// Drain tries to write the history now, even if that has just failed. It calls then within half a second.
	Drain(then func())
	// Stop ends the tracker with the term.
	Stop()
}

// StartRecorder is a [Tracker] whose Before does not wait until the history has the starts of jobs. The leader then holds back the
// delivery of those jobs instead, so that the history and the journal are written at the same time. It is a separate interface so that
// existing implementations of Tracker keep compiling.
type StartRecorder interface {
	// AfterStarts wraps the answer to a take that was just decided, so that it waits until the history has the starts of its jobs.
	// The wait lasts half a second at most.
	AfterStarts(deliver func()) func()
}

// Term is a leader as its tracker sees it. It is for the member's goroutine.
type Term struct {
	Number int64
	Queue  *queue.Queue
	// Commit writes the queue's decisions into the journal, and calls then when all so far are confirmed. If they end delayed jobs,
	// it also waits briefly for their removal.
	Commit func(then func())
	// Prove has the next Commit write a record in any case, which only the true leader can.
	Prove func()
	// Progress returns that of a running job, or "".
	Progress func(seq uint64) api.JSON
}

// startTracker starts the tracker, before the queue decides anything.
func (l *leader) startTracker() {
	if l.m.o.Track == nil {
		return
	}
	commit := func(then func()) {
		l.commitAndAwaitRemovals(then)
		l.makeProgress()
	}
	l.tracker = l.m.o.Track(Term{Number: l.term, Queue: l.q, Commit: commit, Prove: l.proveLeadership, Progress: l.progressOf})
}

// trackerOrNoop returns the tracker, or a stand-in that keeps nothing.
func (l *leader) trackerOrNoop() Tracker {
	if l.tracker == nil {
		return noopTracker{l.q}
	}
	return l.tracker
}

// warning returns what every agent's status should say about a queue that still serves; "" is nothing.
func (l *leader) warning() string {
	all := []string{l.lossWarning(), l.trackerOrNoop().Warning(), l.features.notice}
	return strings.Join(slices.DeleteFunc(all, func(one string) bool { return one == "" }), "; ")
}

type noopTracker struct{ *queue.Queue }

func (noopTracker) Stored(*queue.Message)            {}
func (noopTracker) Heard(time.Time, string, string)  {}
func (noopTracker) Before(proceed func())            { proceed() }
func (noopTracker) Ask(_ []byte, reply func([]byte)) { reply(nil) }
func (noopTracker) Warning() string                  { return "" }
func (noopTracker) Interrupted()                     {}
func (noopTracker) Drain(then func())                { then() }
func (noopTracker) Stop()                            {}

func (noopTracker) DelayedEnded(_ delayed.Removal, then func()) { then() }
func (noopTracker) WhenSwept(_ string, then func())             { then() }

func (noopTracker) Secure(_ []queue.Settlement, _ []queue.Status, answer func()) func() {
	return answer
}

// handleIDStatuses tells what has become of the holders of ids, once the journal has it.
func (l *leader) handleIDStatuses(holders []queue.Holder, reply func(*Answer)) {
	list := make([]queue.Standing, len(holders))
	for i, h := range holders {
		list[i] = l.q.IDs(l.w.Now()).StandingOf(h)
		list[i].Unread = !list[i].Superseded && l.q.Waits(h.Seq) && !l.notices.wasAdmitted(h.Seq)
	}
	l.commit(func() { reply(l.stampAnswer(Answer{Standings: list})) })
}

// Optional returns the request so that a leader of an older version answers it at once, with nothing, instead of staying silent: that
// leader sees only a question about a plan.
func (d Do) Optional() Do {
	d.Plan = new(string)
	return d
}
