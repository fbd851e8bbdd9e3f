package clienttest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// This file implements the routes for operators. Its timestamps and peer agents are fixed, made-up values.

var fixedTime = time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)

// controls holds the pauses, weights and plans that operators have set for a queue.
type controls struct {
	paused      bool
	pausedKeys  map[string]bool
	pausedKinds map[string]*api.Said
	weight      map[string]float64
	plan        map[string]string
}

// keyIn returns the tenant key among a request's path parameters, or nil if the path names only a queue.
func keyIn(names []string) *string {
	if len(names) < 2 {
		return nil
	}
	return &names[1]
}

func (q *queue) pause(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	out := api.Paused{Queue: q.name(), Key: keyIn(names), Paused: strings.HasSuffix(r.URL.Path, "/pause")}
	if out.Paused {
		out.Said = pausedBy(r)
	}
	q.agent.update(func() {
		if out.Key == nil {
			q.controls.paused = out.Paused
		} else {
			q.controls.pausedKeys[*out.Key] = out.Paused
		}
	})
	return out, nil
}

// pausedBy returns the details that are stored with the pause that r requests.
func pausedBy(r *http.Request) api.Said {
	return api.Said{Agent: "test-1", At: fixedTime, By: r.Header.Get("From"), Reason: r.URL.Query().Get("reason")}
}

func (q *queue) pauseKind(_ http.ResponseWriter, r *http.Request, names []string) (_ any, fault *api.Error) {
	out := api.Paused{Queue: q.name(), Kind: names[1], Paused: strings.HasSuffix(r.URL.Path, "/pause")}
	q.agent.update(func() {
		switch kinds := q.controls.pausedKinds; {
		case !out.Paused:
			delete(kinds, out.Kind)
		case kinds[out.Kind] == nil && len(kinds) >= api.MaxPausedKinds:
			fault = badRequest(fmt.Errorf("a queue can have at most %d paused kinds", api.MaxPausedKinds))
		default:
			out.Said = pausedBy(r)
			kinds[out.Kind] = &out.Said
		}
	})
	return out, fault
}

func (q *queue) weight(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	var body struct {
		Weight float64 `json:"weight"`
	}
	if r.Method == http.MethodPut {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || body.Weight <= 0 || body.Weight > 1000 {
			return nil, &api.Error{Code: api.CodeInvalidWeight, Message: "the weight is not valid: use a number above 0 and at most 1000"}
		}
	}
	out := api.KeyWeight{Queue: q.name(), Key: names[1], Weight: 1, From: api.WeightMessages}
	q.agent.update(func() {
		switch r.Method {
		case http.MethodPut:
			q.controls.weight[out.Key] = body.Weight
		case http.MethodDelete:
			delete(q.controls.weight, out.Key)
		}
		if weight, ok := q.controls.weight[out.Key]; ok {
			out.Weight, out.From, out.Said = weight, api.WeightOverride, api.Said{Agent: "test-1", At: fixedTime}
		}
	})
	return out, nil
}

func (q *queue) purge(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	limit, _ := strconv.Atoi(r.URL.Query().Get("max"))
	until, _ := strconv.ParseUint(r.URL.Query().Get("until"), 10, 64)
	out := api.Purged{Queue: q.name(), Key: keyIn(names), Kind: strings.TrimSpace(r.URL.Query().Get("kind"))}
	if out.Kind == "" && r.URL.Query().Has("kind") {
		return nil, badRequest(errEmptyKind)
	}
	q.agent.update(func() {
		out.Until = cmp.Or(until, uint64(len(q.messages)))
		for _, m := range q.messages {
			if m.taken || m.finished || m.Seq > out.Until || out.Key != nil && m.Key != *out.Key || out.Kind != "" && m.Kind != out.Kind {
				continue
			}
			if out.More = limit > 0 && out.Removed == limit; out.More {
				break
			}
			q.withdrawLocked(m, api.JobPurged)
			out.Removed++
		}
	})
	return out, nil
}

// drain starts draining, and waits until all running jobs are settled. It responds with 202 if the request's wait
// passes first.
func (a *Agent) drain(w http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	a.Drain()
	wait, _ := time.ParseDuration(r.URL.Query().Get("wait"))
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	if a.waitUntil(ctx, func() bool { _, inFlight := a.Waiting(); return inFlight == 0 }) {
		return map[string]string{"state": "drained"}, nil
	}
	w.WriteHeader(http.StatusAccepted)
	return map[string]string{"state": api.StateDraining}, nil
}

func (a *Agent) status(w http.ResponseWriter, _ *http.Request, _ []string) (any, *api.Error) {
	all := a.allQueues()
	_, inFlight := a.Waiting()
	a.mu.Lock()
	defer a.mu.Unlock()
	var queues []api.CapsuleQueue
	for _, q := range all {
		queues = append(queues, api.CapsuleQueue{Name: q.name(), Paused: q.controls.paused})
	}
	return &api.AgentStatus{
		Agent: "test-1", Version: "v0.0.0", State: w.Header().Get(api.HeaderState), PID: 42, StartedAt: fixedTime, UptimeSeconds: 3725,
		Broker: api.BrokerStatus{Connected: a.broken == nil, URL: "nats://127.0.0.1:4222", Server: "test 2.15.3"},
		Capsules: []api.CapsuleStatus{{
			Name: "default", Concurrency: 10, InFlight: inFlight, Pulls: 1, Demand: true,
			Queues: queues,
		}},
		Peers: []api.Peer{{Agent: "test-2", Capsule: "default", Queues: []string{a.Queue}, Demand: true, AgeSeconds: 1.2}},
	}, nil
}

