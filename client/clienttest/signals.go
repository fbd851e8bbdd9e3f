package clienttest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

const timedOut = "null" // the outcome of a wait that no signal has ended

var errNullSignal = errors.New("a signal cannot be null, because that stands for a timeout: send another value")

// Signal sends a value, as JSON, to the unfinished job with the given sequence. The client's Signal works too.
func (a *Agent) Signal(queue string, seq uint64, name string, value any) error {
	text, err := json.Marshal(value)
	switch {
	case err != nil:
		return fmt.Errorf("clienttest: the value of the signal %q: %w", name, err)
	case string(text) == timedOut:
		return badRequest(errNullSignal)
	}
	return a.endWait(queue, seq, name, string(text))
}

// TimeOut lets a job's wait for the named signal time out, unless the job has that signal. The wait need not have begun.
func (a *Agent) TimeOut(queue string, seq uint64, name string) error {
	return a.endWait(queue, seq, name, timedOut)
}

func (a *Agent) endWait(queue string, seq uint64, name, value string) error {
	q, fault := a.findQueue(queue)
	if fault == nil {
		_, fault = q.endWait(url.Values{"seq": {strconv.FormatUint(seq, 10)}}, name, value)
	}
	if fault != nil {
		return fault
	}
	return nil
}

func (q *queue) signal(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	text, err := io.ReadAll(r.Body)
	value, to := cmp.Or(strings.TrimSpace(string(text)), "true"), r.URL.Query()
	switch {
	case err != nil:
		return nil, badRequest(err)
	case value == timedOut:
		return nil, badRequest(errNullSignal)
	case (to.Get("id") != "") == to.Has("seq"):
		return nil, badRequest(errors.New("the request must name one job: use ?key=acme&id=order-17, or ?seq=17"))
	}
	sent, fault := q.endWait(to, names[1], value)
	if fault == nil && !sent.Duplicate {
		w.WriteHeader(http.StatusCreated)
	}
	return sent, fault
}

// endWait stores JSON as the outcome of a wait, for the job that the parameters name.
func (q *queue) endWait(to url.Values, name, value string) (*api.Signalled, *api.Error) {
	q.agent.mu.Lock()
	defer q.agent.mu.Unlock()
	defer q.agent.notifyLocked()
	m, unknown := q.recipientLocked(to)
	outcome, invalid := newStep(name, []byte(value))
	if fault := cmp.Or(invalid, unknown); fault != nil {
		return nil, fault
	}
	outcome.Signal = true
	created, fault := q.agent.addStepLocked(m, &outcome)
	switch {
	case fault != nil:
		return nil, fault
	case string(outcome.Value) == timedOut && value != timedOut:
		return nil, &api.Error{Code: api.CodeWaitTimedOut, Message: fmt.Sprintf("the wait of job %d for the signal %q has timed out", m.Seq, name)}
	}
	if i := m.indexOfWait(name); i >= 0 {
		m.waits, m.woken = slices.Delete(m.waits, i, i+1), true
	}
	return &api.Signalled{Seq: m.Seq, Duplicate: !created}, nil
}

// recipientLocked returns the one unfinished job that a signal's parameters name.
func (q *queue) recipientLocked(to url.Values) (*Message, *api.Error) {
	matches := func(seq uint64, key, id string) bool {
		if to.Has("seq") {
			return strconv.FormatUint(seq, 10) == to.Get("seq") && (!to.Has("key") || key == to.Get("key"))
		}
		return id == textproto.TrimString(to.Get("id")) && key == to.Get("key")
	}
	found := slices.DeleteFunc(slices.Clone(q.messages), func(m *Message) bool { return m.finished || !matches(m.Seq, m.Key, m.ID) })
	delayed := 0
	for _, d := range q.delayed {
		if matches(0, d.Key, d.ID) {
			delayed++
		}
	}
	switch {
	case len(found)+delayed > 1:
		return nil, &api.Error{Code: api.CodeAmbiguousID, Message: "several unfinished jobs have this id: name the job by its seq"}
	case delayed > 0:
		return nil, &api.Error{Code: api.CodeJobDelayed, Message: "the job is still delayed: send the signal once it is due"}
	case len(found) == 0:
		return nil, &api.Error{Code: api.CodeUnknownJob, Message: "this tenant has no such unfinished job in queue " + q.name()}
	}
	return found[0], nil
}

func (a *Agent) waitForSignal(_ http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	name, text := names[1], r.URL.Query().Get("timeout")
	timeout, err := parse.Duration(text)
	if err != nil || timeout < 0 || timeout > parse.Horizon {
		return nil, badRequest(fmt.Errorf("the timeout %q is not valid: use a duration of up to %s", text, parse.HorizonText))
	}
	var answer api.SignalWait
	return &answer, a.updateRunning(names[0], func(m *Message) *api.Error {
		decided := slices.ContainsFunc(m.steps, func(s api.Step) bool { return s.Signal && s.Name == name })
		if begun := m.indexOfWait(name) >= 0; begun || !decided && timeout > 0 {
			answer.Until = time.Now().Add(timeout).UTC()
			if !begun {
				m.waits = append(m.waits, api.AwaitedSignal{Name: name, Until: answer.Until})
			}
			return nil
		}
		outcome := api.Step{Name: name, At: time.Now().UTC(), Signal: true, Value: []byte(timedOut)}
		_, fault := a.addStepLocked(m, &outcome)
		answer.TimedOut = string(outcome.Value) == timedOut
		if !answer.TimedOut {
			answer.Value = outcome.Value
		}
		return fault
	})
}

func (m *Message) indexOfWait(name string) int {
	return slices.IndexFunc(m.waits, func(w api.AwaitedSignal) bool { return w.Name == name })
}

// isParked reports whether the job does not start until one of its waits ends.
func (m *Message) isParked() bool { return m.paused == api.PauseSignal && !m.woken }
