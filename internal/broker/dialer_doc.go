// This file opens the agent's TCP connections to NATS, and closes one whose writes have stalled.
//
// nats.go holds its mutex while it writes. When packets vanish and the kernel's buffer is full, every caller therefore
// waits, and so do the pings that would detect the outage. A short FlusherTimeout does not solve this. It limits a whole
// write, so it would cut off a large job on a slow link. And if such a write has sent nothing, nats.go drops its buffer
// but keeps the connection, so the next write waits again.
//
// # Guarantees
//
//   - A write that makes no progress for five seconds fails. A write that makes progress continues until its deadline.
//   - A write that times out closes the connection, so nats.go reconnects, and no bytes follow a truncated message.
//
// # Non-guarantees
//
//   - An outage goes unnoticed while the writes fit into the kernel's buffer. The pings of nats.go detect that case.

package broker
