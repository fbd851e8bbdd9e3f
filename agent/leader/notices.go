package leader

import (
	"time"

	"github.com/fairlead/fairlead/agent/journal"
)

// minRestartTime is for how long after a notice the stream is taken to be the same. No server restarts in less.
const minRestartTime = 100 * time.Millisecond

// noticeTracker follows the notices of new messages, and says when they cannot vouch for the stream.
//
// A stream that has lost its end gives sequences again. The evidence is the journal's newest mark, so that must not move past the old
// end before the term has ended. The zero value has heard nothing.
type noticeTracker struct {
	last       journal.Mark
	extendedAt time.Time // when a notice last extended the known messages
	// The queue has been shown every message from first up to and with next-1.
	first, next uint64
	unverified  bool // something may have gone unheard since the stream was last checked
}

// record takes a notice, and reports whether it proves that sequences are given again. newest is the journal's mark.
func (n *noticeTracker) record(m, newest journal.Mark) (reused bool) {
	before := n.last
	n.last = m
	switch {
	case m.Seq <= before.Seq && !m.Is(before):
		return true
	case m.Seq < newest.Seq: // a read was faster, or it is another message: the notice of the newest one will tell
		n.unverified = true
	case m.Seq == newest.Seq:
		n.unverified = false
		return !m.Is(newest)
	}
	return false
}

// isFlowing reports whether notices come so steadily that a read may run ahead of them.
func (n *noticeTracker) isFlowing(now time.Time) bool { return now.Sub(n.extendedAt) < minRestartTime }

// markAdmitted notes that the queue is shown a message.
func (n *noticeTracker) markAdmitted(seq uint64) {
	if seq != n.next {
		n.first = seq
	}
	n.next = seq + 1
}

func (n *noticeTracker) wasAdmitted(seq uint64) bool { return n.first <= seq && seq < n.next }
