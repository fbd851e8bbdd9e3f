package leases

// ActionKind says what the shell has to do.
type ActionKind uint8

const (
	// Read asks for the record at the store's leader; the answer is given to [Machine.ReadDone].
	Read ActionKind = iota + 1
	// Write asks for a compare-and-set; the answer is given to [Machine.Stored] or [Machine.NotStored].
	Write
	// Begin says that a tenure has begun.
	Begin
	// End says that a tenure has ended. Nothing may be handed out, and nothing of it may be settled any more.
	End
	// HandOver asks for [Machine.Idle] as soon as nothing is in flight. Nothing more is handed out meanwhile.
	HandOver
	// Keep takes HandOver back: the one it was for has gone.
	Keep
)

// Action is something that the shell has to do. Actions are carried out in order; Read and Write do not wait for their
// answers.
type Action struct {
	Kind     ActionKind
	Request  uint64 // Read, Write: to be given back with the answer
	Record   Record // Write: what to write
	Expected uint64 // Write: at which revision; 0 if there must be nothing
	Fence    uint64 // Begin, End
	Reason   Reason // End
}

// Reason says why a tenure ended, as it is logged.
type Reason string

const (
	Expired    Reason = "expired"     // trust ran out before a renewal was confirmed
	Replaced   Reason = "replaced"    // another holder's record, or its release, was seen
	Vanished   Reason = "vanished"    // the record was deleted, or the bucket is gone
	HandedOver Reason = "handed over" // given to a higher candidate, between two messages
	Released   Reason = "released"    // no longer wanted here
)
