package clienttest

import (
	"encoding/json"
	"io"
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
)

// subscriber is an open subscription to a topic. Unlike in a real agent, its buffer is unbounded.
type subscriber struct {
	topic string
	lines []api.TopicLine
}

func (a *Agent) broadcast(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, badRequest(err)
	}
	if len(data) > api.MaxBroadcast {
		return nil, &api.Error{Code: api.CodePayloadTooLarge, Message: "a broadcast is limited to 1 MiB"}
	}
	line := api.TopicLine{ContentType: r.Header.Get("Content-Type")}
	line.Data, line.DataBase64 = api.Text(data)
	a.update(func() {
		for s := range a.subscribers {
			if s.topic == names[0] {
				s.lines = append(s.lines, line)
			}
		}
	})
	w.WriteHeader(http.StatusNoContent)
	return nil, nil
}

func (a *Agent) subscribe(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	s := &subscriber{topic: names[0], lines: []api.TopicLine{{Subscribed: names[0]}}}
	a.update(func() { a.subscribers[s] = struct{}{} })
	defer a.update(func() { delete(a.subscribers, s) })
	w.Header().Set("Content-Type", api.TypeNDJSON)
	a.waitUntil(r.Context(), func() (gone bool) {
		a.mu.Lock()
		lines := s.lines
		s.lines = nil
		a.mu.Unlock()
		for _, line := range lines {
			gone = gone || json.NewEncoder(w).Encode(line) != nil
		}
		return gone || http.NewResponseController(w).Flush() != nil
	})
	return nil, nil
}
