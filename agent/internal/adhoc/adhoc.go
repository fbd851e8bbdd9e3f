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

// MaxName bounds a name, in bytes. Every heartbeat of the agent carries it.
const MaxName = 2048

// Is reports whether a capsule's name lists queues. No name in a file does.
func Is(name string) bool { return strings.HasPrefix(name, api.QueuesPrefix) }

// Queues returns the queues of such a name, sorted, and each once. It does not check that they exist.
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

// Replaces reports whether a capsule of the file has exactly these queues, and so serves in place of an ad hoc one.
func Replaces(configured *config.Capsule, queues []string) bool {
	return len(configured.Queues) == len(queues) && !slices.ContainsFunc(queues, func(queue string) bool { return !slices.Contains(configured.Queues, queue) })
}

// Capsule returns the settings of the capsule for a result of [Queues]. [Parts] has its consumer priorities.
func Capsule(configured []config.Capsule, queues []string) config.Capsule {
	c := config.NewCapsule(api.QueuesPrefix+strings.Join(queues, ","), queues...)
	c.Order = config.OrderTurns
	var longest time.Duration
	for i := range configured {
		if slices.ContainsFunc(configured[i].Queues, func(queue string) bool { return slices.Contains(queues, queue) }) {
			longest = max(longest, configured[i].Lease)
		}
	}
	if longest > 0 {
		c.Lease = longest
	}
	return c
}

// Parts splits a capsule by consumer priority, into capsules of the same name. For each queue, it has the lowest priority that the file
// gives to a capsule of that queue: an agent that stands by for one queue need not do so for the next.
func Parts(configured []config.Capsule, whole config.Capsule) (parts []config.Capsule) {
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
