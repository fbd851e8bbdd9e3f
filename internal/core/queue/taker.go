package queue

import "github.com/fairlead/fairlead/internal/core/journal"

// Accepts says which jobs that need crash isolation the requesting workers can run now. The constants go from the most
// permissive to the least, and each one allows all jobs that the later ones allow.
type Accepts uint8

// The zero value is also used for apps without a session, which cannot isolate any job.
const (
	AcceptsAlone   Accepts = iota // a requesting worker has no job, from any queue
	AcceptsSuspect                // a requesting worker has capacity for another crash suspect
	AcceptsShared                 // the workers can run only jobs that need no isolation
)

// Allows reports whether a request with this Accepts value can be given a job that needs the given degree of crash
// isolation.
func (a Accepts) Allows(i journal.Isolation) bool {
	return i == journal.Shared || a == AcceptsAlone || a == AcceptsSuspect && i == journal.Suspect
}

// Advice tells an agent what to do about waiting jobs that need crash isolation. The leader includes it when it answers
// a request for jobs or a heartbeat.
type Advice uint8

// An Advice stays in force until the leader's next answer.
const (
	NoAdvice Advice = iota
	AskAgain        // request jobs as soon as a worker accepts more, even after an empty answer
	Drain           // like AskAgain, and give one worker no new jobs until it is idle
)

// Taker holds an agent's request for jobs while the queue hands out jobs for it, one at a time.
type Taker struct {
	journal.Delivery
	Fence   uint64
	Accepts Accepts // becomes AcceptsShared after the first job
	Standby bool    // the workers' slots are not counted, so none of them is kept; see [Queue.ReportSlots]
}
