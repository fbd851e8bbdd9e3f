package clienttest

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// worker is a process that has a session. Agent.mu guards it.
type worker struct {
	api.Worker
	name  string
	slots map[string]int // by session
}

// joinWorkerLocked returns the worker that the headers of a new session name, or a new one.
func (a *Agent) joinWorkerLocked(h http.Header) *worker {
	w := &worker{name: h.Get(api.HeaderProcess), slots: map[string]int{}}
	for _, known := range a.workers {
		if w.name != "" && known.name == w.name {
			return known
		}
	}
	w.Host, _ = url.PathUnescape(h.Get(api.HeaderHost))
	w.PID, _ = strconv.Atoi(h.Get(api.HeaderPID))
	w.Jobs = []api.WorkerJob{}
	return w
}

// count adds a settlement to the worker's totals. It does nothing on a nil receiver.
func (w *worker) count(result api.Result, status api.Status) {
	switch {
	case w == nil || status != api.StatusOK:
	case result == api.Ack:
		w.Acks++
	case result == api.Nack || result == api.Reject:
		w.Failures++
	}
}

// listWorkers lists the workers with their unfinished jobs. It reports no durations.
func (a *Agent) listWorkers(http.ResponseWriter, *http.Request, []string) (any, *api.Error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	shown := map[*worker]*api.Worker{}
	for session, w := range a.workers {
		shown[w] = cmp.Or(shown[w], new(w.Worker))
		shown[w].Slots += w.slots[session]
	}
	for _, q := range a.queues {
		for _, m := range q.messages {
			if w := shown[a.workers[m.session]]; w != nil && m.taken && !m.finished {
				w.Jobs = append(w.Jobs, api.WorkerJob{Queue: q.name(), Seq: m.Seq, Key: m.Key, ID: m.ID, Kind: m.Kind, Attempt: m.Attempt})
			}
		}
	}
	list := api.WorkerList{Workers: []api.Worker{}}
	byHost := func(x, y *api.Worker) int { return cmp.Or(cmp.Compare(x.Host, y.Host), cmp.Compare(x.PID, y.PID)) }
	for _, w := range slices.SortedFunc(maps.Values(shown), byHost) {
		w.Running, w.Jobs = len(w.Jobs), w.Jobs[:min(len(w.Jobs), api.MaxWorkerJobs)]
		list.Workers = append(list.Workers, *w)
	}
	return list, nil
}
