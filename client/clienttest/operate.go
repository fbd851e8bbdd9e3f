package clienttest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// What operators see and set. Times and neighbours are made up, and always the same.

var start = time.Date(2026, 11, 29, 12, 0, 0, 0, time.UTC)

// settings is what operators have set.
type settings struct {
	paused bool
	keys   map[string]bool // paused
	weight map[string]float64
	plan   map[string]string
}

// keyIn returns the key that a path names, or nil.
func keyIn(names []string) *string {
	if len(names) < 2 {
		return nil
	}
	return &names[1]
}

func (a *Agent) pause(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	out := api.Paused{Queue: a.Queue, Key: keyIn(names), Paused: strings.HasSuffix(r.URL.Path, "/pause")}
	if out.Paused {
		out.Said = api.Said{Agent: "test-1", At: start}
	}
	a.update(func() {
		if out.Key == nil {
			a.set.paused = out.Paused
		} else {
			a.set.keys[*out.Key] = out.Paused
		}
	})
	return out, nil
}

func (a *Agent) weight(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	var body struct {
		Weight float64 `json:"weight"`
	}
	if r.Method == http.MethodPut {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil || body.Weight <= 0 || body.Weight > 1000 {
			return nil, &api.Error{Code: api.CodeInvalidWeight, Message: "use a number above 0, at most 1000"}
		}
	}
	out := api.KeyWeight{Queue: a.Queue, Key: names[1], Weight: 1, From: api.WeightMessages}
	a.update(func() {
		switch r.Method {
		case http.MethodPut:
			a.set.weight[out.Key] = body.Weight
		case http.MethodDelete:
			delete(a.set.weight, out.Key)
		}
		if weight, ok := a.set.weight[out.Key]; ok {
			out.Weight, out.From, out.Said = weight, api.WeightOverride, api.Said{Agent: "test-1", At: start}
		}
	})
	return out, nil
}

func (a *Agent) purge(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	most, _ := strconv.Atoi(r.URL.Query().Get("max"))
	until, _ := strconv.ParseUint(r.URL.Query().Get("until"), 10, 64)
	out := api.Purged{Queue: a.Queue, Key: keyIn(names)}
	a.update(func() {
		out.Until = cmp.Or(until, uint64(len(a.messages)))
		for _, m := range a.messages {
			if m.taken || m.finished || m.Seq > out.Until || out.Key != nil && m.Key != *out.Key {
				continue
			}
			if out.More = most > 0 && out.Removed == most; out.More {
				break
			}
			a.withdrawLocked(m, api.JobPurged)
			out.Removed++
		}
	})
	return out, nil
}

// drain waits until apps have settled all messages, for as long as the request says.
func (a *Agent) drain(w http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	a.Drain()
	wait, _ := time.ParseDuration(r.URL.Query().Get("wait"))
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	if a.until(ctx, func() bool { _, inFlight := a.Waiting(); return inFlight == 0 }) {
		return map[string]string{"state": "drained"}, nil
	}
	w.WriteHeader(http.StatusAccepted)
	return map[string]string{"state": api.StateDraining}, nil
}

func (a *Agent) status(w http.ResponseWriter, _ *http.Request, _ []string) (any, *api.Error) {
	_, inFlight := a.Waiting()
	a.mu.Lock()
	defer a.mu.Unlock()
	return &api.AgentStatus{
		Agent: "test-1", Version: "v0.0.0", State: w.Header().Get(api.HeaderState), PID: 42, StartedAt: start, UptimeSeconds: 3725,
		Broker: api.BrokerStatus{Connected: a.broken == nil, URL: "nats://127.0.0.1:4222", Server: "test 2.15.3"},
		Capsules: []api.CapsuleStatus{{
			Name: "default", Concurrency: 10, InFlight: inFlight, Pulls: 1, Demand: true,
			Queues: []api.CapsuleQueue{{Name: a.Queue, Paused: a.set.paused}},
		}},
		Peers: []api.Peer{{Agent: "test-2", Capsule: "default", Queues: []string{a.Queue}, Demand: true, AgeSeconds: 1.2}},
	}, nil
}

