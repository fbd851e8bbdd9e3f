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

// updateRunning calls change, with the mutex held, for the job that is running under token.
func (a *Agent) updateRunning(token string, change func(*Message) *api.Error) (fault *api.Error) {
	a.update(func() {
		var m *Message
		if m, fault = a.runningLocked(token); fault == nil {
			fault = change(m)
		}
	})
	return fault
}

func (a *Agent) listSteps(w http.ResponseWriter, r *http.Request, names []string) (any, *api.Error) {
	var body bytes.Buffer
	fault := a.updateRunning(names[0], func(m *Message) *api.Error {
		for _, step := range m.steps {
			if !step.Signal || r.Header.Get(api.HeaderSignals) == "true" {
				_ = json.NewEncoder(&body).Encode(step)
			}
		}
		return nil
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
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, badRequest(err)
	}
	step, fault := newStep(names[1], text)
	if fault == nil && r.URL.Query().Has("cost") {
		step.Cost, fault = readStepCost(r)
	}
	if fault != nil {
		return nil, fault
	}
	var created bool
	fault = a.updateRunning(names[0], func(m *Message) (refusal *api.Error) {
		created, refusal = a.addStepLocked(m, &step)
		if created && step.Cost != nil {
			a.recordChargeLocked(m, step.Name, *step.Cost)
		}
		return refusal
	})
	if created {
		w.WriteHeader(http.StatusCreated)
	}
	return step.Value, fault
}

// newStep returns a step with the given JSON as its value, or the error with which an agent would refuse it.
func newStep(name string, text []byte) (api.Step, *api.Error) {
	var value bytes.Buffer
	switch {
	case len(name) > api.MaxStepName:
		return api.Step{}, stepTooLarge(name, "a name of %d bytes", api.MaxStepName)
	case len(text) > api.MaxStepValue:
		return api.Step{}, stepTooLarge(name, "a value of %d bytes", api.MaxStepValue)
	case !utf8.Valid(text) || json.Compact(&value, text) != nil:
		return api.Step{}, badRequest(fmt.Errorf("the value of step %q is not JSON in UTF-8", name))
	}
	return api.Step{Name: name, At: time.Now().UTC(), Value: value.Bytes()}, nil
}

// addStepLocked stores a step of m, or the outcome of a wait. If the job already has it, it copies that one to step
// instead.
func (a *Agent) addStepLocked(m *Message, step *api.Step) (created bool, _ *api.Error) {
	size := len(step.Value)
	for _, earlier := range m.steps {
		if earlier.Name == step.Name && earlier.Signal == step.Signal {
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
	if delay, err := time.ParseDuration(s.Delay); err == nil && (s.Pause == api.PauseSleep || s.Pause == api.PauseSignal) {
		m.pausedUntil = time.Now().Add(delay)
	}
}

// skipSleep moves a sleep's waking time to now, if reason is that of the snooze for that sleep. The fake delivers a
// snoozed job again at once, so the job would otherwise keep snoozing until the real time had come.
func (m *Message) skipSleep(reason string) {
	for i, step := range m.steps {
		if !step.Signal && strings.HasSuffix(reason, fmt.Sprintf("to sleep in step %q", step.Name)) {
			m.steps[i].Value, _ = time.Now().UTC().MarshalJSON()
			m.woken = true
		}
	}
}

// showSteps adds the steps and the waits to a lookup. Only unfinished and dead jobs have any. A job that is done has their log.
func (m *Message) showSteps(job *api.Job, values bool) {
	if m.outcome == api.JobDone && len(m.steps) > 0 {
		job.StepLog = &api.StepLog{Earlier: max(len(m.steps)-api.MaxLoggedSteps, 0)}
		for _, step := range m.steps[job.StepLog.Earlier:] {
			logged := api.LoggedStep{Name: step.Name, At: step.At, Signal: step.Signal, TimedOut: step.Signal && string(step.Value) == timedOut}
			job.StepLog.Steps = append(job.StepLog.Steps, logged)
		}
	}
	if m.finished && m.outcome != api.JobDead {
		return
	}
	job.Steps, job.WaitingFor = slices.Clone(m.steps), slices.Clone(m.waits)
	for i, step := range job.Steps {
		if !values {
			job.Steps[i].Value = nil
		}
		if step.Cost != nil {
			job.StepsCost += *step.Cost
		}
	}
}
