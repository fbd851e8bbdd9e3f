// Package leader elects one agent to make the scheduling decisions for a queue, and forwards the requests of all other
// agents to it.
//
// # Terms
//
// Package queue defines take, delivery, incarnation and line. This package adds these terms:
//
//   - A [Member] is one agent's participant in one queue. Every agent whose configuration names the queue has one.
//   - A term is one period of leadership. Each term has a higher number than the terms before it.
//   - A heartbeat is a member's periodic request. It says that the agent is alive, and which jobs its apps are running.
//     Exported names call it a beat. Constants whose names end in Heartbeats are durations, in units of Options.Beat.
//   - A notice is the notification that NATS has stored a new message in the queue's stream. Notices can be lost.
//   - A listing is a count of the stream's messages by subject. The leader builds its view of the backlog from it.
//   - A mark is a message's sequence together with the time at which it was stored. A server that has lost writes
//     reuses sequences, so a sequence alone does not identify a message.
//   - The stream's leader is the NATS server that leads a replicated stream. It is unrelated to the queue's leader.
//
// # Members and leaders
//
// A member sends its apps' takes and settlements to the current leader, and a heartbeat once a second. If no leader
// answers, the member starts an election. It wins by writing the journal's next record.
//
//	capsule ──take, settle──> Member ──request──> leader ──> queue.Queue   picks the next job
//	                             │                  ├─────> journal         records decisions
//	                             │                  └─────> stream          reads, removals
//	                             └─ campaigns if no leader answers
//
// A term passes through these phases. DESIGN.md lists the parts that act in them.
//
//	candidate ──> recovering ──> serving ──> resigning ──> resigned
//	    └─────────────┴─────────────┴────────────┴───────> stopped
//
// # Fencing
//
// Each journal record names its predecessor, and JetStream refuses the record if that predecessor is no longer the last
// one. So once a new leader has written a record, the old leader cannot write any more. The leader delivers jobs and
// answers settlements only after their record is confirmed, so a leader that cannot write cannot act either. This
// argument needs no clock. A leader that was frozen and replaced has its next write refused, and stops.
//
// # Guarantees
//
//   - A job is delivered only after the journal has recorded the delivery, and to one app at a time. It goes to another
//     app only after it was returned, or after its agent has been silent for the queue's ack_wait.
//   - An ack that was answered ok is in the journal, so no leader delivers that job again.
//   - Repeating a request has the same effect as sending it once.
//   - When a leader's term ends, another agent takes over, and apps keep the jobs that they are running.
//   - No message is removed from the stream before the journal has recorded it as finished.
//
// # Non-guarantees
//
//   - If a server loses confirmed writes, the jobs that those writes had finished can run again. A new message that the
//     server stores under a reused sequence is recognized as new.
//   - While the server's store is full, decisions take effect before the journal has them, and finished messages are
//     removed first to free space. If the leader is killed then, jobs that apps are running can be delivered again.
//   - For a moment, two agents can both believe that they lead. Only one of them can act.
//
// Each member runs on one goroutine. The [World] provides that goroutine, and also the clock, the network and
// JetStream. This lets sim_test.go run the protocol in a simulation. For each rule of the protocol, it has a run that
// fails when the rule is disabled.
package leader
