package clienttest

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// Event is an event that an app has emitted.
type Event struct {
	Topic   string
	Key     string
	ID      string
	Data    []byte
	Options map[string]string // the request's Fairlead-* and Content-Type headers, by lower-case name
}

var topicForm = regexp.MustCompile(`^[\w-]+(\.[\w-]+){0,7}$`)

// notForEvents lists the publish headers that an agent refuses on an event.
var notForEvents = []string{
	api.HeaderPriority, api.HeaderPlan, api.HeaderDedup, api.HeaderKind, api.HeaderReplace,
	api.HeaderDelay, api.HeaderAt, api.HeaderTTL, api.HeaderTimeout, api.HeaderCompress,
}

// Events returns the emitted events, oldest first. The fake agent only records events. It does not turn them into jobs
// or deduplicate them.
func (a *Agent) Events() []Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.events)
}

func (a *Agent) emit(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, badRequest(err)
	}
	if !topicForm.MatchString(names[0]) || len(names[0]) > api.MaxKind {
		return nil, badRequest(fmt.Errorf("%q is not a topic: use up to 8 parts of A-Z a-z 0-9 _ - with dots between them", names[0]))
	}
	for _, name := range notForEvents {
		if r.Header.Get(name) != "" {
			return nil, &api.Error{Code: api.CodeInvalidHeader, Message: "an event cannot have the header " + name}
		}
	}
	event := Event{Topic: names[0], ID: r.Header.Get(api.HeaderID), Data: data, Options: map[string]string{}}
	event.Key, _ = url.PathUnescape(r.Header.Get(api.HeaderKey))
	for name, values := range r.Header {
		if strings.HasPrefix(name, "Fairlead-") && name != api.HeaderDelivery || name == "Content-Type" {
			event.Options[strings.ToLower(name)] = values[0]
		}
	}
	var emitted api.Emitted
	a.update(func() {
		a.events = append(a.events, event)
		emitted.Seq = uint64(len(a.events))
	})
	w.WriteHeader(http.StatusCreated)
	return emitted, nil
}
