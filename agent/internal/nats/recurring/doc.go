// Package recurring stores the schedules of a queue, and publishes their jobs.
//
// A schedule is a stored publish with times and progress. There are two [Source] types for it:
//
//	File    the queue's definition; the progress of all is one record of the coordination bucket, schedule.<queue>
//	Index   the stream FL_SCHEDULES_<queue>, which a Store writes: one message for each schedule, with its progress
//
// The stream is the only truth about its schedules. Any agent answers the API from it, by compare-and-set, without the queue's leader.
// The leader's [Runner] keeps only a timetable, which says when to look at each schedule. When that time has come, it takes three steps:
//
//	read the schedule ──> publish the tick under the id <name>@<time> ──> store the progress, unless the schedule has changed
//
// The read comes after the tick's time, so it sees every PUT and DELETE that was answered before. That also holds for a leader that
// has been replaced and does not know it. A leader that follows one which died before the third step publishes the tick again, and
// the queue drops the repeated id.
//
// # Guarantees
//
//   - Each tick publishes one job, and not before its time, whatever agents come, go or die.
//   - After an outage, only the latest tick does. [timetable.Horizon] tells an outage from a change of leader.
//   - A schedule that is new, or has other times than before, begins with its next tick. Setting it with the same times moves no tick.
//   - A tick after an answered PUT has its payload, and none publishes after an answered DELETE.
//   - A deleted schedule stays deleted through a crash of NATS, within the limits of package tombstones.
//   - Progress is stored even when the stream is full. The text of an error may then be cut short.
//   - A refused tick is tried again until the next one replaces it, and delays no other schedule.
//   - Only the leader holds something for each schedule, and it holds no payload. A queue that has never had a schedule in the stream
//     costs one request in each term.
//   - Older agents can read and write the record of the file's progress, and use the same ids.
//
// # Non-guarantees
//
//   - A job comes twice if its leader dies between storing it and storing the progress, and no agent leads until the dedup window is over.
//   - A tick that is being published while its schedule is deleted may still be stored. [UnderWay] lets an erasure wait for it.
//   - An older agent that leads publishes only the file's schedules. The others continue as after an outage.
//   - The file's schedules wait until the bucket was read once. If it is deleted while no agent runs, what they missed is not made up for.
//   - A limit above 512 can be exceeded when more than 512 schedules of one tenant are being created at the same moment.
package recurring
