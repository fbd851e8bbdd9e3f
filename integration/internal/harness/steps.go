package harness

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
)

// StepStream is the stream that stores the steps of the queue "q".
const StepStream = "FL_STEPS_q"

// TryStep stores a step of a delivered job. It returns the status and the value of the response, or the API's error.
func (a *Agent) TryStep(d api.Delivery, name, value string) (status int, stored string, refusal *api.Error) {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPut, "/v1/messages/"+d.Token+"/steps/"+url.PathEscape(name), []byte(value))
	if err != nil {
		a.T.Fatalf("step %s: %v", name, err)
	}
	if answer.StatusCode >= http.StatusBadRequest {
		return answer.StatusCode, "", a.DecodeError(answer, text)
	}
	return answer.StatusCode, strings.TrimSpace(string(text)), nil
}

// Step stores a step of a delivered job, and fails the test unless the step is new.
func (a *Agent) Step(d api.Delivery, name, value string) {
	a.T.Helper()
	if status, stored, refusal := a.TryStep(d, name, value); status != http.StatusCreated {
		a.T.Fatalf("step %s: status %d, value %.100s, error %v", name, status, stored, refusal)
	}
}

// Steps returns the stored steps of a delivered job in the form "name=value name=value".
func (a *Agent) Steps(d api.Delivery) string {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodGet, "/v1/messages/"+d.Token+"/steps", nil)
	if err != nil || answer.StatusCode != http.StatusOK {
		a.T.Fatalf("steps: %v %s %s", err, StatusText(answer), text)
	}
	var steps []api.Step
	for line := range bytes.Lines(text) {
		var step api.Step
		if err := json.Unmarshal(line, &step); err != nil || step.At.IsZero() {
			a.T.Fatalf("steps: %v in %s", err, line)
		}
		steps = append(steps, step)
	}
	return StepsText(steps)
}

// StepsText returns steps in the form "name=value name=value".
func StepsText(steps []api.Step) string {
	words := make([]string, len(steps))
	for i, step := range steps {
		words[i] = step.Name + "=" + string(step.Value)
	}
	return strings.Join(words, " ")
}

// GivesWay asks whether a delivered job should give up its slot.
func (a *Agent) GivesWay(d api.Delivery) bool {
	a.T.Helper()
	answer, text, err := a.Call(a.HTTP, http.MethodPost, "/v1/messages/"+d.Token+"/give-way", nil)
	var body api.GiveWay
	if err != nil || answer.StatusCode != http.StatusOK || json.Unmarshal(text, &body) != nil {
		a.T.Fatalf("give-way: %v %s %s", err, StatusText(answer), text)
	}
	return body.GiveWay
}
