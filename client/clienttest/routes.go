package clienttest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// A handler serves one API route. It returns the value to send as JSON, or nil if it has written the response itself.
// names holds the path parameters in order, such as a queue's name and then a tenant's key.
type handler func(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error)

// routes returns the handlers by HTTP method and path pattern. q is the queue that the request's path names, or nil.
func (a *Agent) routes(q *queue) map[string]handler {
	return map[string]handler{
		"POST queues/*/messages":           q.publish,
		"POST queues/*/batch":              q.batch,
		"POST capsules/*/pull":             a.pull,
		"POST events/*":                    a.emit,
		"POST settle":                      a.settleAll,
		"GET messages/*/steps":             a.listSteps,
		"PUT messages/*/steps/*":           a.putStep,
		"POST messages/*/give-way":         a.giveWay,
		"POST messages/*/steps/*/charge":   a.chargeStep,
		"POST messages/*/signals/*/wait":   a.waitForSignal,
		"POST queues/*/signals/*":          q.signal,
		"GET session":                      a.session,
		"POST session/*/stop":              func(http.ResponseWriter, *http.Request, []string) (any, *api.Error) { return nil, nil },
		"GET status":                       a.status,
		"GET overview":                     a.overview,
		"GET workers":                      a.listWorkers,
		"GET queues":                       a.listQueues,
		"GET queues/*":                     q.describe,
		"GET queues/*/peek":                q.peek,
		"GET queues/*/delayed":             q.listDelayed,
		"DELETE queues/*/delayed/*":        q.cancelDelayed,
		"POST queues/*/pause":              q.pause,
		"POST queues/*/resume":             q.pause,
		"POST queues/*/wake":               q.wake,
		"POST queues/*/rerun":              q.rerun,
		"POST queues/*/rerun/*":            q.rerunMany,
		"POST queues/*/purge":              q.purge,
		"POST queues/*/kinds/*/pause":      q.pauseKind,
		"POST queues/*/kinds/*/resume":     q.pauseKind,
		"POST queues/*/keys/*/pause":       q.pause,
		"POST queues/*/keys/*/resume":      q.pause,
		"POST queues/*/keys/*/purge":       q.purge,
		"GET queues/*/keys/*/weight":       q.weight,
		"PUT queues/*/keys/*/weight":       q.weight,
		"DELETE queues/*/keys/*/weight":    q.weight,
		"GET queues/*/keys/*":              q.tenant,
		"GET queues/*/keys/*/plan":         q.plan,
		"PUT queues/*/keys/*/plan":         q.plan,
		"DELETE queues/*/keys/*/plan":      q.plan,
		"POST queues/*/keys/*/erase":       q.erase,
		"PUT keys/*/plan":                  a.planInAllQueues,
		"DELETE keys/*/plan":               a.planInAllQueues,
		"GET queues/*/jobs":                q.jobs,
		"GET queues/*/jobs/*":              q.job,
		"POST queues/*/jobs/*":             q.changeJobs,
		"GET queues/*/schedules":           q.listSchedules,
		"PUT queues/*/schedules/*":         q.setSchedule,
		"GET queues/*/schedules/*":         q.schedule,
		"DELETE queues/*/schedules/*":      q.schedule,
		"POST queues/*/schedules/*/run":    q.runSchedule,
		"POST queues/*/schedules/*/pause":  q.pauseSchedule,
		"POST queues/*/schedules/*/resume": q.pauseSchedule,
		"POST topics/*":                    a.broadcast,
		"GET topics/*":                     a.subscribe,
		"POST queues/*/cancel":             q.cancelJobs,
		"POST drain":                       a.drain,
		"POST dashboard": func(http.ResponseWriter, *http.Request, []string) (any, *api.Error) {
			return api.DashboardLink{URL: "http://127.0.0.1:9465/enter/secret"}, nil
		},
	}
}

// serve routes a request to its handler and writes the response. It does not use http.ServeMux, which would remove an
// empty tenant key from the path.
func (a *Agent) serve(w http.ResponseWriter, r *http.Request) {
	words := strings.Split(strings.TrimPrefix(r.URL.EscapedPath(), "/v1/"), "/")
	var names []string
	for i := 1; i < len(words); i += 2 {
		name, _ := url.PathUnescape(words[i])
		names, words[i] = append(names, name), "*"
	}
	var q *queue
	var unknown *api.Error
	if words[0] == "queues" && len(names) > 0 {
		q, unknown = a.findQueue(names[0])
	}
	state, fault := api.StateActive, (*api.Error)(nil)
	a.update(func() {
		a.requests++
		if a.draining {
			state = api.StateDraining
		}
		if words[0] != "status" {
			fault = a.broken
		}
	})
	w.Header().Set(api.HeaderState, state)
	w.Header().Set("Content-Type", api.TypeJSON)
	answer := a.routes(q)[r.Method+" "+strings.Join(words, "/")]
	var out any
	if strings.HasSuffix(r.URL.Path, "/jobs/wait") { // not supported, so the client uses one connection per wait
		answer = nil
		w.Header().Set("Connection", "close")
		_ = http.NewResponseController(w).EnableFullDuplex() // otherwise the server would first read an endless body
	}
	switch {
	case fault != nil:
	case answer == nil:
		fault = &api.Error{Code: api.CodeNotFound, Message: "this agent has no such call"}
	case unknown != nil:
		fault = unknown
	default:
		out, fault = answer(w, r, names)
	}
	if fault != nil {
		w.WriteHeader(fault.Code.HTTPStatus())
		out = api.ErrorBody{Error: fault}
	}
	if out != nil {
		_ = json.NewEncoder(w).Encode(out)
	}
}

