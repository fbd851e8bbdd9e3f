// Package backup rewrites the folders that "nats backup stream" creates with nats-server 2.15 or later. It works only
// on files, and does not connect to NATS.
//
// The server chooses a backup's last sequence first, and reads the messages later. If a delayed job becomes due in
// between, the server stores it again after that sequence and deletes the original, so the backup misses the job.
// [Merge] adds such jobs from a second backup.
//
// A restored stream continues from the backup's last sequence. New jobs would therefore reuse the sequences of jobs
// that were published after the backup. [Skip] prevents that by raising the last sequence.
//
// # Guarantees
//
//   - A source is never changed, and an existing target is never overwritten. After an error, no partial target
//     remains.
//   - Messages keep their sequences, times, subjects, headers and payloads.
//   - If a job was delayed from the start of the first backup to the end of the second, the merged backup contains it
//     exactly once.
//
// # Non-guarantees
//
//   - A job that entered its queue during that time may be missing from the merged backup. Back up the queue
//     afterwards.
//   - Merge's memory use is not bounded. It keeps the subject of each job that became due between the starts of the two
//     backups.
package backup
