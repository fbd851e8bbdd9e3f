package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/api"
)

// TryEmit emits an event and returns the response or the API's error. It reports a failed request as an internal error.
func (a *Agent) TryEmit(topic, payload string, headers ...string) (e api.Emitted, refused *api.Error) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/events/"+topic, []byte(payload), headers...)
	if err != nil {
		return e, &api.Error{Code: api.CodeInternal, Message: err.Error()}
	}
	if answer.StatusCode != http.StatusCreated {
		return e, a.DecodeError(answer, text)
	}
	if err := json.Unmarshal(text, &e); err != nil {
		a.T.Errorf("emit %s: %s", topic, text)
	}
	return e, nil
}

// Emit emits an event, and fails the test if the agent refuses it.
func (a *Agent) Emit(topic, payload string, headers ...string) api.Emitted {
	a.T.Helper()
	e, refused := a.TryEmit(topic, payload, headers...)
	if refused != nil {
		a.T.Errorf("emit %s: %v", topic, refused)
	}
	return e
}

// WantJobs finishes the next jobs of a queue, which must have these payloads in this order. The capsule must have the
// queue's name. A tenant's jobs run in order, so an unexpected job is noticed if it is older than the last expected
// one.
func (a *Agent) WantJobs(queue string, payloads ...string) (jobs []api.Delivery) {
	a.T.Helper()
	app := a.App(queue)
	Eventually(a.T, fmt.Sprint(queue, " has run ", payloads), 2*Timeout, func() bool {
		got, _ := app.TryPull(len(payloads)-len(jobs), time.Second)
		app.Ack(got...)
		app.Flush()
		jobs = append(jobs, got...)
		return len(jobs) == len(payloads)
	})
	if !slices.Equal(Payloads(jobs), payloads) {
		a.T.Fatalf("%s ran %q, want %q", queue, Payloads(jobs), payloads)
	}
	return jobs
}

// EmitAll emits n events whose payloads are name followed by a number, and returns the payloads.
func (a *Agent) EmitAll(topic, name string, n int) (payloads []string) {
	a.T.Helper()
	for i := range n {
		payloads = append(payloads, fmt.Sprint(name, i))
		a.Emit(topic, payloads[i])
	}
	return payloads
}

// AwaitSubscription waits until the agent's status has a subscription of the queue for which ok is true. The text what
// describes that condition.
func (a *Agent) AwaitSubscription(queue, what string, ok func(*api.Subscription) bool) {
	a.T.Helper()
	Eventually(a.T, what, Timeout, func() bool {
		var s api.AgentStatus
		a.Get("/v1/status", &s)
		return slices.ContainsFunc(s.Subscriptions, func(s api.Subscription) bool { return s.Queue == queue && ok(&s) })
	})
}

// FullSubscriber configures two queues that subscribe to events. The queue "mail" is full at three jobs.
const FullSubscriber = `
queues:
  - {name: mail, limits: {max_messages: 3}, subscribe: [orders.created]}
  - {name: audit, subscribe: ["orders.>"]}
`
