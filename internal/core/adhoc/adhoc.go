package adhoc

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// MaxName limits the length of an ad hoc capsule's name, in bytes, because every heartbeat of the agent carries the
// name.
const MaxName = 2048

// IsName reports whether the name has the form of an ad hoc capsule's name, such as "queues:mail,reports". A capsule is
// a list of queues that a worker serves, and an ad hoc capsule is not defined in the configuration. A configured
// capsule never has such a name.
func IsName(name string) bool { return strings.HasPrefix(name, api.QueuesPrefix) }

// Queues parses a name such as "queues:mail,reports", and returns the queues that it lists, sorted and without
// duplicates. It does not check that the queues exist.
func Queues(name string) ([]string, error) {
	if len(name) > MaxName {
		return nil, fmt.Errorf(`the list of queues has %d bytes, but the limit is %d. Define a capsule for these queues in the configuration, with "order: turns"`, len(name), MaxName)
	}
	queues := strings.Split(strings.TrimPrefix(name, api.QueuesPrefix), ",")
	for i, queue := range queues {
		if queues[i] = strings.TrimSpace(queue); queues[i] == "" {
			return nil, fmt.Errorf("%.64q is missing a queue name: write a list such as %smail,reports", name, api.QueuesPrefix)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues), nil
}

// Replaces reports whether a configured capsule (a named list of queues that a worker serves) has exactly the given
// queues. If so, a worker that asks for these queues uses the configured capsule instead of an ad hoc one.
func Replaces(configured *config.Capsule, queues []string) bool {
	return len(configured.Queues) == len(queues) && !slices.ContainsFunc(queues, func(queue string) bool { return !slices.Contains(configured.Queues, queue) })
}

// Capsule returns the settings for a worker that names its queues directly, instead of naming a configured list of
// queues (a capsule). The queues must be a result of [Queues].
//
// The lease is the longest lease of any configured capsule that has one of these queues, and failing_after is their
// lowest. [SplitByPriority] assigns the consumer priorities afterwards.
func Capsule(configured []config.Capsule, queues []string) config.Capsule {
	c := config.NewCapsule(api.QueuesPrefix+strings.Join(queues, ","), queues...)
	c.Order = config.OrderTurns
	var longest time.Duration
	var thresholds []int
	for i := range configured {
		if slices.ContainsFunc(configured[i].Queues, func(queue string) bool { return slices.Contains(queues, queue) }) {
			longest = max(longest, configured[i].Lease)
			thresholds = append(thresholds, configured[i].FailingAfter)
		}
	}
	if longest > 0 {
		c.Lease, c.FailingAfter = longest, slices.Min(thresholds)
	}
	return c
}

// SplitByPriority groups the queues of an ad hoc capsule (a list of queues that a worker has named directly) by
// consumer priority. It returns one capsule for each priority, and all of them keep the original name. Each queue gets
// the lowest priority of any configured capsule that serves it.
//
// The split is needed because an agent can be a standby for one queue and not for another.
func SplitByPriority(configured []config.Capsule, whole config.Capsule) (parts []config.Capsule) {
	for _, queue := range whole.Queues {
		priority := lowestPriority(configured, queue)
		i := slices.IndexFunc(parts, func(part config.Capsule) bool { return part.ConsumerPriority == priority })
		if i < 0 {
			i, parts = len(parts), append(parts, whole)
			parts[i].Queues, parts[i].ConsumerPriority = nil, priority
		}
		parts[i].Queues = append(parts[i].Queues, queue)
	}
	return parts
}

func lowestPriority(configured []config.Capsule, queue string) int {
	lowest := math.MaxInt
	for i := range configured {
		if slices.Contains(configured[i].Queues, queue) {
			lowest = min(lowest, configured[i].ConsumerPriority)
		}
	}
	if lowest == math.MaxInt {
		return 0
	}
	return lowest
}
