// Package period selects ended jobs by the time of their end. The agent, its dashboard and the fake agent share these rules.
package period

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// Read sets q.Since and q.Until from the parameters since and until, which are times or durations before now. It returns an
// error if they are invalid, or contradict the other fields of q.
func Read(q *api.JobQuery, parameters url.Values, now time.Time) (err error) {
	read := func(name string) (at time.Time) {
		if err == nil && parameters.Has(name) {
			if at, err = parse.TimeOrAgo(parameters.Get(name), now); err != nil {
				err = fmt.Errorf("%s=%.64q: %w", name, parameters.Get(name), err)
			}
		}
		return at
	}
	q.Since, q.Until = read("since"), read("until")
	switch {
	case err != nil || q.Since.IsZero() && q.Until.IsZero():
		return err
	case q.State != "" && !q.State.Ended():
		return fmt.Errorf("since and until select jobs by the time of their end, but a %s job has not ended: use a state such as done, or none", q.State)
	case q.Wait > 0:
		return errors.New("since and until select jobs that have ended, so they cannot be combined with wait")
	case !q.Until.IsZero() && q.Since.After(q.Until):
		return fmt.Errorf(`the "since" time (%s) is after the "until" time (%s), so nothing can match`, q.Since.UTC().Format(time.RFC3339), q.Until.UTC().Format(time.RFC3339))
	}
	return nil
}

// Selects reports whether a job has ended between since and until, including both. A zero time is no bound. Without any bound,
// it selects every job.
func Selects(since, until time.Time, job *api.Job) bool {
	if since.IsZero() && until.IsZero() {
		return true
	}
	return !job.EndedAt.IsZero() && !job.EndedAt.Before(since) && (until.IsZero() || !job.EndedAt.After(until))
}
