package api

import (
	"fmt"
	"slices"
)

// DescribeFailing returns one sentence for each failing capsule of this agent and of its peers.
func (s *AgentStatus) DescribeFailing() (list []string) {
	const sentence = "capsule %s of agent %s is failing: its last attempts have all failed"
	for _, c := range s.Capsules {
		if c.Failing {
			list = append(list, fmt.Sprintf(sentence, c.Name, s.Agent))
		}
	}
	for _, p := range s.Peers {
		if p.Failing {
			list = append(list, fmt.Sprintf(sentence, p.Capsule, p.Agent))
		}
	}
	return slices.Compact(list) // an ad hoc capsule can have a record for each consumer priority
}
