package leases

// ActionKind identifies an [Action] that a [Machine] asks its owner to perform.
type ActionKind uint8

const (
	// Read asks the owner to read the lease record from the store's leader, and to pass the result to
	// [Machine.ReadDone].
	Read ActionKind = iota + 1
	// Write asks the owner to write the lease record by compare-and-set, and to pass the result to [Machine.Stored] or
	// [Machine.NotStored].
	Write
	// Begin reports that this candidate has acquired the lease.
	Begin
	// End reports that this candidate no longer holds the lease. The owner must stop delivering jobs, and must not
	// settle jobs that it delivered under that lease.
	End
	// HandOver asks the owner to stop delivering jobs, and to call [Machine.Idle] as soon as no job is in flight.
	HandOver
	// Keep cancels a HandOver, because the intended successor is gone.
	Keep
)

// Action is a request or notification from a [Machine] to its owner. The owner performs actions in order. It starts a
// Read or Write without waiting for the response.
type Action struct {
	Kind     ActionKind
	Request  uint64 // Read, Write: the number to pass back with the result
	Record   Record // Write: the record to store
	Expected uint64 // Write: the expected revision; 0 if no record may exist
	Fence    uint64 // Begin, End: the fencing token of the lease
	Reason   Reason // End: why the lease ended. HandOver: HandedOver or Offered
}

// Reason says why a candidate stopped holding the lease. Its value appears in logs.
type Reason string

const (
	Expired    Reason = "expired"     // no renewal was confirmed before the trust deadline
	Replaced   Reason = "replaced"    // another holder's claim or release was seen
	Vanished   Reason = "vanished"    // the record was deleted, or the bucket is gone
	HandedOver Reason = "handed over" // given to a higher-priority candidate between two jobs
	Offered    Reason = "offered"     // given to any other candidate, after [Machine.Offer]
	Released   Reason = "released"    // this candidate no longer wants the lease
)
