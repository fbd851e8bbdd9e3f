package leader

// rule is a rule of the protocol that a test can break, to see that its simulation notices.
type rule uint32

const (
	ruleAhead    rule = 1 << iota // nothing is handed out before the journal says so
	ruleOpen                      // what is under way to an agent is not taken for lost
	ruleTrust                     // an answer that comes late is not used
	ruleResolve                   // after a refusal, what stands behind the last own record decides
	ruleProof                     // who trusts the answer to a beat needs a leader that can still write
	ruleRefusal                   // and so does who is told that a message is not his any more
	ruleCut                       // what a server lost is noticed
	ruleStarting                  // only the leader that did not answer is replaced
	ruleSweep                     // hints can be lost: each second everybody looks
	ruleIntent                    // a last failure is in the journal before its message is moved
	ruleBarrier                   // an answer waits for the records that it rests on
	ruleBy                        // an ack that is repeated is ok only for whose it was
	ruleBackoff                   // who led in vain waits longer each time
	ruleRoom                      // a full store does not stop acks
	ruleTrim                      // states are kept until they are on the disk
	ruleEntry                     // a delayed job is copied only when the journal says so
)

// breaks reports whether a test has broken a rule.
func (m *Member) breaks(r rule) bool { return m.o.broken&r != 0 }
