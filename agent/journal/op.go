package journal

import "time"

// Kind is the kind of an operation.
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
)

// Why a message is finished.
const (
	Acked     = "acked"
	Dead      = "dead" // its dead letter is stored, or none is kept
	Evicted   = "evicted"
	Expired   = "expired"
	Purged    = "purged"
	Cancelled = "cancelled"
	Replaced  = "replaced" // by a newer message of the same id
)

// Delivery names a hand-out of a message: a run of an agent, and the number of the take that it answers.
type Delivery struct {
	Boot string
	Take uint64
}

// Op is one decision. Which fields count depends on its kind.
type Op struct {
	Kind Kind
	// Seq is the message's sequence. Of a Clean it is the first message that stays, 0 for none; of a Cut the first one that
	// was lost; of a Plan the message that names it; of a Begin where what is unfinished begins; of a Scanned the newest one
	// that the positions of the sources reflect.
	Seq uint64
	// Line is the message's subject behind the queue's prefix: its level and its key, such as "p0.acme". A Done needs it only for
	// a message that nobody had. Of a Clean it limits Seq to subjects that it covers; "" is all. Of a Begin it is such a filter, of a Plan
	// the tenant's key, of a Replace and a ReserveID the tenant and the id, of a Delay the handle, of a Source its stream and subject.
	Line string
	Delivery
	// Origin is the delivery that the message's token names, where another run of an agent speaks for it since: Out.
	Origin  Delivery
	Attempt int       // Out: 1 for the first; Back: how many it has had
	Fence   uint64    // Out, Fence: the tenure of a single active consumer
	Until   time.Time // Back: not to be handed out before; the zero time is at once
	Why     string    // Done: why; Back: the last error; Plan: its name; ReserveID: who
	Final   string    // Back: why it is given up, such as "max_attempts"; "" when it is not
	Seqs    []uint64  // Clean: single messages
	Newest  *Newest   // Replace
	Terms   Terms     // Out
	Lock    string    // Out, Back: the lock that the job holds from now until it ends; "" changes nothing
	Past    Past      // Back
	Usage   *Usage    // Use; Line is the tenant's key
	Delayed *Delayed  // Delay; nil forgets the job
	// Overwrite is true for a Clean whose single messages must not stay on the server's disk.
	Overwrite bool
	// Position is for Source; nil forgets the source.
	Position *SourcePosition
	// At is, for Plan, when that was published. For Out and Back it is when the message expires, if that is news. A message that only has
	// its queue's TTL, which can change, has its stored time here, negated. For ReserveID it is until when; 0 ends the reservation.
	At Instant
	// Plain is true when a message is known to have no id of its publisher's. It is not written: after a recovery every message
	// may have one.
	Plain bool
	// Unseen is true for the Done of a message that never was a job. It is not written.
	Unseen bool
}

// Upper bounds of encoded sizes, in bytes.
const (
	fixedBytes  = 200 // the names, numbers and times of an operation, of a Delayed, or of half a Newest
	seqBytes    = 21
	escapeBytes = 6
)

// Size returns an upper bound of the bytes that the operation takes in a record.
func (op *Op) Size() int {
	size := fixedBytes + textSize(op.Line, op.Why, op.Final, op.Boot, op.Origin.Boot, op.Lock) + seqBytes*len(op.Seqs) + op.isolationSize()
	if n := op.Newest; n != nil {
		size += 2*fixedBytes + 2*seqBytes + textSize(n.Line, n.Handle, n.Kept, n.KeptBefore, n.Kind, n.Lock)
	}
	if d := op.Delayed; d != nil {
		size += fixedBytes + 2*seqBytes + textSize(d.Line, d.ID, d.Why, d.Kind, d.Lock)
	}
	if p := op.Position; p != nil {
		size += fixedBytes + 4*seqBytes + textSize(p.Identity)
	}
	if op.At != 0 {
		size += 2 * seqBytes
	}
	return size
}

// SeqsIn returns how many single messages a Clean of a size can name; at least one.
func SeqsIn(size int) int { return max((size-fixedBytes)/seqBytes, 1) }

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
