package delivery

import (
	"time"

	"github.com/fairlead/fairlead/internal/base/loop"
	"github.com/fairlead/fairlead/internal/broker"
	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/core/storage"
)

// state is the stage of a delivery's life cycle; see the diagram in the package comment.
type state int

const (
	live      state = iota // the app has the job
	finishing              // acked; the leader has not confirmed it yet
	returning              // nacked, rejected or snoozed; the leader has not confirmed it yet
	gone                   // settled, expired, or never written
)

// entry is the registry's record of one delivery of a job to an app. The first four fields never change, and Book.mu
// guards the others. Once the app has reported the job's result, the fields m and settledAt do not change until the
// queue's leader replies.
type entry struct {
	id          uint64 // the key in Book.outcomes
	token       string // issued by this registry, or by another agent if adopted
	owner       Owner
	deliveredAt instant // when the job was delivered

	m       *broker.Message // nil once the state is gone
	session *Session        // nil if only the lease limits the delivery
	state   state
	// settledAt is when the app settled the delivery, or 0 if it has not.
	settledAt instant
	writing   bool // the response is being written, so the app may or may not have the job
	written   bool // the response was written, so a loss counts as an attempt
	// revoked is api.RevokedCancelled or api.RevokedTimeout once the app has been told to stop. The delivery stays live
	// and keeps its slot, until the app settles it, its session ends or its lease expires.
	revoked       string
	ranWithOthers bool    // the worker process had other jobs when it crashed or was blocked
	stoppedAt     instant // when the app was told to stop
	timeoutAt     instant // when the attempt times out; 0 means never
	renewedAt     instant // when the job was delivered or last extended
	lease         time.Duration
	deadline      instant
	// mark is set for an adopted job whose worker has a session, and identifies that worker's process; see origin.
	mark           string
	unclaimed      bool      // the job is adopted, and its worker has not extended it here yet
	publishedRetry bool      // its handler has published a framework's retry
	retryAt        time.Time // when that retry is due; zero if it is not delayed
	followUps      storage.FollowUps
	signalledAt    time.Time // when the newest signal that the app has read was stored; zero if there is none

	settler    waiter   // the settlement that waits for the leader's reply
	duplicates []waiter // further settlements that arrived during that wait
}

// jobKey identifies a job. It is unique, because a queue's stream never reuses a sequence number.
type jobKey struct {
	queue string
	seq   uint64
}

func (e *entry) jobKey() jobKey { return jobKey{e.m.Queue, e.m.Seq} }

// lossResult returns what to tell the queue's leader if the delivery ends without an answer from the app. If the job
// was sent to the app, the result is queue.Lost, which counts as an attempt. Otherwise it is queue.Unused.
func (e *entry) lossResult() queue.Result {
	if e.written {
		return queue.Lost
	}
	return queue.Unused
}

// orphaned reports whether the session of the delivery's app has ended. For a delivery that has not ended itself, this
// is true only if the session ended while the job was being sent to the app.
func (e *entry) orphaned() bool { return e.session != nil && e.session.ended }

// linkLocked marks e as live, and adds it to the indexes by token, by job and by session.
func (b *Book) linkLocked(e *entry) {
	e.state = live
	b.byToken[e.token] = e
	b.byMessage[e.jobKey()] = e
	if e.session != nil {
		e.session.held[e.id] = e
	}
}

// unlinkLocked removes e from the indexes by job and by session. It stays in byToken.
func (b *Book) unlinkLocked(e *entry) {
	// The job may have been delivered again while e was being returned. Keep that newer entry.
	if b.byMessage[e.jobKey()] == e {
		delete(b.byMessage, e.jobKey())
	}
	if e.session != nil {
		delete(e.session.held, e.id)
	}
}

// closeLocked removes an ended delivery from all indexes, and remembers its outcome f for later requests with the same
// token.
func (b *Book) closeLocked(e *entry, f outcome, now instant) {
	b.unlinkLocked(e)
	delete(b.byToken, e.token)
	b.outcomes.record(e.id, f, now)
	// The entries of one Hand call share an allocation. Clear the pointers, so that the slowest job does not keep all
	// the others in memory.
	e.state, e.m, e.session = gone, nil, nil
}

// scheduleExpiryLocked makes sure that the expiry goroutine runs no later than deadline.
func (b *Book) scheduleExpiryLocked(deadline instant) {
	if deadline < b.nextExpiryCheck {
		b.nextExpiryCheck = deadline
		loop.Signal(b.wakeExpiry)
	}
}
