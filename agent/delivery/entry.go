package delivery

import (
	"time"

	"github.com/fairlead/fairlead/agent/broker"
	"github.com/fairlead/fairlead/agent/loop"
	"github.com/fairlead/fairlead/agent/queue"
)

// state is where a delivery stands; see the picture in the package comment.
type state int

const (
	live      state = iota // in the app's hands
	finishing              // acked; the leader has not confirmed it yet
	returning              // nacked or rejected; not given back yet
	gone                   // settled, expired, or never written
)

// entry is one delivery. The first four fields never change. The others are guarded by the book's lock; once its app has settled it, m and
// settling stay as they are until there is an answer.
type entry struct {
	id          uint64 // in the book's memory
	token       string // of this book; or of another agent's, whose delivery was adopted
	owner       Owner
	deliveredAt instant // when it was handed out

	m       *broker.Message // nil when it is gone
	session *Session        // nil: the lease alone decides
	state   state
	// settledAt is when its app said last what became of it; 0: it has not.
	settledAt instant
	writing   bool // the answer with it is being written: nobody knows yet whether its app got it
	written   bool // from here on, losing it counts as an attempt
	// revoked is api.RevokedCancelled or api.RevokedTimeout once its app was told to stop. It stays live, and keeps its slot, until the app
	// settles it, its session ends or its lease does.
	revoked       string
	ranWithOthers bool    // its process had other jobs when it crashed or was blocked
	stoppedAt     instant // when its app was told to stop
	timeoutAt     instant // when the attempt times out; 0: never
	renewedAt     instant // when it was handed out, or last extended
	lease         time.Duration
	deadline      instant

	settler    waiter   // who waits for finishing or returning
	duplicates []waiter // who settled it again meanwhile
}

// jobKey identifies a message: its queue's stream never reuses a sequence.
type jobKey struct {
	queue string
	seq   uint64
}

func (e *entry) jobKey() jobKey { return jobKey{e.m.Queue, e.m.Seq} }

// lossResult returns how the delivery ends if it is lost: only what was written counts as an attempt.
func (e *entry) lossResult() queue.Result {
	if e.written {
		return queue.Lost
	}
	return queue.Unused
}

// orphaned reports whether a live delivery's session ended while the answer was being written.
func (e *entry) orphaned() bool { return e.session != nil && e.session.ended }

// linkLocked puts e where live deliveries are found.
func (b *Book) linkLocked(e *entry) {
	e.state = live
	b.byToken[e.token] = e
	b.byMessage[e.jobKey()] = e
	if e.session != nil {
		e.session.held[e.id] = e
	}
}

// unlinkLocked takes e out of everything but byToken.
func (b *Book) unlinkLocked(e *entry) {
	// While e was being given back, its message may have been handed out again: that entry stays.
	if b.byMessage[e.jobKey()] == e {
		delete(b.byMessage, e.jobKey())
	}
	if e.session != nil {
		delete(e.session.held, e.id)
	}
}

// decrementLocked ends e: its token is only remembered from now on.
func (b *Book) closeLocked(e *entry, f outcome, now instant) {
	b.unlinkLocked(e)
	delete(b.byToken, e.token)
	b.outcomes.record(e.id, f, now)
	// Entries of one Hand share memory: a message must not live as long as its slowest sibling.
	e.state, e.m, e.session = gone, nil, nil
}

// scheduleExpiryLocked wakes runExpiry if it would look too late for a deadline.
func (b *Book) scheduleExpiryLocked(deadline instant) {
	if deadline < b.nextExpiryCheck {
		b.nextExpiryCheck = deadline
		loop.Signal(b.wakeExpiry)
	}
}
