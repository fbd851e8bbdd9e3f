// Package backup rewrites the folders that "nats backup stream" makes from nats-server 2.15 or later. It connects to nothing.
//
// The server fixes a backup's last sequence first, and reads the messages later. A delayed job that falls due in between is stored
// anew behind that sequence and removed before it, so the backup misses it. [Merge] takes such jobs from a second backup.
//
// A restored stream goes on from its backup's last sequence, and so gives new jobs the sequences of those that were published since.
// [Skip] raises that sequence.
//
// # Guarantees
//
//   - A source is never changed, and a target that exists is never overwritten. After an error there is no target.
//   - Messages keep their sequences, times, subjects, headers and payloads.
//   - A merged backup has each job that was delayed when the first backup began and when the second one ended, once.
//
// # Non-guarantees
//
//   - A job that has entered its queue meanwhile may be in the merged backup or not. Back up the queue afterwards.
//   - Merge keeps the subject of each job that fell due between the beginnings of the two backups in memory.
package backup
