package lanes

import (
	"context"

	"github.com/fairlead/fairlead/internal/core/storage"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// maxExcess limits how many of a tenant's jobs one request asks the leader to evict.
const maxExcess = 1024

// hasCredit reports whether the write may be sent without asking NATS about its tenant's share. If not, the write waits
// in its tenant's list, although nothing has refused it yet.
func (p *Path) hasCredit(w *write) (ok bool) {
	if w.rules.Share == 0 {
		return true
	}
	if w.mustLeaveReserve() && p.Meter.LastSeen().FreeForNewWork() < 0 {
		return false
	}
	w.permit, ok = p.Meter.Try(w.ticket.lane, w.size(), w.rules.Share)
	return ok
}

// mustLeaveReserve reports whether the write may not use the room that is kept for the publishes of running jobs. A ring
// needs no such room, because it evicts.
func (w *write) mustLeaveReserve() bool { return w.rules.Share == storage.AtShare && !w.rules.Evict }

// isWithinShare reports whether the write's tenant may store it. It can block. A possible duplicate is always sent,
// because a refusal must not deny a stored job, and a ring must not evict for it.
func (p *Path) isWithinShare(w *write) (ok bool) {
	if w.rules.Share == 0 {
		return true
	}
	reason := wire.FullShare
	if w.permit, ok = p.Meter.Admit(w.ticket.lane, w.size(), w.rules.Share); ok && w.mustLeaveReserve() {
		hadRoom := func(s storage.Store) bool { return s.FreeForNewWork()+w.size() >= 0 } // the permit counts as used
		reason, ok = wire.FullBytes, p.Meter.Satisfies(context.Background(), hadRoom)
	}
	if ok || !p.WouldBeNew(w.msg) {
		return true
	}
	w.permit.Done()
	w.full = &wire.FullError{Reason: reason, ByCount: reason == wire.FullShare && p.Meter.IsByCount(w.ticket.lane, w.rules.Share)}
	return false
}

// sendUnrefused sends the writes at the front of a batch that have waited only for a credit, and returns the others. It
// does not wait for answers, so that the list empties although the publisher keeps going.
func (p *Path) sendUnrefused(batch []*write) []*write {
	for len(batch) > 0 && batch[0].rules.Share != 0 && batch[0].full == nil && p.isWithinShare(batch[0]) {
		p.sendOrEnqueue(batch[0])
		batch = batch[1:]
	}
	return batch
}
