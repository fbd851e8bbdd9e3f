// Package delays keeps messages for later, and moves them into their queue when their time has come.
//
//	publish ──> at.<level>.<key>.<handle> ──its time──> due.<level>.<key>.<handle> ──the queue's leader──> queue
//
// Both are subjects of the stream FL_DELAY_<queue>. JetStream's schedules bring messages from the first to the second. They cannot bring
// them into the queue itself: a schedule stays within its stream, and a stream with schedules cannot refuse what is beyond its limits.
// So the agent that leads the queue does the last step: twice a second it looks what is due, see [Delays.Move].
//
// # Once
//
// The copy is stored first, and then the original is deleted, so that nothing is lost when the agent stops in between. The next mover then
// finds the original. Two things keep it from storing a second copy:
//
//   - The copy's id is made of the handle: JetStream refuses a second one inside the queue's dedup window.
//   - Where that may be over, the mover first looks which copies are in the queue. A copy that is not there any more was finished, and its
//     original was deleted before: see [Delays.Clear].
//
// # Guarantees
//
//   - A delayed message enters its queue once, and not before its time, also when agents or the server die in between.
//   - A message that does not fit under the limits of the delay stream is refused, and displaces no other.
//   - One that was cancelled does not enter it.
//   - Due messages enter by level. Where the queue keeps tenants apart, those of a level take turns.
//   - In a full queue it waits, and holds up nobody for whom there is room.
//
// # Non-guarantees
//
//   - A mover that stands still for longer than the dedup window, just between reading a message and writing its copy, can store a second one.
//   - When an operator sets a limit below what the stream holds, JetStream drops the excess at once.
//   - An id suppresses duplicates among messages for later, and among those that were published at once, not across the two.
package delays
