package headers

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// Cost declares how much of a resource a job uses, and Timeout how long one attempt may run. Both have the same name on
// the socket and in the stream.
const (
	Cost    = api.HeaderCost
	Timeout = api.HeaderTimeout
)

// maxTimeout is the longest time limit of one attempt.
const maxTimeout = 365 * 24 * time.Hour

// ParseCost parses the value of the [Cost] header. On an error it returns nil, which means the default cost.
func ParseCost(value string) (*int64, error) {
	cost, err := parse.Int(value)
	if err != nil || cost < 0 || cost > api.MaxCost {
		return nil, invalidValueError("cost", value, err, fmt.Sprintf("a whole number from 0 to %d", api.MaxCost))
	}
	return &cost, nil
}

// ParseTimeout parses the value of the [Timeout] header. On an error it returns 0, which means that the queue's timeout
// applies.
func ParseTimeout(value string) (time.Duration, error) {
	limit, err := parse.Duration(value)
	if err != nil || limit <= 0 || limit > maxTimeout {
		return 0, invalidValueError("timeout", value, err, "a duration with a unit, such as 10m; the timeout must be above 0s and at most a year")
	}
	return limit, nil
}

func invalidValueError(name, value string, cause error, want string) error {
	return fmt.Errorf("the %s %.32q is not valid%s: use %s", name, value, parse.Detail(cause), want)
}

// DeclaredCost returns the cost that the publisher declared, or the default.
func (f *Fields) DeclaredCost() int64 {
	if f.Cost == nil {
		return api.DefaultCost
	}
	return *f.Cost
}
