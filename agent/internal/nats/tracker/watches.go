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

func (w *watch) concerns(key string) bool { return w.key == nil || *w.key == key }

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
	who := waiter{q.Watch.Inbox, q.Watch.Waiter}
	w := ws.all[who]
	if w == nil {
		w = &watch{waiter: who, id: q.ID, key: q.Key, seqs: map[uint64]bool{}}
		ws.all[who] = w
		if q.ID != "" {
			enlist(ws.byID, q.ID, w)
		}
	}
	w.until = now.Add(q.Watch.For)
	return w
}

// follow adds an unfinished job to a watch, which may be nil or over.
func (ws *watches) follow(w *watch, seq uint64) {
	if w != nil && ws.all[w.waiter] == w {
		w.seqs[seq] = true
		enlist(ws.bySeq, seq, w)
	}
}

// entered lets those who wait for an id follow a job that has entered the queue.
func (ws *watches) entered(seq uint64, id, key string) {
	for w := range ws.byID[id] {
		if w.concerns(key) {
			ws.follow(w, seq)
		}
	}
}

// answered ends a watch whose query has found, in a single result, that there is nothing to wait for.
func (ws *watches) answered(w *watch, q *Query, r *Result) {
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
	unlist(ws.byID, w.id, w)
	for seq := range w.seqs {
		unlist(ws.bySeq, seq, w)
	}
}

func enlist[K comparable](lists map[K]watchSet, key K, w *watch) {
	if lists[key] == nil {
		lists[key] = watchSet{}
	}
	lists[key][w] = true
}

func unlist[K comparable](lists map[K]watchSet, key K, w *watch) {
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
	told := slices.Collect(maps.Keys(ws.bySeq[job.Seq]))
	delete(ws.bySeq, job.Seq)
	for w := range ws.byID[job.ID] {
		if w.concerns(job.Key) && !w.seqs[job.Seq] {
			told = append(told, w)
		}
	}
	if len(told) == 0 {
		return
	}
	short := history.Shortened(*job)
	short.Queue, short.Output = t.name, nil
	for _, w := range told {
		delete(w.seqs, job.Seq)
		own := short
		own.ID = cmp.Or(own.ID, w.id) // the leader may not have read the job
		t.tell(w, &own)
	}
}

// tell sends a notice later, because the queue may be in the middle of a decision.
func (t *Tracker) tell(w *watch, job *api.Job) {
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
