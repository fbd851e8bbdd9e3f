// Package schedules publishes the jobs of the schedules in a queue's definition, through a callback.
//
// It is a thin wrapper around internal/records/recurring, which the agent uses both for these schedules and for
// those that are set through the API. That package explains the progress record, schedule.<queue>, and the job ids that
// keep a tick from being published twice.
//
// # Guarantees
//
//   - Each scheduled time publishes one job, and not before that time, even if agents start, stop or crash.
//   - If no agent could publish for longer than 15 seconds, a schedule resumes with the latest time that it has missed.
//   - A schedule that is new, or whose times have changed, begins with its next scheduled time.
//
// # Non-guarantees
//
//   - A job is published twice if its leader dies between storing the job and writing the record, and no agent leads
//     until the dedup window is over.
//   - Nothing is published until the bucket has been read once. If the bucket is deleted while no agent runs, missed
//     jobs are not published.
package schedules