// overview handles the overview route. The response has no rates, because the fake does not measure them.
func (a *Agent) overview(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	status, _ := a.status(w, r, names)
	var queues []api.QueueOverview
	for _, q := range a.allQueues() {
		queues = append(queues, api.QueueOverview{QueueSummary: q.summary(), FairShare: true})
	}
	return api.Overview{At: time.Now().UTC(), Status: status.(*api.AgentStatus), Queues: queues}, nil
}

func (a *Agent) listQueues(http.ResponseWriter, *http.Request, []string) (any, *api.Error) {
	var list api.QueueList
	for _, q := range a.allQueues() {
		list.Queues = append(list.Queues, q.summary())
	}
	return list, nil
}

func (q *queue) summary() api.QueueSummary {
	waiting, inFlight := q.counts()
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	s := api.QueueSummary{Name: q.name(), Levels: len(q.agent.Levels), Waiting: uint64(waiting), InFlight: uint64(inFlight), Paused: q.controls.paused, HeldBack: []api.HeldBack{}}
	for _, m := range q.messages {
		if !m.finished {
			s.Bytes += uint64(len(m.DataBase64))
		}
	}
	return s
}

func (q *queue) describe(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	out := api.QueueStatus{QueueSummary: q.summary(), OldestAgeSeconds: 1.5}
	for i, name := range q.agent.Levels {
		out.LevelStats = append(out.LevelStats, api.LevelStat{Priority: i, Name: name})
	}
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	for _, m := range q.messages {
		if m.finished {
			continue
		}
		i := slices.IndexFunc(out.Keys, func(k api.KeyStat) bool { return k.Key == m.Key })
		if i < 0 {
			i = len(out.Keys)
			k := api.KeyStat{Key: m.Key, Weight: m.Weight, From: api.WeightMessages, Paused: q.controls.pausedKeys[m.Key]}
			if weight, ok := q.controls.weight[m.Key]; ok {
				k.Weight, k.From = weight, api.WeightOverride
			}
			out.Keys = append(out.Keys, k)
		}
		if m.taken {
			out.Keys[i].InFlight++
			out.LevelStats[m.Priority].InFlight++
		} else {
			out.Keys[i].Waiting++
			out.LevelStats[m.Priority].Waiting++
		}
	}
	slices.SortFunc(out.Keys, func(k, l api.KeyStat) int {
		return cmp.Or(cmp.Compare(l.Waiting, k.Waiting), cmp.Compare(k.Key, l.Key))
	})
	for _, kind := range slices.Sorted(maps.Keys(q.controls.pausedKinds)) {
		out.Controls.PausedKinds = append(out.Controls.PausedKinds, api.PausedKind{Kind: kind, Said: *q.controls.pausedKinds[kind]})
	}
	out.KeysTotal = len(out.Keys)
	if limit, err := strconv.Atoi(r.URL.Query().Get("keys")); err == nil && len(out.Keys) > limit {
		out.Keys = out.Keys[:limit]
	}
	return out, nil
}

func (q *queue) peek(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	query := r.URL.Query()
	limit, err := strconv.Atoi(query.Get("max"))
	if err != nil {
		limit = 10
	}
	level, bad := q.agent.parseLevel(query.Get("priority"))
	if bad != nil {
		return nil, bad
	}
	out := api.PeekList{Messages: []api.Peeked{}}
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	for _, m := range q.messages {
		if m.taken || m.finished || len(out.Messages) == limit || query.Has("priority") && m.Priority != level || query.Has("key") && m.Key != query.Get("key") {
			continue
		}
		p := api.Peeked{Queue: q.name(), Priority: m.Priority, Key: m.Key, Seq: m.Seq, ID: m.ID, Kind: m.Kind, EnqueuedAt: m.EnqueuedAt, Headers: m.Headers}
		p.Lock, p.LockLimit = m.Lock, m.LockLimit
		p.Data, p.DataBase64 = api.Text(m.DataBase64)
		out.Messages = append(out.Messages, p)
	}
	return out, nil
}

// delayLocked records m as a delayed job, and returns its handle. The fake never delivers delayed jobs.
func (q *queue) delayLocked(m *Message) string {
	d := api.Delayed{
		Handle: fmt.Sprintf("00000000000-%012x", len(q.delayedContent)+1), At: time.Now().Add(m.delay).UTC(),
		Priority: m.Priority, Key: m.Key, ID: m.ID, Kind: m.Kind, Lock: m.Lock, LockLimit: m.LockLimit,
		Bytes: len(m.DataBase64), PublishedAt: time.Now().UTC(), Retry: m.Headers[api.RetryHeader] != "",
	}
	q.delayed, q.delayedContent[d.Handle] = append(q.delayed, d), m.Content
	return d.Handle
}

func (q *queue) listDelayed(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	limit, err := strconv.Atoi(r.URL.Query().Get("max"))
	if err != nil {
		limit = 100
	}
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	return api.DelayedList{Delayed: slices.Clone(q.delayed[:min(len(q.delayed), limit)]), Total: uint64(len(q.delayed))}, nil
}

func (q *queue) cancelDelayed(w http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	if q.endDelayedLocked(api.JobCancelled, func(d api.Delayed) bool { return d.Handle == names[1] }) == 0 {
		return nil, &api.Error{Code: api.CodeUnknownHandle, Message: "no delayed job has this handle"}
	}
	q.agent.notifyLocked()
	w.WriteHeader(http.StatusNoContent)
	return nil, nil
}
