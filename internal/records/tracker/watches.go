package tracker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
)

// waiter identifies a caller that is waiting for jobs to end. It consists of the inbox subject of the caller's agent,
// and the number that this agent has given the caller.
type waiter struct {
	inbox  string
	number uint64
}

// watch is a caller's subscription to be notified when certain jobs end. It is registered before the caller's query
// reads anything, so no job can end unnoticed between the query's result and the start of the subscription.
type watch struct {
	waiter
	until time.Time
	id    string // "" for a watch by sequence
	key   *string
	seqs  map[uint64]bool // the unfinished jobs that it follows
}

func (w *watch) matchesTenant(key string) bool { return w.key == nil || *w.key == key }

// watchSet holds the subscriptions that wait for the end of one job, or of the jobs with one id. They are notified in
// no particular order.
type watchSet map[*watch]bool

// watches holds the active subscriptions to the ends of jobs. It indexes them by caller, by job sequence and by job id.
type watches struct {
	all     map[waiter]*watch
	bySeq   map[uint64]watchSet
	byID    map[string]watchSet // for delayed jobs, which have no sequence yet
	notices []*nats.Msg         // notices that queueNotice has yet to send
}

func newWatches() watches {
	return watches{all: map[waiter]*watch{}, bySeq: map[uint64]watchSet{}, byID: map[string]watchSet{}}
}

// begin registers a query's subscription to the ends of its jobs, or renews the subscription if the same caller already
// has one. It returns nil if the query does not ask to be notified.
func (ws *watches) begin(q *Query, now time.Time) *watch {
	if q.Watch == nil {
		return nil
	}
	caller := waiter{q.Watch.Inbox, q.Watch.Waiter}
	w := ws.all[caller]
	if w == nil {
		w = &watch{waiter: caller, id: q.ID, key: q.Key, seqs: map[uint64]bool{}}
		ws.all[caller] = w
		if q.ID != "" {
			addWatch(ws.byID, q.ID, w)
		}
	}
	w.until = now.Add(q.Watch.For)
	return w
}

// follow makes a subscription wait for the end of the unfinished job with the given sequence. It does nothing if the
// subscription is nil or has been removed.
func (ws *watches) follow(w *watch, seq uint64) {
	if w != nil && ws.all[w.waiter] == w {
		w.seqs[seq] = true
		addWatch(ws.bySeq, seq, w)
	}
}

// unfollow undoes follow.
func (ws *watches) unfollow(w *watch, seq uint64) {
	if w != nil {
		delete(w.seqs, seq)
		removeWatch(ws.bySeq, seq, w)
	}
}

// followNewJob handles a job that has just entered the queue. Every subscription that matches the job's id and tenant
// now also waits for this job's end.
func (ws *watches) followNewJob(seq uint64, id, key string) {
	for w := range ws.byID[id] {
		if w.matchesTenant(key) {
			ws.follow(w, seq)
		}
	}
}

// removeIfDone removes a subscription to the ends of jobs if there is nothing left to wait for. That is so if the given
// result is the query's only page, and all jobs in it have ended.
func (ws *watches) removeIfDone(w *watch, q *Query, r *Result) {
	whole := q.After == Cursor{} && r.Next == nil
	if w != nil && whole && !slices.ContainsFunc(r.Found, func(f Found) bool { return f.Open }) {
		ws.remove(w)
	}
}

func (ws *watches) expire(now time.Time) {
	for _, w := range ws.all {
		if now.After(w.until) {
			ws.remove(w)
		}
	}
}

func (ws *watches) remove(w *watch) {
	if ws.all[w.waiter] != w {
		return
	}
	delete(ws.all, w.waiter)
	removeWatch(ws.byID, w.id, w)
	for seq := range w.seqs {
		removeWatch(ws.bySeq, seq, w)
	}
}

func addWatch[K comparable](lists map[K]watchSet, key K, w *watch) {
	if lists[key] == nil {
		lists[key] = watchSet{}
	}
	lists[key][w] = true
}

func removeWatch[K comparable](lists map[K]watchSet, key K, w *watch) {
	delete(lists[key], w)
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// notify sends a [Notice] to every caller that waits for the ended job. The notices go out after the journal has stored
// the job's end.
func (t *Tracker) notify(job *api.Job) {
	ws := &t.watches
	if len(ws.all) == 0 {
		return
	}
	recipients := slices.Collect(maps.Keys(ws.bySeq[job.Seq]))
	delete(ws.bySeq, job.Seq)
	for w := range ws.byID[job.ID] {
		if w.matchesTenant(job.Key) && !w.seqs[job.Seq] {
			recipients = append(recipients, w)
		}
	}
	if len(recipients) == 0 {
		return
	}
	short := history.Shortened(*job)
	short.Queue, short.Output = t.name, nil
	for _, w := range recipients {
		delete(w.seqs, job.Seq)
		own := short
		own.ID = cmp.Or(own.ID, w.id) // the leader may not have read the job's message
		t.queueNotice(w, &own)
	}
}

// queueNotice queues a [Notice] that tells one subscriber of a job's end. The queued notices are sent after the next
// journal commit. queueNotice requests that commit in a later step of the event loop, because the queue might be in the
// middle of a decision now.
func (t *Tracker) queueNotice(w *watch, job *api.Job) {
	ws := &t.watches
	ws.notices = append(ws.notices, &nats.Msg{Subject: w.inbox, Data: Encode(Notice{Waiter: w.number, Job: *job})})
	if len(ws.notices) > 1 {
		return
	}
	t.loop.Post(func() {
		notices := ws.notices
		ws.notices = nil
		t.term.Commit(func() {
			for _, m := range notices {
				// The error can be ignored: a lost connection ends the term, and every waiter then repeats its query.
				_ = t.Wire.NC.PublishMsg(m)
			}
		})
	})
}
