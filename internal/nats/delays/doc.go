// Package delays stores delayed jobs, and moves them into their queue when they are due.
//
//	publish ──> at.<level>.<key>.<handle> ──when due──> due.<level>.<key>.<handle> ──the queue's leader──> queue
//
// Both subjects belong to the delay stream, FL_DELAY_<queue>. A handle is a delayed job's unique name, and starts with
// its due time. JetStream's message schedules release a job from the first subject to the second. They cannot put it
// into the queue itself, because a schedule stays within its stream, and a stream with schedules cannot refuse messages
// beyond its limits. So the agent that leads the queue runs a mover for the last step. The mover polls for due jobs
// about twice a second; see [Delays.Move].
//
// # Floods
//
// The mover keeps a backlog of due jobs, with one lane for each tenant and priority level. The lanes hold the earliest
// handles, at most 65,536 in all plus 16 per lane. Before each batch of 64 jobs, the mover checks the stream's last
// sequence. It reads a few new messages one by one. During a burst it lists the more urgent levels before each batch,
// and all levels from time to time. It lists a lane again when the lane runs out of handles.
//
// JetStream releases all due jobs in one run, in the order of publishing, and then pauses for 250 ms. An urgent job can
// therefore remain scheduled long after its due time, and the mover holds back lower levels until that job is released.
// The mover does not take the scheduled message instead. JetStream may have loaded that message already, and would
// release it again after its copy had finished.
//
// The mover takes a scheduled job only once it is overdue. JetStream may still be releasing such jobs. So the mover lists
// a tenant's released jobs after its overdue ones, and follows a job that was released after that listing.
//
// # Entering the queue once
//
// This package only transports jobs. The queue's leader decides which jobs enter; see package delayed. For each batch,
// the mover asks the leader, stores the copies in the queue, and only then deletes the originals. No job is lost if the
// agent stops in between. A copy's message id is derived from the handle, so JetStream drops most second copies before
// the leader sees them.
//
// # Guarantees
//
//   - A delayed job enters its queue once, and not before its due time, even if agents or the server die in between.
//     Only [Delays.WakeRetries] lets a job enter early.
//   - A job that would exceed the limits of the delay stream is refused, and displaces no other job.
//   - A store that is full of delayed jobs still drains; see [Delays.GiveRoom].
//   - Due jobs enter in the order of their levels. If the queue schedules tenants separately, the tenants of a level
//     take turns.
//   - A tenant's jobs with the same due time enter in the order of publishing. This holds for any number of jobs from
//     one agent, and for up to 256 from several agents.
//   - Once a job is due, at most two batches of lower levels enter before it, with the exceptions below.
//   - A job that finds its queue full waits, and does not block jobs for which there is room.
//
// # Non-guarantees
//
//   - A job waits until JetStream has released the flood before it. Meanwhile only lower levels are held back, not
//     other tenants.
//   - Lower levels are not held back for a level with over 10,000 scheduled jobs, for a job that was published just
//     before its due time, or for more than a ninth of the time while JetStream is idle. Such a job overtakes them once
//     JetStream has released it.
//   - When bursts follow each other, a new tenant in one of them can wait eight times as long as a listing takes.
//   - The cost of a listing is proportional to the subjects that it matches, and the agent holds one page of it in
//     memory. No job enters during a listing, except during the search for overdue jobs.
//   - If an operator sets a limit below what the stream holds, JetStream drops the excess at once.
//   - A job that the server cannot read stays in the delay stream, and later jobs overtake it.
//   - This package compares a delayed job's id only with those of other delayed jobs. Package broker also compares it
//     with the ids of immediate jobs, if the publish sets a dedup mode or replaces other jobs.
package delays
