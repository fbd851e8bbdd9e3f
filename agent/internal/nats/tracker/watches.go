package tracker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/internal/core/history"
)

// waiter names a caller that waits at some agent.
type waiter struct {
	inbox  string
	number uint64
}

// watch is a waiter's interest in jobs. It begins before its query reads anything, so no end falls between the answer and the watch.
type watch struct {
	waiter
	until time.Time
	id    string // "" for a watch by sequence
	key   *string
	seqs  map[uint64]bool // the unfinished jobs that it is known to concern
}

func (w *watch) matchesTenant(key string) bool { return w.key == nil || *w.key == key }

// watchSet holds the watches of one job or id. They are told in any order.
type watchSet map[*watch]bool

// watches finds who waits for a job.
type watches struct {
	all     map[waiter]*watch
	bySeq   map[uint64]watchSet
	byID    map[string]watchSet // for delayed jobs, which have no sequence yet
	notices []*nats.Msg         // about to wait for the journal
}

func newWatches() watches {
	return watches{all: map[waiter]*watch{}, bySeq: map[uint64]watchSet{}, byID: map[string]watchSet{}}
}

// begin returns the watch of a query; nil if it asks for none.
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

// follow adds an unfinished job to a watch, which may be nil or over.
func (ws *watches) follow(w *watch, seq uint64) {
	if w != nil && ws.all[w.waiter] == w {
		w.seqs[seq] = true
		addWatch(ws.bySeq, seq, w)
	}
}

// followNewJob lets those who wait for an id follow a job that has entered the queue.
func (ws *watches) followNewJob(seq uint64, id, key string) {
	for w := range ws.byID[id] {
		if w.matchesTenant(key) {
			ws.follow(w, seq)
		}
	}
}

// removeIfDone ends a watch whose query has found, in a single result, that there is nothing to wait for.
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

// notify tells those who wait for a job that it has ended, once the journal says so.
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
		own.ID = cmp.Or(own.ID, w.id) // the leader may not have read the job
		t.queueNotice(w, &own)
	}
}

// queueNotice sends a notice later, because the queue may be in the middle of a decision.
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
				_ = t.Wire.NC.PublishMsg(m) // a lost connection ends the term, and then every waiter asks again
			}
		})
	})
}