// overview has no rates: nobody counts them here.
func (a *Agent) overview(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	status, _ := a.status(w, r, names)
	queues := []api.QueueOverview{{QueueSummary: a.summary(), FairShare: true}}
	return api.Overview{At: time.Now().UTC(), Status: status.(*api.AgentStatus), Queues: queues}, nil
}

func (a *Agent) queues(http.ResponseWriter, *http.Request, []string) (any, *api.Error) {
	return api.QueueList{Queues: []api.QueueSummary{a.summary()}}, nil
}

func (a *Agent) summary() api.QueueSummary {
	waiting, inFlight := a.Waiting()
	a.mu.Lock()
	defer a.mu.Unlock()
	s := api.QueueSummary{Name: a.Queue, Levels: len(a.Levels), Waiting: uint64(waiting), InFlight: uint64(inFlight), Paused: a.set.paused, HeldBack: []api.HeldBack{}}
	for _, m := range a.messages {
		if !m.finished {
			s.Bytes += uint64(len(m.DataBase64))
		}
	}
	return s
}

func (a *Agent) queue(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	out := api.QueueStatus{QueueSummary: a.summary(), OldestAgeSeconds: 1.5}
	for i, name := range a.Levels {
		out.LevelStats = append(out.LevelStats, api.LevelStat{Priority: i, Name: name})
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, m := range a.messages {
		if m.finished {
			continue
		}
		i := slices.IndexFunc(out.Keys, func(k api.KeyStat) bool { return k.Key == m.Key })
		if i < 0 {
			i = len(out.Keys)
			k := api.KeyStat{Key: m.Key, Weight: m.Weight, From: api.WeightMessages, Paused: a.set.keys[m.Key]}
			if weight, ok := a.set.weight[m.Key]; ok {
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
	out.KeysTotal = len(out.Keys)
	if most, err := strconv.Atoi(r.URL.Query().Get("keys")); err == nil && len(out.Keys) > most {
		out.Keys = out.Keys[:most]
	}
	return out, nil
}

func (a *Agent) peek(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	query := r.URL.Query()
	most, err := strconv.Atoi(query.Get("max"))
	if err != nil {
		most = 10
	}
	level, bad := a.level(query.Get("priority"))
	if bad != nil {
		return nil, bad
	}
	out := api.PeekList{Messages: []api.Peeked{}}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, m := range a.messages {
		if m.taken || m.finished || len(out.Messages) == most || query.Has("priority") && m.Priority != level || query.Has("key") && m.Key != query.Get("key") {
			continue
		}
		p := api.Peeked{Queue: a.Queue, Priority: m.Priority, Key: m.Key, Seq: m.Seq, ID: m.ID, Kind: m.Kind, EnqueuedAt: m.EnqueuedAt, Content: api.Content{Headers: m.Headers}}
		p.Data, p.DataBase64 = api.Text(m.DataBase64)
		out.Messages = append(out.Messages, p)
	}
	return out, nil
}

// delay keeps a message that was published with a delay. It never comes.
func (a *Agent) delay(m *Message, after time.Duration) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	d := api.Delayed{
		Handle: fmt.Sprintf("00000000000-%012x", len(a.later)+1), At: time.Now().Add(after).UTC(),
		Priority: m.Priority, Key: m.Key, ID: m.ID, Kind: m.Kind, Bytes: len(m.DataBase64), PublishedAt: time.Now().UTC(),
	}
	a.delayed, a.later[d.Handle] = append(a.delayed, d), m.Content
	return d.Handle
}

func (a *Agent) listDelayed(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	most, err := strconv.Atoi(r.URL.Query().Get("max"))
	if err != nil {
		most = 100
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return api.DelayedList{Delayed: slices.Clone(a.delayed[:min(len(a.delayed), most)]), Total: uint64(len(a.delayed))}, nil
}

func (a *Agent) cancelDelayed(w http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.IndexFunc(a.delayed, func(d api.Delayed) bool { return d.Handle == names[1] })
	if i < 0 {
		return nil, &api.Error{Code: api.CodeUnknownHandle, Message: "no delayed message has this handle"}
	}
	a.delayed = slices.Delete(a.delayed, i, i+1)
	w.WriteHeader(http.StatusNoContent)
	return nil, nil
}
