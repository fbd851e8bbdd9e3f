package harness

import (
	"testing"
)

// RepairQueue configures a default queue "q" and a capsule "q", for tests of dead letters.
const RepairQueue = "queues: [{name: q}]\ncapsules: [{name: q, queues: [q], concurrency: 10000}]\n"

// ThreeAttempts configures a queue "jobs" whose jobs become dead letters after three quick attempts.
const ThreeAttempts = `
queues:
  - name: jobs
    priority_levels: 3
    fair_share: true
    ack_wait: 1s
    retry: {max_attempts: 3, backoff: [200ms, 400ms], jitter: 0}
    dead_letters: {retry_priority: 2}
capsules: [{name: main, queues: [jobs], concurrency: 10}]
`

// StartTwoAgents starts a server and two agents with the fair-share queue "jobs", to which it adds the YAML fields in
// queue. It returns the pool and the agent that does not lead.
func StartTwoAgents(t *testing.T, queue string) (p *Pool, follower *Agent) {
	t.Helper()
	p = StartPool(t, StartNATS(t), 2, "queues: [{name: jobs, fair_share: true, "+queue+"}]\n")
	return p, p.At(p.Leader() + 1)
}

// ThreeLevels configures a queue "jobs" with three priority levels and no fair share, and a capsule "main".
const ThreeLevels = `
queues:
  - {name: jobs, priority_levels: [high, medium, low]}
capsules:
  - {name: main, queues: [jobs], concurrency: 10000}
`

// FairLevels is ThreeLevels with fair share.
const FairLevels = `
queues:
  - {name: jobs, priority_levels: [high, medium, low], fair_share: true}
capsules:
  - {name: main, queues: [jobs], concurrency: 10000}
`

// PlannedQueue configures a fair-share queue "jobs" with the plans default, free and premium.
const PlannedQueue = `
queues:
  - name: jobs
    fair_share: true
    history: 1h
    retry: {backoff: [1h]}
    limits: {max_delayed_per_key: 3}
    tenants: {filed: free}
    plans:
      default: {in_flight: 2}
      free: {in_flight: 1, cost_rate: 100/h}
      premium: {in_flight: 6, weight: 5, cost_rate: 1000000/h}
`
