// Package schedules publishes the jobs of the schedules in a queue's definition, through a function of the caller's.
//
// It is a small front for agent/internal/nats/recurring, which the agent uses for these schedules and for those that are set through the API.
// That package explains the record of progress, schedule.<queue>, and the ids that keep a tick from being published twice.
//
// # Guarantees
//
//   - Each time of a schedule gives one message, and not before it, whatever agents come, go or die.
//   - If nobody could publish for longer than 15 seconds, a schedule goes on with the latest time that it has missed.
//   - A schedule that is new, or has other times than before, begins with the next one.
//
// # Non-guarantees
//
//   - A message comes twice if its leader dies between storing it and writing the record, and no agent leads until the dedup window is over.
//   - Nothing is published while the bucket cannot be read. If it is deleted while no agent runs, what was missed is not made up for.
package schedules
