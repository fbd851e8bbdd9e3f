package journal

import (
	"time"
)

// Kind says what a journal operation ([Op]) records, such as a job's start or its end.
type Kind uint8

// The kinds of operations; see the package comment.
const (
	Out Kind = iota + 1
	Done
	Back
	Fence
	Clean
	Cut
	Plan
	Replace
	Stale
	Begin
	Use
	Revoke
	Release
	Delay
	ReserveID
	Source
	Scanned
	Charge
)

// The reasons for which a job is finished.
const (
	Acked     = "acked"
	Dead      = "dead" // its dead letter is stored, or the queue keeps none
	Evicted   = "evicted"
	Expired   = "expired"
	Purged    = "purged"
	Cancelled = "cancelled"
	Replaced  = "replaced" // a newer job with the same id has replaced it
)

// Delivery identifies one delivery of a job to an agent. The Boot field is the id of the agent's process, which changes
// with each restart. The Take field is the number of the request with which the agent asked for jobs.
type Delivery struct {
	Boot string
	Take uint64
}

// Op is one decision of the leader. Kind determines which of the other fields are used.
type Op struct {
	Kind Kind
	// Seq is the message's sequence, except in these kinds:
	//
	//   - Clean: the first message that stays, or 0 if no range is purged.
	//   - Cut: the first message that was lost.
	//   - Plan: the message that names the plan.
	//   - Begin: where the messages that were never handed out begin.
	//   - Scanned: the newest message that the positions of the sources reflect.
	Seq uint64
	// Line is the message's subject without the queue's prefix: its level and its key, such as "p0.acme". A Done needs
	// it only for a message that was never handed out. Other kinds use it differently:
	//
	//   - Clean: a filter that limits the purge below Seq; "" matches all subjects.
	//   - Begin: the filter to which Seq applies.
	//   - Plan: the tenant's key.
	//   - Replace and ReserveID: the tenant and the id.
	//   - Delay: the delayed job's handle.
	//   - Source: the source's stream and subject.
	Line string
	Delivery
	// Origin is set in an Out when another agent incarnation adopts a running job. It is the original delivery, which
	// the app's token names.
	Origin  Delivery
	Attempt int       // Out: the attempt's number, from 1; Back: the attempts used so far
	Fence   uint64    // Out, Fence: the fencing token of a single active consumer
	Until   time.Time // Back: the job does not start before this time, and zero means at once; with Final, see [Returned.FailedAt]
	Why     string    // Done: the reason; Back: the last error; Plan: the plan; ReserveID: the holder
	Final   string    // Back: why the job has failed permanently, such as "max_attempts", or ""
	Seqs    []uint64  // Clean: messages to delete one by one
	Newest  *Newest   // Replace
	Terms   Terms     // Out
	Lock    string    // Out, Back: the lock that the job holds from now until it ends; "" changes nothing
	Past    Past      // Back
	Usage   *Usage    // Use; Line is the tenant's key
	Delayed *Delayed  // Delay; nil deletes the job's entry
	// Progress is the JSON that a job has last reported, in the Back of a pause.
	Progress string
	// Charge is the content of a Charge operation.
	Charge *StepCharge
	// Overwrite is true for a Clean whose Seqs must be overwritten on the server's disk.
	Overwrite bool
	// Bare is true for the Done of an ack that has no output, in a queue with a history. The records of versions before 1.3.0
	// lack it.
	Bare bool
	// Position is used by Source. nil deletes the source's entry.
	Position *SourcePosition
	// At is a time whose meaning depends on the kind:
	//
	//   - Plan: when the message that names the plan was published.
	//   - Out and Back: when the message expires. A Back or an adoption may leave it 0 to keep the known value. If only
	//     the queue's TTL applies, which can change, At is the message's stored time, negated.
	//   - ReserveID: when the reservation ends; 0 ends it now.
	At Instant
	// Plain is true if the message is known to have no publisher's id. It is not written to the journal, so after a
	// recovery every message is assumed to have an id.
	Plain bool
	// Unseen is true for the Done of a message that never was a job. It is not written to the journal.
	Unseen bool
}

// Upper bounds of encoded sizes, in bytes.
const (
	fixedBytes  = 200 // the field names, numbers and times of an Op, of a Delayed, or of half a Newest
	seqBytes    = 21
	escapeBytes = 6
)

// Size returns an upper bound of the bytes that the operation takes in a record.
func (op *Op) Size() int {
	size := fixedBytes + textSize(op.Line, op.Why, op.Final, op.Boot, op.Origin.Boot, op.Lock, op.Progress) + seqBytes*len(op.Seqs) + op.isolationSize()
	if n := op.Newest; n != nil {
		size += 2*fixedBytes + 2*seqBytes + textSize(n.Line, n.Handle, n.Kept, n.KeptBefore, n.Kind, n.Lock)
	}
	if d := op.Delayed; d != nil {
		size += fixedBytes + 2*seqBytes + textSize(d.Line, d.ID, d.Why, d.Kind, d.Lock)
	}
	if c := op.Charge; c != nil {
		size += 4*seqBytes + textSize(c.Step, c.Run.Boot)
	}
	if p := op.Position; p != nil {
		size += fixedBytes + 4*seqBytes + textSize(p.Identity)
	}
	if op.At != 0 {
		size += 2 * seqBytes
	}
	return size
}

// SeqsIn returns how many sequences a [Clean] operation can list in Op.Seqs without exceeding the given size in bytes.
// It returns at least 1.
func SeqsIn(size int) int { return max((size-fixedBytes)/seqBytes, 1) }

// textSize returns an upper bound on the total size of texts in JSON, allowing for escapes.
func textSize(texts ...string) (size int) {
	for _, text := range texts {
		size += len(text)
		for i := range len(text) {
			if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
				size += escapeBytes - 1
			}
		}
	}
	return size
}
