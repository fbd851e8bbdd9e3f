package leader

import (
	"errors"

	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// unknownRequest is the answer to a request of a later release.
const unknownRequest Refusal = "unknown_request"

// ErrUnknownRequest means that the queue's leader is too old for a request. It has changed nothing.
var ErrUnknownRequest = errors.New("the queue's leader runs an older version, which does not know this request: upgrade that agent")

// handleDo routes a request from an operator or a publisher to its handler.
func (l *leader) handleDo(d *Do, reply func(*Answer)) {
	switch {
	case d.Room != nil:
		l.handleRoom(*d.Room, reply)
	case d.Numbers != nil:
		l.handleNumbers(*d.Numbers, l.withDelayedCounts(d, reply))
	case d.Progress != nil:
		l.recordProgress(d.Progress)
		reply(l.stampAnswer(Answer{}))
	case (d.Jobs != nil || d.Wake != nil || d.Failed != nil || d.Delivered != nil) && l.q.Indexing():
		l.w.After(noticePause, l.unlessStopped(func() { l.handleDo(d, reply) }))
	case d.Jobs != nil:
		l.trackerOrNoop().Ask(d.Jobs, func(result []byte) { reply(l.stampAnswer(Answer{Jobs: result})) })
	case d.Standings != nil:
		l.handleIDStatuses(d.Standings, reply)
	case d.Delays != nil:
		l.handleDelays(d.Delays, reply)
	case d.Tenant != nil:
		l.handleTenant(d.Tenant, reply)
	case d.Delivery != nil:
		l.handleDeliveryQuery(d.Delivery, reply)
	case d.Ended != nil:
		l.handleEnded(d.Ended, d.ProveUnfinished, reply)
	case d.Delivered != nil:
		l.returnUnarrived(d, reply)
	case d.Failed != nil:
		l.handleFailed(d.Failed, reply)
	case d.Storage != nil:
		l.q.ReportStorage(l.w.Now(), d.Storage)
		reply(l.stampAnswer(Answer{}))
		l.makeProgress()
	case d.Wake != nil:
		l.handleWake(*d.Wake, reply)
	case d.Steps != nil:
		l.handleSteps(d.Steps, reply)
	case d.Outcomes != nil:
		reply(l.stampAnswer(Answer{Outcomes: new(l.q.OutcomesOf(l.w.Now(), d.Outcomes.Key, d.Outcomes.Kind))}))
	case d.Peek != nil && (d.Peek.Sure || !l.q.HasListing()):
		l.whenCounted(reply, func(Ends) { l.peek(d.Peek, 0, nil, reply) })
	case d.Peek != nil:
		l.peek(d.Peek, 0, nil, reply)
	case d.Newest != nil:
		reply(l.stampAnswer(Answer{Newest: new(l.q.IDs(l.w.Now()).Newest(*d.Newest))}))
	case d.Where > 0:
		l.handleWhere(d.Where, reply)
	case d.Replace != nil:
		l.pendingVersions = append(l.pendingVersions, pendingVersion{d.Replace, reply})
	case d.Purge != nil:
		l.handlePurge(d.Purge, reply)
	case d.Plan != nil && d.Unassigned:
		plan, from := l.q.UnassignedPlan(*d.Plan)
		reply(l.stampAnswer(Answer{Plan: plan, PlanFrom: from}))
	case d.Plan != nil: // it comes last, because other requests can carry it; see Do.forPrevious
		reply(l.stampAnswer(Answer{Plan: l.q.PlanOf(*d.Plan)}))
	default:
		reply(l.stampAnswer(Answer{Refused: unknownRequest}))
	}
}

// handleRoom frees capacity for a publish that a limit has refused.
func (l *leader) handleRoom(room Room, reply func(*Answer)) {
	switch {
	case l.q.HasUpperListing(): // after the listing, the request would evict jobs for a publisher that has given up
		reply(l.stampAnswer(Answer{State: Wait}))
	case l.cleaning: // the running cleanup is about to free capacity
		l.afterCleanup = append(l.afterCleanup, func() { reply(l.roomAnswer("")) })
	default:
		l.capacityRequests = append(l.capacityRequests, &capacityRequest{Room: room, reply: reply})
		l.freeCapacity()
	}
}

// returnUnarrived returns the jobs that an ended agent has not delivered, in as many records as that takes.
func (l *leader) returnUnarrived(d *Do, reply func(*Answer)) {
	if l.q.ReturnUnarrived(l.w.Now(), d.Delivered) {
		l.commit(func() { reply(l.stampAnswer(Answer{})) })
	} else {
		l.commit(l.unlessStopped(func() { l.handleDo(d, reply) }))
	}
	l.makeProgress()
}

func (l *leader) handleWake(which queue.Wake, reply func(*Answer)) {
	woken := l.q.Wake(l.w.Now(), which)
	l.proveLeadership() // a deposed leader must not answer before its successor
	l.commit(func() { reply(l.stampAnswer(Answer{Woken: &woken})) })
	l.makeProgress()
}

// handleWhere answers with the subject and the stored time of the message seq.
func (l *leader) handleWhere(seq uint64, reply func(*Answer)) {
	l.readOne(seq, func(m *queue.Message) {
		var found journal.Newest
		if m != nil && m.Replaces != nil {
			found = m.Replaces.Newest
			found.Seq, found.Line, found.Handle = m.Seq, m.Line, m.Delayed
		} else if m != nil {
			found = journal.Newest{Seq: m.Seq, Line: m.Line, Since: m.Stored}
		}
		reply(l.stampAnswer(Answer{Newest: &found}))
	})
}

// readOne reads the message seq from the stream, and passes it to the callback. It passes nil if the stream does not
// have the message. It retries until the stream gives a definite answer.
func (l *leader) readOne(seq uint64, then func(*queue.Message)) {
	l.w.Read(queue.Read{From: seq, Max: 1}, func(m []*queue.Message, complete bool, err error) {
		switch {
		case l.isStopped():
		case err == nil && len(m) > 0:
			then(m[0])
		case err == nil && complete:
			then(nil)
		default:
			l.w.After(l.m.retryDelay(), l.unlessStopped(func() { l.readOne(seq, then) }))
		}
	})
}
