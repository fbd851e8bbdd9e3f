package selection

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

var groupIDPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

// Read sets the fields of q that the parameters state, since, until, reason, error, group and slowest give. Durations count
// back from now. It returns an error if a value is invalid, or contradicts the other fields of q, so set those first.
//
// An empty error or group is invalid, because it probably comes from an unset variable and would select every job.
func Read(q *api.JobQuery, parameters url.Values, now time.Time) (err error) {
	q.Reason, q.Error, q.Group = parameters.Get("reason"), parameters.Get("error"), parameters.Get("group")
	if q.State, err = readState(parameters.Get("state")); err != nil {
		return err
	}
	if q.Since, err = readTime(parameters, "since", now); err != nil {
		return err
	}
	if q.Until, err = readTime(parameters, "until", now); err != nil {
		return err
	}
	if parameters.Has("slowest") {
		n, err := parse.Int(parameters.Get("slowest"))
		if err != nil || n < 1 || n > api.MaxJobsPage {
			return fmt.Errorf("the parameter slowest=%.64q is not valid: use a number from 1 to %d", parameters.Get("slowest"), api.MaxJobsPage)
		}
		q.Slowest = int(n)
	}
	switch {
	case q.Reason != "" && !slices.Contains(api.DeadReasons(), q.Reason):
		return UnknownReason(q.Reason)
	case parameters.Has("error") && q.Error == "":
		return errors.New(`the "error" filter is empty: give a part of the error's text, or leave the filter out`)
	case parameters.Has("group") && !groupIDPattern.MatchString(q.Group):
		return fmt.Errorf("group=%.64q is not the id of a group: use an id from the summary of dead letters", q.Group)
	}
	return checkCombination(q)
}

// UnknownReason returns the error for a filter whose reason is not one of [api.DeadReasons].
func UnknownReason(reason string) error {
	return fmt.Errorf(`the reason %.64q is unknown: use one of %s. To select by the text of the error, use the "error" filter`, reason, strings.Join(api.DeadReasons(), ", "))
}

func readState(text string) (api.JobState, error) {
	switch state := api.JobState(strings.ToLower(text)); {
	case state == "canceled":
		return api.JobCancelled, nil
	case state == "" || state == api.JobPaused || state.Valid():
		return state, nil
	}
	states := strings.ReplaceAll(strings.Trim(fmt.Sprint(append(api.JobStates(), api.JobPaused)), "[]"), " ", ", ")
	return "", fmt.Errorf("state=%.64q is not a job state: use one of %s", text, states)
}

func readTime(parameters url.Values, name string, now time.Time) (time.Time, error) {
	if !parameters.Has(name) {
		return time.Time{}, nil
	}
	at, err := parse.TimeOrAgo(parameters.Get(name), now)
	if err != nil {
		return at, fmt.Errorf("%s=%.64q: %w", name, parameters.Get(name), err)
	}
	return at, nil
}

func checkCombination(q *api.JobQuery) error {
	hasPeriod, unfinished := !q.Since.IsZero() || !q.Until.IsZero(), q.State != "" && !q.State.Ended()
	switch {
	case q.Wait > 0 && (q.ID == "" || q.State != ""):
		return errors.New("the wait parameter needs an id, and cannot be combined with the state parameter. To wait for a job to end, give its id and leave out the state")
	case hasPeriod && unfinished:
		return fmt.Errorf("since and until select jobs by the time of their end, but a %s job has not ended: use a state such as done, or none", q.State)
	case hasPeriod && q.Wait > 0:
		return errors.New("since and until select jobs that have ended, so they cannot be combined with wait")
	case q.Wait > 0 && (q.Reason != "" || q.Error != "" || q.Group != "" || q.Slowest > 0):
		return errors.New("reason, error, group and slowest cannot be combined with wait")
	case !q.Until.IsZero() && q.Since.After(q.Until):
		return fmt.Errorf(`the "since" time (%s) is after the "until" time (%s), so nothing can match`, q.Since.UTC().Format(time.RFC3339), q.Until.UTC().Format(time.RFC3339))
	case q.Slowest > 0 && unfinished:
		return fmt.Errorf("slowest compares jobs that have ended, but a %s job has not: use a state such as done, or none", q.State)
	case q.Slowest > 0 && (q.After != "" || q.Max > 0):
		return errors.New("slowest gives one page of that many jobs, so it cannot be combined with max or after")
	}
	return nil
}
