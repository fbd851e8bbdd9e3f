package queue

import "github.com/fairlead/fairlead/agent/journal"

// Accepts says which isolated jobs the sessions behind a take can run now. Each value includes those after it.
type Accepts uint8

// The zero value also stands for apps without a session and for older agents, which cannot isolate anything.
const (
	AcceptsAlone   Accepts = iota // a pulling session holds nothing, of any queue
	AcceptsSuspect                // a pulling session has room for another suspect
	AcceptsShared                 // neither
)

// Allows reports whether a job with this isolation can be handed out.
func (a Accepts) Allows(i journal.Isolation) bool {
	return i == journal.Shared || a == AcceptsAlone || a == AcceptsSuspect && i == journal.Suspect
}

// Advice tells an agent, in the answers to its takes and beats, about isolated jobs that wait.
type Advice uint8

// Each advice holds until the next answer.
const (
	NoAdvice Advice = iota
	AskAgain        // ask as soon as a session accepts more, even after a dry answer
	Drain           // likewise, and give one session no new jobs until it holds none
)

// Taker is a take that is being served.
type Taker struct {
	journal.Delivery
	Fence   uint64
	Accepts Accepts // becomes AcceptsShared with the first job
}
