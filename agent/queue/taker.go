package queue

import "github.com/fairlead/fairlead/agent/journal"

// Accepts says which isolated jobs the workers behind a request can run now. Each value also allows the jobs of the
// values after it.
type Accepts uint8

// The zero value is also used for apps without a session and for older agents, which cannot isolate any job.
const (
	AcceptsAlone   Accepts = iota // a requesting worker has no job, from any queue
	AcceptsSuspect                // a requesting worker has capacity for another crash suspect
	AcceptsShared                 // the workers can run only jobs that need no isolation
)

// Allows reports whether a request that accepts a may be given a job with the degree of isolation i.
func (a Accepts) Allows(i journal.Isolation) bool {
	return i == journal.Shared || a == AcceptsAlone || a == AcceptsSuspect && i == journal.Suspect
}

// Advice tells an agent what to do about waiting jobs that need isolation. The leader sends it in its answers to
// requests for jobs and to heartbeats.
type Advice uint8

// An Advice stays in force until the leader's next answer.
const (
	NoAdvice Advice = iota
	AskAgain        // request jobs as soon as a worker accepts more, even after an empty answer
	Drain           // like AskAgain, and give one worker no new jobs until it is idle
)

// Taker is an agent's request for jobs, while the queue is filling it.
type Taker struct {
	journal.Delivery
	Fence   uint64
	Accepts Accepts // becomes AcceptsShared after the first job
}
