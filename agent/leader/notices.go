package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// minRestartTime is a lower bound on the time that a NATS server needs to restart. For this long after a notice of a
// new message, the leader can assume that the stream has lost no writes.
const minRestartTime = 100 * time.Millisecond

// noticeTracker follows the notices of new messages, to detect that the stream may have lost its newest writes. The
// zero value has seen no notice.
//
// A stream that has lost writes reuses their sequences. The leader detects that by comparing the stream with the
// journal's newest mark (a sequence and its stored time). So the mark must not advance past the lost messages before
// the term has ended, or the evidence would be gone.
type noticeTracker struct {
	last       journal.Mark
	extendedAt time.Time // when a notice last extended the known messages
	// The queue has been shown every message in the range [first, next).
	first, next uint64
	unverified  bool // notices may have been missed since the stream was last checked
}

// record takes the mark m from a notice, and reports whether it proves that the stream is reusing sequences. newest is
// the newest mark in the journal.
func (n *noticeTracker) record(m, newest journal.Mark) (reused bool) {
	before := n.last
	n.last = m
	switch {
	case m.Seq <= before.Seq && !m.Is(before):
		return true
	// Either a read was faster than this notice, or the sequence was reused. The notice for newest.Seq will decide.
	case m.Seq < newest.Seq:
		n.unverified = true
	case m.Seq == newest.Seq:
		n.unverified = false
		return !m.Is(newest)
	}
	return false
}

// isFlowing reports whether a notice of a new message has arrived within minRestartTime. If so, the server cannot have
// restarted since, and the leader may accept messages from a read before their notices arrive.
func (n *noticeTracker) isFlowing(now time.Time) bool { return now.Sub(n.extendedAt) < minRestartTime }

// markAdmitted records that the message seq is being passed to the queue. Only the latest run of consecutive sequences
// is remembered.
func (n *noticeTracker) markAdmitted(seq uint64) {
	if seq != n.next {
		n.first = seq
	}
	n.next = seq + 1
}

func (n *noticeTracker) wasAdmitted(seq uint64) bool { return n.first <= seq && seq < n.next }
