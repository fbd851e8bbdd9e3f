package headers

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/parse"
)

// Headers that say what a job may use. They are the same on the socket and in the stream.
const (
	Cost    = api.HeaderCost
	Timeout = api.HeaderTimeout
)

// maxTimeout is the longest time limit of one attempt.
const maxTimeout = 365 * 24 * time.Hour

// ParseCost reads a cost. After an error it returns nil, which stands for the default.
func ParseCost(value string) (*int64, error) {
	cost, err := parse.Int(value)
	if err != nil || cost < 0 || cost > api.MaxCost {
		return nil, invalidValueError("cost", value, err, fmt.Sprintf("a whole number from 0 to %d", api.MaxCost))
	}
	return &cost, nil
}

// ParseTimeout reads a time limit. After an error it returns 0, which stands for the queue's.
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
