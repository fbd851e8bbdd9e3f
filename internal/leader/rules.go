package leader

// rule is a bit that stands for one rule of the protocol. Tests disable each rule to show that the simulation detects
// the resulting failure. DESIGN.md explains the rules.
type rule uint32

const (
	ruleWriteAhead        rule = 1 << iota // a job is delivered only after the journal records it
	ruleOpenTakes                          // a job in transit to an agent does not count as lost
	ruleDropLateAnswers                    // a member drops jobs that arrive too late
	ruleResolve                            // after a refused write, the leader reads which record follows its last one
	ruleHeartbeatProof                     // only a leader that can still write answers a heartbeat
	ruleRefusalProof                       // only such a leader tells an app that it has lost a job
	ruleDetectTruncation                   // the leader detects writes that the server has lost
	ruleAskNewerLeader                     // a member replaces only the leader that did not answer
	rulePoll                               // polls and heartbeats make up for lost notices and wake-ups
	ruleDeadLetterIntent                   // a final failure is in the journal before its dead letter is stored
	ruleBarrier                            // an answer waits for the records that it depends on
	ruleAckOwner                           // a repeated ack is ok only for the delivery that finished the job
	ruleBackoff                            // a member whose terms serve nobody backs off further each time
	ruleFullStore                          // a full store does not block acks
	ruleTrim                               // old snapshots are kept until a newer one is on disk
	ruleDelayedEntry                       // a delayed job enters the queue only after the journal records it
	ruleCurrentRead                        // the leader refuses due jobs from an outdated read
	ruleEndsBeforeCleanup                  // a record that removes messages waits until the history has the ends of their jobs
)

// isDisabled reports whether a test has turned off the protocol rule r.
func (m *Member) isDisabled(r rule) bool { return m.o.disabledRules&r != 0 }
