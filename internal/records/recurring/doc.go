// Package recurring stores the schedules of a queue, and publishes their jobs.
//
// A schedule is a stored publish request, together with its times and its progress. Each scheduled time is a tick.
// Schedules come from two kinds of [Source]:
//
//	File    the queue's definition; the progress of all is one record of the coordination bucket, schedule.<queue>
//	Index   the stream FL_SCHEDULES_<queue>, which a Store writes: one message for each schedule, with its progress
//
// The stream is the source of truth for its schedules. Any agent serves the API from it by compare-and-set, without the
// queue's leader. The leader's [Runner] keeps only a timetable, which says when each schedule is due. When a schedule
// is due, the runner takes three steps:
//
//	read the schedule ──> publish the tick under the id <name>@<time> ──> store the progress, unless the schedule has changed
//
// The read happens after the tick's time, so it sees every PUT and DELETE that was answered before that time. This also
// holds for a leader that has been replaced and does not know it yet. If a leader dies before the third step, the next
// leader publishes the tick again, and the queue drops it because of its repeated id.
//
// If a schedule skips ticks while its previous job is unfinished, two leaders can disagree about a tick. So a leader
// stores a claim for the tick before it publishes, and a leader whose compare-and-set fails decides again. Such a schedule
// waits while the claim cannot be stored.
//
// # Guarantees
//
//   - Each tick publishes one job, and not before its time, even if agents start, stop or crash.
//   - After an outage, only the latest missed tick publishes a job. [timetable.Horizon] distinguishes an outage from a
//     change of leader.
//   - A schedule that is new, or whose times have changed, begins with its next tick. Setting it again with the same
//     times moves no tick.
//   - A tick after an answered PUT has the new payload, and no tick publishes after an answered DELETE.
//   - A deleted schedule stays deleted through a crash of NATS, within the limits of package tombstones.
//   - Progress is stored even when the stream is full. The text of an error may then be truncated.
//   - A refused tick is retried until the next tick replaces it, and delays no other schedule.
//   - A paused schedule publishes nothing. The runner marks its ticks as handled, so none is left for after the pause.
//   - Only the leader keeps state for each schedule, and that state has no payload. A queue that has never had a
//     schedule in the stream costs one request in each term.
//
// # Non-guarantees
//
//   - A job is published twice if its leader dies between storing the job and storing the progress, and no agent leads
//     until the dedup window is over.
//   - The jobs of a schedule that skips ticks can overlap if a leader hangs for 15 seconds between its claim and its
//     publish, while another leader takes over.
//   - A tick that is being published while its schedule is deleted may still be stored. [InFlight] lets the erasure of
//     a tenant wait for it.
//   - The file's schedules wait until the bucket has been read once. If the bucket is deleted while no agent runs,
//     their missed ticks are not published.
//   - A limit above 512 can be exceeded when more than 512 schedules of one tenant are being created at the same
//     moment.
package recurring
