// Package leases elects a queue's single active consumer. At most one candidate holds the lease at a time, and a free
// lease is always claimed while a candidate wants it. Each new claim gets a higher fencing token.
//
// # Concepts
//
// A lease is one record in the coordination bucket. The record names the holder, and is written only by
// compare-and-set. A candidate wants the lease while it has demand for jobs. A standby is a candidate that wants the
// lease and does not hold it.
//
// A lease epoch is one uninterrupted period in which a candidate holds the lease. The fence is the epoch's fencing
// token. It is higher than every fence that the claimant has seen, and no lower than the claimant's clock in
// microseconds. The application's storage can remember the highest fence it has seen, and refuse writes with a lower one.
//
// A holder relies on its lease until the trust deadline,
//
//	(time when the last acknowledged write was sent) + 2/3 TTL
//
// and renews the lease every TTL/5. A standby claims the lease when the record is marked as released, or when the record
// has not changed for the holder's TTL since the standby first saw it. Each candidate uses only its own monotonic clock.
// DESIGN.md proves that epochs do not overlap.
//
//	           wanted               claim stored before trust deadline
//	┌──────┐ ──────────> ┌─────────┐ ──────────────────────────────> ┌─────────┐ ──┐ renewed
//	│ idle │             │ standby │                                 │ holding │ <─┘ every TTL/5
//	└──────┘ <────────── └─────────┘ <────────────────────────────── └─────────┘
//	   ^      unwanted      expired, replaced, vanished, handed over   │     ^ │
//	   │                                                               │     │ │ a higher-priority candidate is
//	   │        released: trust ends first, then the record is written │     │ v stable: deliveries stop, and
//	   └───────────────────────────────────────────────────────────────┘  yielding   Idle completes the handover
//
// An epoch never resumes after its trust deadline has passed. The same candidate may claim again at once, with a higher
// fence.
//
// Responses from the bucket can be lost, late, repeated or reordered, and can report a false conflict. After each write
// with an unknown outcome, the candidate reads the record again. The record contains the time at which its write was
// sent, so the writer can compute the trust deadline no matter how late it sees the record.
//
// [Machine] is a pure state machine that makes these decisions: it takes events and the time, and returns actions and
// the next deadline. [Runner] drives a Machine with one goroutine, one timer and requests to the bucket.
//
// # Priorities
//
// The live candidate with the highest priority should hold the lease. A standby that knows of a higher-priority
// candidate delays its claim by about 100 ms, and then claims anyway. A holder that has seen a higher-priority candidate
// for half a TTL hands the lease over between two jobs, by naming that candidate as the successor in the record. If the
// successor does not claim the lease, the holder waits twice as long before the next handover.
//
// A holder whose work keeps failing can hand the lease to a peer of any priority, with [Machine.Offer]. It claims the
// lease again if nobody else has within about 200 ms.
//
// # Guarantees
//
//   - Epochs never overlap, even if messages are lost, late or repeated, as long as the monotonic clocks differ in speed
//     by less than a fifth.
//   - The fence grows from epoch to epoch, whatever the clocks say. The record can be lost if it or the bucket is deleted,
//     or if a power cut takes the server's last writes. The fence then still grows if the agents' clocks agree, or if the
//     next holder has seen the previous fence.
//   - Before the trust deadline, a timeout or a false conflict does not end an epoch whose record is still stored.
//   - The lease does not stay vacant. A standby claims it at once after a release, and one TTL after a crash, even if the
//     standby's watch has stalled. A candidate adopts or releases a claim that was stored without a confirmation.
//   - A holder ends its epoch as soon as it learns that the record was replaced or deleted, or that the bucket is gone.
//   - A Machine is deterministic and acts only when it is called. [Runner.Held] takes no lock.
//
// # Non-guarantees
//
//   - A lease does not stop a paused process, or an application that is still running an earlier job. Only a fence that
//     the storage checks can stop them. Time also passes between the lease check and the delivery to the application.
//   - A host that is suspended, or moved as a snapshot, may stop its monotonic clock. Only the fence protects against that.
//   - After the record is lost, the holder may not notice for up to TTL/5 if its renewals get through. A candidate that
//     first reads after the loss, or that has been disconnected since before the holder's claim, cannot know of that
//     holder. All other candidates wait for the longest TTL that they have seen.
//   - There is no fairness among candidates of equal priority: the first to claim holds the lease.
//   - A takeover after a crash always takes the TTL, even if the crash is obvious from outside. DESIGN.md says why.
package leases
