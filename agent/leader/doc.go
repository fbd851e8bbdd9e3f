// Package leader has one agent at a time decide for a queue, and lets all others ask it.
//
// # Members and leaders
//
// Each agent whose file names a queue is a [Member] of it. A member passes on what its apps ask for: takes, settlements, and once
// a second a beat, which says that the agent lives and what its apps have. Requests go to whoever leads. When nobody answers, a
// member stands for election; it leads when it has written the journal's next record.
//
//	capsule ──take, settle──> Member ──request──> leader ──> queue.Queue   who is next
//	                             │                  ├─────> journal         what was decided
//	                             └─ nobody? leads   └─────> stream          reads, removals
//
// A term passes through named phases. DESIGN.md lists the parts that act in them.
//
//	candidate ──> recovering ──> serving ──> resigning ──> resigned
//	    └─────────────┴─────────────┴────────────┴───────> stopped
//
// # The fence
//
// Each record of the journal says which one it follows, and JetStream refuses it when that is not the last one. So whoever is not
// the last writer cannot write; and what is not written does not happen: messages are handed out, and settlements answered, only
// when their record is confirmed. No clock is needed for it. A leader that stood still finds itself refused, and stops.
//
// # Guarantees
//
//   - A message is handed out only after the journal says so, to one app at a time. It goes to another one only when it came back,
//     or when nobody has heard the agent that has it for the queue's ack_wait.
//   - An ack that was answered ok is in the journal: the message is not handed out again, whoever leads.
//   - A repeated request has the effect of one.
//   - When a leader ends, another one leads; what apps have in hand stays theirs.
//   - Nothing is removed from the stream before the journal says that it is finished.
//
// # Non-guarantees
//
//   - A server that loses confirmed writes can bring back what was finished since then. What it gives again under an old number is
//     taken for the new message that it is.
//   - Two agents can both believe to lead, for a moment. Only one of them can do anything.
//
// Everything here runs on one goroutine for each member, which the [World] provides, together with the time, the network and
// JetStream. So a simulation can provide them, and does: see sim_test.go, where each rule of the protocol has a run without it
// that fails.
package leader
