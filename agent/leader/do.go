package leader

import (
	"github.com/fairlead/fairlead/agent/journal"
	"github.com/fairlead/fairlead/agent/queue"
)

// do carries out a request of an operator or a publisher.
func (l *leader) do(d *Do, reply func(*Answer)) {
	switch {
	case d.Room != nil:
		if l.cleaning { // there will be some in a moment
			l.waiting = append(l.waiting, func() { reply(l.answer(Answer{})) })
			return
		}
		l.rooms = append(l.rooms, &roomFor{Room: *d.Room, reply: reply})
		l.makeRoom()
	case d.Numbers != nil:
		l.numbers(*d.Numbers, l.withDelayed(d, reply))
	case d.Progress != nil:
		l.noteProgress(d.Progress)
		reply(l.answer(Answer{}))
	case d.Jobs != nil && l.q.Indexing():
		l.w.After(noticePause, l.unless(func() { l.do(d, reply) }))
	case d.Jobs != nil:
		l.tracked().Ask(d.Jobs, func(result []byte) { reply(l.answer(Answer{Jobs: result})) })
	case d.Standings != nil:
		l.standings(d.Standings, reply)
	case d.Delays != nil:
		l.delays(d.Delays, reply)
	case d.Tenant != nil:
		l.tenant(d.Tenant, reply)
	case d.Locks:
		l.permit(locksFeature, Answer{Locks: true}, reply)
	case d.Plan != nil && d.Unassigned:
		plan, from := l.q.UnassignedPlan(*d.Plan)
		reply(l.answer(Answer{Plan: plan, PlanFrom: from}))
	case d.Plan != nil: // after all that can be Optional
		reply(l.answer(Answer{Plan: l.q.PlanOf(*d.Plan)}))
	case d.Peek != nil && d.Peek.Sure:
		l.whenCounted(reply, func(Ends) { l.peek(d.Peek, 0, nil, reply) })
	case d.Peek != nil:
		l.peek(d.Peek, 0, nil, reply)
	case d.Newest != nil:
		newest := l.q.IDs(l.w.Now()).Newest(*d.Newest)
		reply(l.answer(Answer{Newest: &newest}))
	case d.Where > 0:
		l.readOne(d.Where, func(m *queue.Message) {
			var found journal.Newest
			if m != nil && m.Replaces != nil {
				found = m.Replaces.Newest
				found.Seq, found.Line, found.Handle = m.Seq, m.Line, m.Delayed
			} else if m != nil {
				found = journal.Newest{Seq: m.Seq, Line: m.Line, Since: m.Stored}
			}
			reply(l.answer(Answer{Newest: &found}))
		})
	case d.Replace != nil:
		l.newer = append(l.newer, replacing{d.Replace, reply})
	case d.Purge != nil:
		l.purge(d.Purge, reply)
	}
}

// readOne reads a message by its sequence, and repeats that until the stream answers. nil means that there is none.
func (l *leader) readOne(seq uint64, then func(*queue.Message)) {
	l.w.Read(queue.Read{From: seq, Max: 1}, func(m []*queue.Message, complete bool, err error) {
		switch {
		case l.stopped():
		case err == nil && len(m) > 0:
			then(m[0])
		case err == nil && complete:
			then(nil)
		default:
			l.w.After(l.m.pause(), l.unless(func() { l.readOne(seq, then) }))
		}
	})
}
