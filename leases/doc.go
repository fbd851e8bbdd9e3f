// Package leases is the right to be a queue's single active consumer: of all candidates at most one holds it, someone
// always gets it, and each time that it is held has a number, the fence, which only grows.
//
// # Concepts
//
// A lease is one record of the coordination bucket. It names its holder, and is written by compare-and-set only. A candidate
// wants the lease while it has demand. A tenure is one time of holding it, from a claim to its end. The fence is its number: higher than
// every one that the claimant has seen, and no lower than the microseconds of its clock. What an application writes to can remember the
// highest fence it has seen, and refuse lower ones.
//
// A holder trusts its lease until
//
//	(time when the last acknowledged write was sent) + 2/3 TTL
//
// and renews it every TTL/5. A standby claims it when the record says that it was released, or when the record has been unchanged for
// the holder's TTL since this standby first saw it. Both use their own monotonic clock. DESIGN.md has the proof that tenures do not
// overlap.
//
//	           wanted                  claim landed, trust not over
//	┌──────┐ ──────────> ┌─────────┐ ──────────────────────────────> ┌─────────┐ ──┐ renewed
//	│ idle │             │ standby │                                 │ holding │ <─┘ every TTL/5
//	└──────┘ <────────── └─────────┘ <────────────────────────────── └─────────┘
//	   ^      unwanted      expired, replaced, vanished, handed over   │     ^ │
//	   │                                                               │     │ │ a higher candidate has come
//	   │        released: trust ends first, then the record is written │     │ v to stay: nothing more is
//	   └───────────────────────────────────────────────────────────────┘  yielding   handed out; Idle hands over
//
// A tenure whose trust has passed is over for good: the same candidate may claim again at once, with a higher fence.
//
// Answers can be lost, late, repeated, out of order, or wrong about a conflict. After each write without a clear answer the record is
// read again. It tells when the write that made it was sent, and so what it is good for, however late it turns up.
//
// [Machine] decides all of this as a value: it takes events and the time, and returns actions and the next deadline.
// [Runner] is its shell: one goroutine, one timer, and requests to the bucket.
//
// # Who holds it
//
// The live candidate with the highest priority. Standbys give way for a moment (a hundred milliseconds) to a higher one
// and then claim all the same. A holder that has seen a higher candidate for half a TTL hands over between two messages: it
// names the successor in the record. If that one does not take it, the next attempt waits twice as long.
//
// # Guarantees
//
//   - Tenures never overlap, whatever is lost, late or repeated, as long as monotonic clocks differ in speed by less than a fifth.
//   - Fences grow from tenure to tenure, whatever the clocks say. Where the record is lost (somebody deleted it, or the whole bucket, or
//     a power cut took the server's last writes), they still grow if the agents' clocks agree, or if the next holder knew the last one.
//   - A timeout or a false conflict does not end a tenure whose record is still its own, while it is trusted.
//   - Never nobody: a standby claims after a release at once, after a crash when the TTL has passed, also when its watch
//     has fallen silent. A write that was carried out although nobody was told is adopted, or released.
//   - A holder ends its tenure as soon as it learns that the record was replaced or deleted, or that the bucket is gone.
//   - A machine is deterministic and does nothing on its own. [Runner.Held] takes no lock.
//
// # Non-guarantees
//
//   - A lease does not stop a paused process, nor an application that works on what it was given before: only a fence that
//     is checked where the effects happen does. Between the check and the write to the application there is a moment, too.
//   - A machine that is suspended, or moved as a snapshot, may stop its monotonic clock: after that only the fence protects.
//   - A candidate that first looks after the record was lost, or was cut off since before it was claimed, cannot know of a holder that has
//     not noticed yet (at most TTL/5 when its renewals get through). All others wait, by the longest TTL that they have seen.
//   - Nothing is fair among equal candidates: the first to claim holds.
//   - Takeover after a crash takes the TTL, however clear the crash may look from outside; DESIGN.md says why.
package leases
