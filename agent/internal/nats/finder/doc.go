// Package finder asks a queue's tracker about jobs, from any agent. It joins the tracker's bounded results into the pages of the API,
// and lets callers wait for a job's end.
//
// # Guarantees
//
//   - Every agent gives the same answer, because the leader makes it.
//   - A caller that waits causes no traffic. It asks again only when a job of its own ends or expires, the leader changes, the connection to NATS
//     comes back, or its time is up.
//   - A wait outlasts a change of leader.
//
// # Non-guarantees
//
//   - If NATS loses a notice between its own servers, the caller learns of the end when its time is up.
package finder
