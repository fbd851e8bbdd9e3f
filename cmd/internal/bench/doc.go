// Package bench measures how many messages a second 64 handlers finish through an agent, beside those of a plain JetStream work queue,
// how fast messages are published, how long a published message takes to its handler, and how long an agent takes to start.
//
// [Cases] is the table of what is measured. Handlers do nothing, and the end of each message of 256 bytes is confirmed. A [Result] is a
// line of Go's benchmark format, so that benchstat sums up a run and compares two.
//
//	this process: publishers and handlers ──► agent ──► nats-server, one or three
//	                        └──────────── plain ──────────┘
//
// # Guarantees
//
//   - Agents and servers are processes of their own, and all cases of a run use the same servers, with file storage.
//   - A case that loses messages, or has too many, is an error and not a number.
//
// # Non-guarantees
//
//   - Figures of two machines, or of two moments of one, cannot be compared. Ratios within one run can.
//   - A slow disk delays only fsync. The few small files that the server writes with O_SYNC are as fast as the real disk.
//   - With three replicas, NATS chooses the leader of each stream. A write takes one more round trip if that is not the agents' server,
//     so rounds differ.
package bench
