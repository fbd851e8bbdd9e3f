// Package bench measures how many jobs per second 64 handlers finish through an agent, compared with a plain JetStream
// work queue. It also measures the publish rate, the latency from a publish to its handler, and an agent's start time.
//
// [Cases] lists the measurements. A job has 256 bytes unless its case says otherwise. Handlers do no work, and every ack is
// confirmed. A [Result] prints as a line of Go's benchmark format, so benchstat can summarise a run or compare two runs.
//
// [AppCases] measure what users run: the queue from init, and workers that are separate processes, some with handlers that
// take time. They also report how long a slot is idle between two jobs, and the CPU time of a job.
//
//	this process: publishers and handlers ──► agent ──► nats-server, one or three
//	                        └──────────── plain ──────────┘
//
// # Guarantees
//
//   - Agents and servers run as separate processes. All cases of a run use the same servers, with file storage.
//   - A case that loses or duplicates jobs returns an error instead of a result.
//
// # Non-guarantees
//
//   - Results from different machines, or from different times on one machine, cannot be compared. Ratios within one
//     run can.
//   - The simulated slow disk delays only fsync. The few small files that the server writes with O_SYNC are as fast as
//     the real disk.
//   - With three replicas, NATS chooses the leader of each stream. A write takes an extra round trip if the leader is
//     not the server that the agents connect to, so rounds can differ.
package bench
