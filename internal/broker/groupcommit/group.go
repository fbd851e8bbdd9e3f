package groupcommit

import (
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/wire"
)

// group is an atomic batch in flight.
type group struct {
	id    string
	began time.Time // when its first message was sent
	open  bool      // the server has staged the first waiting write, and expects the others
}

// groupableLocked returns how many writes from the front of the waiting list can be sent as one atomic batch.
func (w *Writer) groupableLocked() int {
	most, bytes := min(len(w.waiting), w.sizer.maxGroupSize()), 0
	if w.singles > 0 { // no group can be sent yet, so only check whether there are enough
		most = min(most, w.sizer.minGroupSize())
	}
	for n, x := range w.waiting[:most] {
		bytes += wire.Size(x.msg)
		mixed := (w.sizer.OneSubject || x.PerKey || w.waiting[0].PerKey) && x.msg.Subject != w.waiting[0].msg.Subject
		if x.unknown != nil || x.isOverdue(w.stream) || bytes > w.sizer.maxGroupBytes() || mixed || !w.stream.FitsGroup(x.msg) {
			return n
		}
	}
	return most
}

// othersCanJoinLocked reports whether more writes are expected soon, and would fit into one group with those that wait.
func (w *Writer) othersCanJoinLocked(groupable int) bool {
	return groupable == len(w.waiting) && groupable < w.sizer.maxGroupSize() && w.stream.Now().Before(w.expectedUntil)
}

func (w *Writer) beginGroupLocked() *group {
	w.group = &group{id: wire.NewGroupID(), began: w.stream.Now()}
	w.sizer.ungroupable, w.expectedUntil = false, time.Time{}
	return w.group
}

// openGroupLocked returns the action that sends only the first write of a new group. That write stays at the front of
// the waiting list, and the writes that arrive before the server's answer join it.
func (w *Writer) openGroupLocked() func() {
	g, first := w.beginGroupLocked(), w.waiting[0]
	opened := func(err error) {
		if errors.Is(err, wire.ErrOutcomeUnknown) {
			markUnknown(w.stream, g.id, []*write{first}, g.began)
		}
		w.updateAndSend(func() {
			if err != nil {
				w.requeueLocked(nil, err)
				return
			}
			g.open = true
		})
	}
	return func() { w.stream.OpenGroup(g.id, first.msg, opened) }
}

// closeGroupLocked returns the action that commits the open group, with all waiting writes that fit.
func (w *Writer) closeGroupLocked() func() {
	// The server has the first write already, even if the limits have changed since.
	g, list := w.group, w.takeLocked(max(w.groupableLocked(), 1))
	g.open = false
	return func() { w.commitGroup(g, list, w.stream.CloseGroup) }
}

// commitGroup sends the writes in list as one atomic batch, and answers each with its sequence. If the batch fails, it
// queues the writes to be sent again.
func (w *Writer) commitGroup(g *group, list []*write, send func(string, []*nats.Msg, func(uint64, error))) {
	messages, bytes, callers := make([]*nats.Msg, len(list)), 0, 0
	for i, x := range list {
		messages[i] = x.msg
		bytes += wire.Size(x.msg)
		if !x.More {
			callers++
		}
	}
	send(g.id, messages, func(last uint64, err error) {
		if errors.Is(err, wire.ErrOutcomeUnknown) {
			markUnknown(w.stream, g.id, list, g.began)
		}
		if err != nil {
			w.updateAndSend(func() { w.requeueLocked(list, err) })
			return
		}
		for i, x := range list {
			x.done(wire.PubAck{Sequence: last - uint64(len(list)-1-i), Count: len(list)}, nil)
		}
		w.updateAndSend(func() {
			now := w.stream.Now()
			took := now.Sub(g.began)
			w.group = nil
			w.sizer.recordStored(len(list))
			w.sizer.recordGroupSpeed(bytes, took)
			if w.sizer.openingPays(len(list), callers, took) {
				w.expectedUntil = now.Add(w.sizer.groupTime())
			}
		})
	})
}

// requeueLocked puts the writes of a failed batch back at the front of the waiting list. If the batch failed because of
// a duplicate, it halves the batch size. After any other error, it turns batching off for a while.
func (w *Writer) requeueLocked(list []*write, err error) {
	w.group, w.waiting = nil, slices.Concat(list, w.waiting)
	if errors.Is(err, wire.ErrDuplicateInGroup) {
		w.sizer.halve(len(list))
	} else {
		w.sizer.avoidGroups()
	}
}
