package clienttest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
)

// defaultMaxStepBytes is the default of a real queue's steps.max_bytes.
const defaultMaxStepBytes = 1 << 20

// runningLocked returns the job that is running under token, or the error for a delivery that is over.
func (a *Agent) runningLocked(token string) (*Message, *api.Error) {
	m, status := a.deliveryLocked(token)
	if status == api.StatusOK && m.revoked == api.RevokedTimeout {
		status = api.StatusExpired
	}
	if status != api.StatusOK {
		return nil, &api.Error{Code: api.Code(status), Message: "this delivery is not running"}
	}
	return m, nil
}

func (a *Agent) listSteps(w http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	var body bytes.Buffer
	var fault *api.Error
	a.update(func() {
		var m *Message
		if m, fault = a.runningLocked(names[0]); fault != nil {
			return
		}
		for _, step := range m.steps {
			_ = json.NewEncoder(&body).Encode(step)
		}
	})
	if fault != nil {
		return nil, fault
	}
	w.Header().Set("Content-Type", api.TypeNDJSON)
	w.Header().Set("Content-Length", fmt.Sprint(body.Len()))
	_, _ = w.Write(body.Bytes())
	return nil, nil
}

func (a *Agent) putStep(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	step := api.Step{Name: names[1], At: time.Now().UTC()}
	text, err := io.ReadAll(r.Body)
	var value bytes.Buffer
	switch {
	case err != nil:
		return nil, badRequest(err)
	case len(step.Name) > api.MaxStepName:
		return nil, stepTooLarge(step.Name, "a name of %d bytes", api.MaxStepName)
	case len(text) > api.MaxStepValue:
		return nil, stepTooLarge(step.Name, "a value of %d bytes", api.MaxStepValue)
	case !utf8.Valid(text) || json.Compact(&value, text) != nil:
		return nil, badRequest(fmt.Errorf("the value of step %q is not JSON in UTF-8", step.Name))
	}
	step.Value = value.Bytes()
	var created bool
	var fault *api.Error
	a.update(func() { created, fault = a.addStepLocked(names[0], &step) })
	if created {
		w.WriteHeader(http.StatusCreated)
	}
	return step.Value, fault
}

// addStepLocked stores a step of the job that is running under token. If the job has a step of that name, it copies
// that one to step instead.
func (a *Agent) addStepLocked(token string, step *api.Step) (created bool, _ *api.Error) {
	m, fault := a.runningLocked(token)
	if fault != nil {
		return false, fault
	}
	size := len(step.Value)
	for _, earlier := range m.steps {
		if earlier.Name == step.Name {
			*step = earlier
			return false, nil
		}
		size += len(earlier.Value)
	}
	switch {
	case len(m.steps) >= api.MaxSteps:
		return false, stepTooLarge(step.Name, "%d steps for a job", api.MaxSteps)
	case size > a.MaxStepBytes:
		return false, stepTooLarge(step.Name, "%d bytes for a job's steps", a.MaxStepBytes)
	}
	m.steps = append(m.steps, *step)
	return true, nil
}

func stepTooLarge(name, format string, limit int) *api.Error {
	return &api.Error{Code: api.CodePayloadTooLarge, Message: fmt.Sprintf("step %.64q exceeds the limit of "+format, name, limit)}
}

func (a *Agent) giveWay(_ http.ResponseWriter, _ *http.Request, names []string) (any, *api.Error) {
	var running api.Delivery
	a.update(func() {
		if m, fault := a.runningLocked(names[0]); fault == nil {
			running = m.Delivery
		}
	})
	return api.GiveWay{GiveWay: running.Token != "" && a.GiveWay != nil && a.GiveWay(running)}, nil
}

// recordPause notes whether the settlement s pauses the job. Only a pause keeps the job's progress.
func (m *Message) recordPause(s api.Settlement) {
	if s.Pause == "" {
		m.progress = ""
		return
	}
	m.paused, m.progress = s.Pause, cmp.Or(s.Progress, m.progress)
	if delay, err := time.ParseDuration(s.Delay); err == nil && s.Pause == api.PauseSleep {
		m.pausedUntil = time.Now().Add(delay)
	}
}

// skipSleep moves a sleep's waking time to now, if reason is that of the snooze for that sleep. The fake delivers a
// snoozed job again at once, so the job would otherwise keep snoozing until the real time had come.
func (m *Message) skipSleep(reason string) {
	for i, step := range m.steps {
		if strings.HasSuffix(reason, fmt.Sprintf("to sleep in step %q", step.Name)) {
			m.steps[i].Value, _ = time.Now().UTC().MarshalJSON()
		}
	}
}

// visibleSteps returns the steps that a lookup shows. Only unfinished and dead jobs have any.
func (m *Message) visibleSteps(values bool) []api.Step {
	if m.finished && m.outcome != api.JobDead {
		return nil
	}
	steps := slices.Clone(m.steps)
	for i := range steps {
		if !values {
			steps[i].Value = nil
		}
	}
	return steps
}
