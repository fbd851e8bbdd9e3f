package delivery

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/queue"
)

// Limits on the values in an app's settlements.
const (
	MinLease = 10 * time.Millisecond
	MaxLease = 24 * time.Hour
	// MaxReason is how many bytes of a settlement's reason are kept. A longer reason is truncated at a character
	// boundary.
	MaxReason = 4096
)

// Settlement is an app's report about one delivered job: an ack, nack, reject, snooze or extend. It is the parsed and
// validated form of an api.Settlement, which the function [Read] creates.
type Settlement struct {
	token  string
	result api.Result
	delay  time.Duration // nack or snooze; queue.Backoff means the queue's backoff
	lease  time.Duration // extend; 0 means the delivery's original lease
	reason string
	cause  api.Cause

	wholeKey   bool          // snooze all of the tenant's jobs
	wholeQueue bool          // snooze all tenants; wholeKey is set too
	cost       *int64        // nil means the cost declared at publish
	output     api.JSON      // ack
	dropped    bool          // ack: the app could not send its output
	progress   api.JSON      // extend, or a pause
	pause      journal.Pause // snooze
	room       journal.Room  // a pause for storage
	noWork     bool          // a sleep
	stop       queue.Stop    // nack; see Book.lapsed

	tooLarge string // the field that ReadEach has dropped, as in [api.SettleResult.Dropped]
	invalid  bool   // the settlement has no effect
	mistake  string // what is wrong with it; see maxMistakes
}

// toQueueSettlement converts the app's report s to the type that the queue's leader uses. It leaves the fields that
// identify the job unset.
func (s *Settlement) toQueueSettlement() queue.Settlement {
	if s.result == api.Unstarted {
		return queue.Settlement{Result: queue.Unused, Reason: queue.NotNeeded, Said: true}
	}
	return queue.Settlement{
		Result: queue.Result(s.result), Delay: s.delay, Reason: s.reason, WholeKey: s.wholeKey, WholeQueue: s.wholeQueue,
		Cost: s.cost, Output: s.output, OutputDropped: s.dropped, Pause: s.pause, Room: s.room, NoWork: s.noWork, Progress: s.progress,
		Failed: s.acksFailure(), Stop: s.stop,
	}
}

// acksFailure reports whether s ends a job whose handler has failed, usually because a framework has published a retry.
func (s *Settlement) acksFailure() bool { return s.result == api.Ack && s.cause == api.CauseError }

// Read parses and validates a list of settlements, which are an app's reports about its jobs, such as acks. It does not
// look up their tokens. On failure it returns an *api.Error that names the first invalid settlement.
func Read(list []api.Settlement) ([]Settlement, error) {
	all := make([]Settlement, 0, len(list))
	for i := range list {
		s, err := parseSettlement(&list[i])
		if err != nil {
			return nil, refuseList(i, err)
		}
		all = append(all, s)
	}
	return all, nil
}

func refuseList(i int, err error) error {
	return &api.Error{Code: api.CodeBadRequest, Message: fmt.Sprintf("no settlement in the list was applied, because settlement %d is not valid: %v", i, err)}
}

func parseSettlement(a *api.Settlement) (Settlement, error) {
	s := Settlement{token: a.Token, result: a.Result, delay: queue.Backoff, reason: a.Reason}
	if a.Token == "" {
		return s, fmt.Errorf("the token field is missing: give the token that was delivered with the job")
	}
	switch a.Result {
	case api.Ack, api.Nack, api.Reject, api.Snooze, api.Extend:
	case api.Unstarted:
		if *a != (api.Settlement{Token: a.Token, Result: a.Result}) {
			return s, errors.New(`the result "unstarted" takes no other field than the token: remove the others`)
		}
	default:
		return s, fmt.Errorf("the result %.32q is not valid: use ack, nack, reject, snooze or extend", a.Result)
	}
	if a.Delay != "" {
		if a.Result != api.Nack && a.Result != api.Snooze {
			return s, fmt.Errorf("the delay field is allowed only if the result is \"nack\" or \"snooze\", but the result is %q: remove the field", a.Result)
		}
		d, err := parse.Duration(a.Delay)
		if err != nil || d < 0 || d > parse.Horizon {
			return s, fmt.Errorf("the delay %.32q is not valid%s: use a duration such as 5s, between 0s and %s", a.Delay, parse.Detail(err), parse.HorizonText)
		}
		s.delay = d
	}
	if a.Lease != "" {
		if a.Result != api.Extend {
			return s, fmt.Errorf("the lease field is allowed only if the result is \"extend\", but the result is %q: remove the field", a.Result)
		}
		d, err := parse.Duration(a.Lease)
		if err != nil || d < MinLease || d > MaxLease {
			return s, fmt.Errorf("the lease %.32q is not valid%s: use a duration such as 60s, between %v and %v", a.Lease, parse.Detail(err), MinLease, MaxLease)
		}
		s.lease = d
	}
	if len(s.reason) > MaxReason {
		s.reason = strings.Clone(strings.ToValidUTF8(s.reason[:MaxReason], ""))
	}
	if err := s.readSnooze(a); err != nil {
		return s, err
	}
	if err := s.readPause(a); err != nil {
		return s, err
	}
	if err := s.readCause(a); err != nil {
		return s, err
	}
	err := s.readReport(a)
	return s, err
}