func badRequest(err error) *api.Error {
	return &api.Error{Code: api.CodeBadRequest, Message: err.Error()}
}

// parseLevel returns the priority level with the number or name s. An empty s gives the middle level.
func (a *Agent) parseLevel(s string) (int, *api.Error) {
	if s == "" {
		return (len(a.Levels) - 1) / 2, nil
	}
	if level, err := parse.Level(s, len(a.Levels), a.Levels); err == nil {
		return level, nil
	}
	return 0, &api.Error{Code: api.CodePriority, Message: "no level is called " + strconv.Quote(s)}
}

func (q *queue) publish(w http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, badRequest(err)
	}
	level, bad := q.agent.parseLevel(r.Header.Get(api.HeaderPriority))
	if bad != nil {
		return nil, bad
	}
	key, _ := url.PathUnescape(r.Header.Get(api.HeaderKey))
	weight, _ := strconv.ParseFloat(r.Header.Get(api.HeaderWeight), 64)
	m := &Message{
		Weight: weight, Priority: level, Key: key, ID: r.Header.Get(api.HeaderID),
		ContentType: r.Header.Get("Content-Type"), DataBase64: data, Headers: map[string]string{},
	}
	if bad := m.setCostAndTimeout(r.Header.Get(api.HeaderCost), r.Header.Get(api.HeaderTimeout)); bad != nil {
		return nil, bad
	}
	if bad := m.setKindAndDedup(r.Header.Get(api.HeaderKind), r.Header.Get(api.HeaderDedup)); bad != nil {
		return nil, bad
	}
	if bad := m.setTiming(r.Header.Get(api.HeaderDelay), r.Header.Get(api.HeaderAt), r.Header.Get(api.HeaderReplace)); bad != nil {
		return nil, bad
	}
	if bad := m.readLock(r.Header); bad != nil {
		return nil, bad
	}
	for name, values := range r.Header {
		if rest, ok := strings.CutPrefix(name, api.HeaderPrefix); ok {
			m.Headers[strings.ToLower(rest)] = values[0]
		}
	}
	out := api.Published{Queue: q.name(), Priority: level, Key: key}
	out.Seq, out.Delayed, out.Duplicate = q.store(m)
	w.WriteHeader(http.StatusCreated)
	return out, nil
}

func (q *queue) batch(w http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	_ = http.NewResponseController(w).EnableFullDuplex()
	w.Header().Set("Content-Type", api.TypeNDJSON)
	lines := bufio.NewReader(r.Body)
	encoder := json.NewEncoder(w)
	for {
		line, err := lines.ReadBytes('\n')
		if line = bytes.TrimSpace(line); len(line) > 0 && (err == nil || errors.Is(err, io.EOF)) {
			_ = encoder.Encode(q.batchLine(line))
			if lines.Buffered() == 0 {
				_ = http.NewResponseController(w).Flush()
			}
		}
		if err != nil {
			return nil, nil
		}
	}
}

// batchLine stores the job in one NDJSON line of a batch, and returns the result for that line.
func (q *queue) batchLine(line []byte) api.BatchResult {
	var in api.BatchMessage
	if err := json.Unmarshal(line, &in); err != nil {
		return api.BatchResult{Error: badRequest(err)}
	}
	if in.PriorityScale != "" {
		return api.BatchResult{Error: badRequest(errors.New("the fake agent cannot resolve a priority_scale: test this job with a real agent"))}
	}
	level, bad := q.agent.parseLevel(strings.Trim(string(in.Priority), `"`))
	if bad != nil {
		return api.BatchResult{Error: bad}
	}
	var text string
	if json.Unmarshal(in.Data, &text) != nil {
		text = string(in.Data)
	}
	if in.DataBase64 != nil {
		data, err := base64.StdEncoding.DecodeString(*in.DataBase64)
		if err != nil {
			return api.BatchResult{Error: badRequest(err)}
		}
		text = string(data)
	}
	weight, _ := strconv.ParseFloat(strings.Trim(string(in.Weight), `"`), 64)
	m := &Message{
		Weight: weight, Priority: level, Key: in.Key, ID: in.ID, ContentType: in.ContentType, DataBase64: []byte(text), Headers: map[string]string{},
	}
	for name, value := range in.Headers {
		m.Headers[strings.ToLower(name)] = value
	}
	replace := strings.Trim(string(in.Replace), `"`)
	if replace == "null" {
		replace = ""
	}
	if bad := m.setTiming(in.Delay, in.At, replace); bad != nil {
		return api.BatchResult{Error: bad}
	}
	if bad := cmp.Or(m.setCostAndTimeout(strings.Trim(string(in.Cost), `"`), in.Timeout), m.setKindAndDedup(in.Kind, string(in.Dedup)), m.setLock(in.Lock, in.LockLimit)); bad != nil {
		return api.BatchResult{Error: bad}
	}
	seq, handle, duplicate := q.store(m)
	return api.BatchResult{Seq: seq, Delayed: handle, Duplicate: duplicate}
}

