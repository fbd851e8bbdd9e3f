package client

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// prefetchWindow is the time within which a worker must have finished as many jobs as it holds.
	prefetchWindow = 100 * time.Millisecond
	// A job goes back after prefetchPatience, or after one part in timeLimitShares of its time limit.
	prefetchPatience = 200 * time.Millisecond
	timeLimitShares  = 20
	// prefetchPause is how long the worker prefetches nothing after such a wait, or after a job with a lock.
	prefetchPause = time.Second
	// While jobs wait, no handler needs the next pull at once. From an allowance of batchFrom jobs for each handler, it is
	// deferred until it can ask for a job for each handler, or for as many jobs as wait. Results wait up to batchWait to travel
	// with it. With longer jobs, that would save little, and delay an urgent job for too long.
	batchFrom = 3
	batchWait = 20 * time.Millisecond
)

// Prefetch lets the worker hold up to n further jobs for each handler, so that a free handler need not wait for the agent.
// It does so only during a backlog of short jobs, and only if the agent invites it. The default is 0.
//
// A job's running time then includes its wait in the worker, and a pause or a cancel can come too late for a waiting job. A
// worker with [UntilEmpty] prefetches nothing.
func Prefetch(n int) Option { return func(w *worker) { w.buffer.perHandler = n } }

// buffer holds the jobs that wait for a handler. Only the worker's event loop uses it.
type buffer struct {
	perHandler  int // 0 if the worker does not ask for invitations
	waiting     []*job
	ends        []time.Time    // of the latest handlers
	running     map[string]int // the running handlers, by tenant
	invitation  api.Prefetch   // from the latest response
	invitedIn   *Session       // the latest session that has had one
	keepsOne    bool           // its latest invitation was api.PrefetchKeepOne
	pausedUntil time.Time
}

func (b *buffer) noteInvitation(invitation api.Prefetch, session *Session) {
	if b.invitation = invitation; invitation.Invites() {
		b.invitedIn, b.keepsOne = session, invitation == api.PrefetchKeepOne
	}
}

// noteStart and noteEnd count the handlers of a worker that asks for invitations.
func (b *buffer) noteStart(j *job) {
	if b.perHandler > 0 {
		b.running[j.Key]++
	}
}

func (b *buffer) noteEnd(j *job, now time.Time) {
	if b.perHandler == 0 {
		return
	}
	if b.running[j.Key]--; b.running[j.Key] == 0 {
		delete(b.running, j.Key)
	}
	if !j.unstarted {
		b.ends = append(b.ends, now)
	}
}

// allowance returns how many jobs may wait now.
func (w *worker) allowance(now time.Time) int {
	b := &w.buffer
	for len(b.ends) > 0 && (len(b.ends) > b.perHandler*w.concurrency || now.Sub(b.ends[0]) > prefetchWindow) {
		b.ends = b.ends[1:]
	}
	if !b.invitation.Invites() || len(b.ends) < w.concurrency || now.Before(b.pausedUntil) {
		return 0
	}
	return len(b.ends)
}

// batching returns the least number of jobs that a pull asks for, and how long a result waits for such a pull.
func (w *worker) batching(allowance int) (least int, wait time.Duration) {
	if least = min(len(w.buffer.waiting), w.concurrency, w.maxPerPull); least > 1 && allowance >= batchFrom*w.concurrency {
		return least, batchWait
	}
	return 1, linger
}

// hold lets new jobs wait for a handler, and starts those that need not.
func (w *worker) hold(jobs []*job, now time.Time) {
	b := &w.buffer
	for _, j := range jobs {
		if j.giveBackAt = now.Add(prefetchPatience); !j.TimeoutAt.IsZero() {
			j.giveBackAt = now.Add(min(prefetchPatience, j.TimeoutAt.Sub(now)/timeLimitShares))
		}
		if j.Lock != "" { // it holds its lock while it waits
			b.pausedUntil = now.Add(prefetchPause)
		}
		b.waiting = append(b.waiting, j)
		if _, isRevoked := w.earlyRevocations[j.Token]; isRevoked || j.prefetched && j.session != w.session {
			w.giveBack(j)
		}
	}
	w.startWaiting(now)
}

// nextWaiting returns the index of the job that should start, or -1. Within the queue of the oldest job, that is one of the
// highest level, then of a tenant that runs nothing here, and then the oldest. Evening out the tenants' handlers any further
// would undo their weights.
func (w *worker) nextWaiting() int {
	b, best := &w.buffer, -1
	isKept := b.keepsOne && w.running == w.concurrency-1
	for i, j := range b.waiting {
		if j.prefetched && (w.stopping || isKept && b.running[j.Key] > 0) {
			continue
		}
		if best < 0 {
			best = i
		} else if o := b.waiting[best]; j.Queue == o.Queue && (j.Priority < o.Priority || j.Priority == o.Priority && b.running[j.Key] == 0 && b.running[o.Key] > 0) {
			best = i
		}
	}
	return best
}

// startWaiting starts jobs on the free handlers, and gives back those that may wait no longer. It returns when the next one
// must go back, or the zero time.
func (w *worker) startWaiting(now time.Time) (next time.Time) {
	b := &w.buffer
	for w.running < w.concurrency {
		i := w.nextWaiting()
		if i < 0 {
			break
		}
		j := b.waiting[i]
		if j.prefetched && now.After(j.giveBackAt) { // the process has stood still, and the job may be another worker's by now
			w.giveBack(j)
			b.pausedUntil = now.Add(prefetchPause)
			continue
		}
		b.waiting = slices.Delete(b.waiting, i, i+1)
		w.markRunning(j)
		w.start([]*job{j})
	}
	for i := 0; i < len(b.waiting); {
		j := b.waiting[i]
		if w.stopping || !now.Before(j.giveBackAt) {
			w.giveBack(j)
			b.pausedUntil = now.Add(prefetchPause)
			continue
		}
		if i++; next.IsZero() || j.giveBackAt.Before(next) {
			next = j.giveBackAt
		}
	}
	return next
}

// giveBack returns a waiting job to its place in the queue.
func (w *worker) giveBack(j *job) {
	w.buffer.waiting = slices.DeleteFunc(w.buffer.waiting, func(other *job) bool { return other == j })
	w.remaining++
	j.cancel(nil)
	j.result = api.Settlement{Token: j.Token, Result: api.Unstarted}
	w.queueResult(j)
}

// forgetIfStale drops a job that was given back, unless its session is still open. The end of a session returns its jobs,
// and the next agent may not know that result.
func (w *worker) forgetIfStale(j *job) bool {
	isStale := j.result.Result == api.Unstarted && j.session != w.session
	if isStale {
		delete(w.held, j.Token)
	}
	return isStale
}

// forgetWaiting drops the jobs that no handler has started, after their session has ended.
func (w *worker) forgetWaiting() {
	for w.buffer.invitation = ""; len(w.buffer.waiting) > 0; {
		w.giveBack(w.buffer.waiting[0])
	}
	w.pending = slices.DeleteFunc(w.pending, w.forgetIfStale)
}