// readCause validates the cause, and copies it into s. Call it after readSnooze and readPause.
func (s *Settlement) readCause(a *api.Settlement) error {
	s.cause = a.Cause
	switch a.Cause {
	case "":
	case api.CauseError:
		if a.Result == api.Snooze || a.Result == api.Extend {
			return fmt.Errorf("the cause %q is allowed only in an ack, a nack or a reject: remove the field", a.Cause)
		}
	case api.CauseUnknownKind, api.CauseInvalidPayload:
		if !s.mayBePutOff() {
			return fmt.Errorf("the cause %q is allowed only in a nack, a reject or a plain snooze of one job: remove the field", a.Cause)
		}
	default:
		return fmt.Errorf("the cause %.32q is not valid: use error, unknown_kind or invalid_payload", a.Cause)
	}
	return nil
}

func (s *Settlement) readSnooze(a *api.Settlement) error {
	switch {
	case a.Result == api.Snooze && a.Delay == "":
		return errors.New("the delay field is missing: a snooze needs a delay, such as 30s")
	case a.Scope == "":
	case a.Result != api.Snooze:
		return fmt.Errorf("the scope field is allowed only if the result is \"snooze\", but the result is %q: remove the field", a.Result)
	case strings.EqualFold(a.Scope, api.ScopeKey):
		s.wholeKey = true
	case strings.EqualFold(a.Scope, api.ScopeQueue):
		s.wholeKey, s.wholeQueue = true, true
	case !strings.EqualFold(a.Scope, api.ScopeJob):
		return fmt.Errorf(`the scope %.32q is not valid. Use "job" to snooze only this job, "key" to snooze all of the tenant's jobs, or "queue" to snooze all tenants`, a.Scope)
	}
	return nil
}

// readPause validates the fields that mark a snooze as a pause, and copies them into s.
func (s *Settlement) readPause(a *api.Settlement) error {
	s.pause, s.noWork = journal.PauseOf(a.Pause), a.NoWork
	switch {
	case a.Pause != "" && s.pause == 0, s.pause == journal.ForStorage:
		return fmt.Errorf("the pause %.32q is not valid: use sleep, signal, budget, give_way or stopping", a.Pause)
	case s.pause != 0 && (a.Result != api.Snooze || s.wholeKey):
		return errors.New("the pause field is allowed only in a snooze of one job: remove the field")
	case s.pause.Protects() && s.delay != 0:
		return fmt.Errorf("the pause %q needs the delay 0s: use the pause \"sleep\" to wait", a.Pause)
	case s.noWork && !s.pause.Waits():
		return errors.New("the no_work field is allowed only with the pause \"sleep\" or \"signal\": remove the field")
	}
	return nil
}

// readReport validates the cost, output and progress that the app has reported for a job, and copies them into s.
func (s *Settlement) readReport(a *api.Settlement) (err error) {
	switch {
	case a.Cost == nil:
	case a.Result == api.Extend:
		return errors.New("the cost field is not allowed if the result is \"extend\": remove the field")
	case *a.Cost < 0 || *a.Cost > api.MaxCost:
		return fmt.Errorf("the cost %d is not valid: use a whole number from 0 to %d", *a.Cost, api.MaxCost)
	}
	s.cost = a.Cost
	if a.OutputDropped && (a.Result != api.Ack || a.Output != "") {
		return errors.New("the output_dropped field is allowed only in an ack that has no output: remove the field")
	}
	s.dropped = a.OutputDropped
	if len(a.Progress) > api.MaxProgress {
		return fmt.Errorf("the progress field has %d bytes of JSON, but the limit is %d", len(a.Progress), api.MaxProgress)
	}
	takesProgress := api.Extend
	if s.pause != 0 {
		takesProgress = api.Snooze
	}
	if s.progress, err = readJSON("progress", a.Progress, a.Result, takesProgress); err != nil {
		return err
	}
	s.output, err = readJSON("output", a.Output, a.Result, api.Ack)
	return err
}

// readJSON validates a field that holds arbitrary JSON, such as a job's output or progress. The field is allowed only
// if the app's result equals allowedWith. With any other result the field is an error, except that a JSON null counts
// as absent. The name argument is used in error messages.
func readJSON(name string, value api.JSON, result, allowedWith api.Result) (api.JSON, error) {
	switch {
	case value == "" || value == "null" && result != allowedWith:
		return "", nil
	case result != allowedWith:
		return "", fmt.Errorf("the %s field is allowed only if the result is %q, but the result is %q: remove the field", name, allowedWith, result)
	case !utf8.ValidString(string(value)) || !json.Valid([]byte(value)):
		return "", fmt.Errorf(`the %s field is not JSON in UTF-8: send a value such as {"done":3}, and put text in quotes`, name)
	}
	return value, nil
}
