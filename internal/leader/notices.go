package leader

import (
	"time"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// minRestartTime is a lower bound on the time that a NATS server needs to restart. For this long after a notice of a
// new message, the leader can assume that the stream has lost no writes.
const minRestartTime = 100 * time.Millisecond

// noticeTracker follows the notifications of newly stored messages, to detect that the stream might have lost its
// newest writes. The zero value has seen no notification.
//
// A stream that has lost writes reuses their sequences. The leader detects that by comparing the stream with the
// sequence and stored time of the newest message that the journal has recorded. So the leader must not record a newer
// message after such a loss, because that would overwrite the evidence before the leader has stepped down.
type noticeTracker struct {
	last       journal.Mark
	extendedAt time.Time // when a notice last extended the known messages
	// The queue has been shown every message in the range [first, next).
	first, next uint64
	unverified  bool // notices may have been missed since the stream was last checked
}

// record notes the sequence and stored time from the notification of a new message. It reports whether they prove that
// the stream has lost messages and is reusing their sequences. The second argument identifies the newest message that
// the journal has recorded.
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

// isFlowing reports whether a notification of a new message has arrived within the last minRestartTime. If so, the
// server cannot have restarted and lost writes since. The leader can then trust new messages that a read returns, even
// before their notifications arrive.
func (n *noticeTracker) isFlowing(now time.Time) bool { return now.Sub(n.extendedAt) < minRestartTime }

// markAdmitted records that the leader is passing the newly stored message seq to the queue. The tracker remembers only
// the latest run of consecutive sequences.
func (n *noticeTracker) markAdmitted(seq uint64) {
	if seq != n.next {
		n.first = seq
	}
	n.next = seq + 1
}

func (n *noticeTracker) wasAdmitted(seq uint64) bool { return n.first <= seq && seq < n.next }
