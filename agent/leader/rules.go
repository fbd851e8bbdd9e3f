package leader

// rule is a rule of the protocol that a test can break, to see that its simulation notices.
type rule uint32

const (
	ruleWriteAhead       rule = 1 << iota // nothing is handed out before the journal says so
	ruleOpenTakes                         // what is under way to an agent is not taken for lost
	ruleDropLateAnswers                   // an answer that comes late is not used
	ruleResolve                           // after a refusal, what stands behind the last own record decides
	ruleHeartbeatProof                    // who trusts the answer to a beat needs a leader that can still write
	ruleRefusalProof                      // and so does who is told that a message is not his any more
	ruleDetectTruncation                  // what a server lost is noticed
	ruleAskNewerLeader                    // only the leader that did not answer is replaced
	rulePoll                              // hints can be lost: each second everybody looks
	ruleDeadLetterIntent                  // a last failure is in the journal before its message is moved
	ruleBarrier                           // an answer waits for the records that it rests on
	ruleAckOwner                          // an ack that is repeated is ok only for whose it was
	ruleBackoff                           // who led in vain waits longer each time
	ruleFullStore                         // a full store does not stop acks
	ruleTrim                              // states are kept until they are on the disk
	ruleDelayedEntry                      // a delayed job is copied only when the journal says so
)

// isDisabled reports whether a test has broken a rule.
func (m *Member) isDisabled(r rule) bool { return m.o.disabledRules&r != 0 }
