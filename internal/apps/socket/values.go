package socket

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/base/parse"
	"github.com/fairlead/fairlead/internal/base/payload"
)

// parsePlan finds the queue's plan that matches name, and returns its name as spelled in the configuration.
func parsePlan(q *config.Queue, name string) (string, error) {
	if _, ok := q.Plans[name]; ok {
		return name, nil
	}
	plans := slices.Sorted(maps.Keys(q.Plans))
	i, err := parse.Name(name, plans)
	if len(plans) == 0 {
		return "", badRequest(`the plan %.64q cannot be used, because queue %s has no plans: define the plan in the queue's "plans" setting, or leave the plan out`, name, q.Name)
	}
	if err != nil {
		return "", badRequest("the plan %.64q is not valid%s: use one of the plans of queue %s (%s)", name, parse.Detail(err), q.Name, strings.Join(plans, ", "))
	}
	return plans[i], nil
}

func parseWeight(text string) (fairshare.Weight, error) {
	w, err := parse.Weight(text)
	if err != nil {
		return 0, newError(api.CodeInvalidWeight, "the weight %.32q is not valid%s: use a number above 0 and at most 1000, with at most three decimals, such as 2.5", text, parse.Detail(err))
	}
	return w, nil
}

// parseLevel parses a priority level of q, given by number or by name. It returns nil if text is empty.
func parseLevel(q *config.Queue, text string) (*int, error) {
	if text == "" {
		return nil, nil
	}
	n, err := parse.Level(text, q.Levels, q.LevelNames)
	switch {
	case errors.Is(err, parse.ErrRange):
		return nil, newError(api.CodePriority, "priority %.32q: queue %s has the levels 0 (the highest) to %d", text, q.Name, q.Levels-1)
	case err != nil && len(q.LevelNames) == 0:
		return nil, badRequest("the priority %.32q is not valid%s: queue %s has no named levels, so use a number from 0 (the highest) to %d", text, parse.Detail(err), q.Name, q.Levels-1)
	case err != nil:
		names := strings.Join(q.LevelNames, ", ")
		return nil, badRequest("the priority %.32q is not valid%s: use a number from 0 (the highest) to %d, or a level name of queue %s (%s)", text, parse.Detail(err), q.Levels-1, q.Name, names)
	}
	return &n, nil
}

// parseReplace parses the replace option of a publish, which is a boolean or a duration. A duration implies true, and
// limits how long repeated replacements can postpone the job.
func parseReplace(text string) (replace bool, within time.Duration, err error) {
	if replace, err = parse.Bool(text); err == nil {
		return replace, 0, nil
	}
	if within, err = parse.Duration(text); err != nil || within <= 0 {
		return false, 0, badRequest("the replace option %.32q is not valid%s: use true, or a duration such as 5m. The duration limits how long repeated replacements can postpone the job", text, parse.Detail(err))
	}
	return true, within, nil
}

// parseCompress parses the compress option of a publish, and reports whether it requests compression. If it does not,
// the queue's setting applies.
func parseCompress(text string) (bool, error) {
	if strings.EqualFold(strings.TrimSpace(text), payload.Encoding) {
		return true, nil
	}
	on, err := parse.Bool(text)
	if err != nil {
		return false, badRequest("the compression %.32q is not valid: only %s is supported", text, payload.Encoding)
	}
	return on, nil
}