func (a *Agent) pull(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	from, fault := a.findCapsule(names[0])
	if fault != nil {
		return nil, fault
	}
	query := r.URL.Query()
	session := query.Get("session")
	a.mu.Lock()
	_, known := a.sessions[session]
	if slots, err := strconv.Atoi(r.Header.Get(api.HeaderSlots)); known && err == nil {
		a.workers[session].slots[session] = slots
	}
	a.mu.Unlock()
	if session != "" && !known {
		return nil, &api.Error{Code: api.CodeUnknownSession, Message: "there is no such session: open a new session with GET /v1/session"}
	}
	var settlements []api.Settlement
	if err := json.NewDecoder(r.Body).Decode(&settlements); err != nil && !errors.Is(err, io.EOF) {
		return nil, badRequest(err)
	}
	var failed []api.SettleResult
	settle := func() {
		for _, result := range a.settle(settlements) {
			if result.Status != api.StatusOK {
				failed = append(failed, result)
			}
		}
	}
	if a.SettleLate {
		defer settle()
	} else {
		settle()
	}
	limit, _ := strconv.Atoi(query.Get("max"))
	lease, err := time.ParseDuration(query.Get("lease"))
	if err != nil {
		lease = time.Minute
	}
	wait, _ := time.ParseDuration(query.Get("wait"))
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	var messages []api.Delivery
	a.waitUntil(ctx, func() bool {
		if 0 < wait && wait < a.Slow {
			return false
		}
		var draining bool
		messages, draining = a.take(from, max(limit, 1), lease, session)
		return len(messages)+len(failed) > 0 || draining
	})
	switch {
	case len(messages)+len(failed) == 0:
		w.WriteHeader(http.StatusNoContent)
	case r.Header.Get("Accept") == api.TypeNDJSON:
		writeLines(w, failed, messages)
	default:
		writeFrames(w, failed, messages)
	}
	return nil, nil
}

func writeFrames(w http.ResponseWriter, failed []api.SettleResult, messages []api.Delivery) {
	w.Header().Set("Content-Type", api.TypeFrames)
	if len(failed) > 0 {
		writeFrame(w, api.SettleFailed{SettleFailed: failed}, nil)
	}
	for _, d := range messages {
		payload := d.DataBase64
		d.DataBase64 = nil
		writeFrame(w, d, payload)
	}
}

func writeLines(w http.ResponseWriter, failed []api.SettleResult, messages []api.Delivery) {
	w.Header().Set("Content-Type", api.TypeNDJSON)
	out := json.NewEncoder(w)
	if len(failed) > 0 {
		_ = out.Encode(api.SettleFailed{SettleFailed: failed})
	}
	for _, d := range messages {
		d.Data, d.DataBase64 = api.Text(d.DataBase64)
		_ = out.Encode(d)
	}
}

func writeFrame(w io.Writer, meta any, payload []byte) {
	text, _ := json.Marshal(meta)
	frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(text)+len(payload)))
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(text)))
	_, _ = w.Write(append(append(frame, text...), payload...))
}

func (a *Agent) settleAll(_ http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	var settlements []api.Settlement
	if err := json.NewDecoder(r.Body).Decode(&settlements); err != nil {
		return nil, badRequest(err)
	}
	return api.SettleResponse{Results: a.settle(settlements)}, nil
}

// session streams events to a worker until it disconnects, and then returns the worker's running jobs to their queues.
func (a *Agent) session(w http.ResponseWriter, r *http.Request, _ []string) (any, *api.Error) {
	events := make(chan api.Event, 64)
	id := "s" + strconv.FormatInt(lastID.Add(1), 10)
	a.update(func() { a.sessions[id], a.workers[id] = events, a.joinWorkerLocked(r.Header) })
	defer a.update(func() {
		delete(a.sessions, id)
		delete(a.workers, id)
		for _, q := range a.queues {
			for _, m := range q.messages {
				if m.session == id && !m.finished {
					m.taken = false
				}
			}
		}
	})
	w.Header().Set("Content-Type", api.TypeNDJSON)
	encoder := json.NewEncoder(w)
	for e := (api.Event{Session: id}); ; {
		if encoder.Encode(e) != nil || http.NewResponseController(w).Flush() != nil {
			return nil, nil
		}
		select {
		case e = <-events:
		case <-r.Context().Done():
			return nil, nil
		}
	}
}
