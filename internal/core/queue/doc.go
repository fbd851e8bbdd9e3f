// Package queue makes the scheduling decisions for one queue: which job starts next, which agent has which job, and
// what happens to a job that fails. The queue's leader runs it. One leader decides for all agents, so a [Queue] has all
// the information that a decision needs.
//
// # Terms
//
//   - A key is a tenant's name, and a level is a priority. Level 0 is the highest.
//   - A share holds the jobs of one tenant in one level. Shares take turns.
//   - A line ([backlog.Subject]) lists the waiting jobs of one subject, in order. Fields named Line hold a subject
//     without the queue's prefix.
//   - A class is a subject filter, such as "p0.>", that covers all subjects that name a level in the same way.
//   - A take is an agent's request for jobs, and a delivery is one job that was handed out in answer to a take.
//   - An incarnation is one run of an agent's process. Fields and parameters named Boot hold its id.
//   - A fresh job has never left the backlog. A returned job waits again after a delivery, or was postponed before its
//     first one.
//
// # Order
//
// Package priority chooses the next level, and package fairshare the next share in that level. The share starts its
// oldest returned job. If it has none, it starts its oldest fresh job.
//
//	level 0 ── acme ──── line p0.acme
//	        └─ globex ── line p0.globex
//	level 1 ── acme ──┬─ line p1.acme
//	                  └─ line d.acme      messages without a level, when 1 is the default
//
// A queue without fair sharing or per-tenant limits does not track tenants separately. Each level then has one share,
// and one line holds a whole class.
//
// # Reading ahead
//
// Only a window of the waiting messages is in memory. The queue just counts the others ([Queue.TakeIn],
// [Queue.Stored]). [Queue.Reads] returns the reads that the caller should start, and [Queue.Got] accepts their results.
// Reading a message does not assign it to any agent. Package backlog chooses the reads and bounds their memory. If a
// share's turn comes while its next message is still being read, the share keeps the turn, and no other share is served
// first.
//
// # Decisions
//
// Each call that makes a decision changes the [journal.State] at once, and [Queue.Effects] returns the operations. The
// caller writes the operations to the journal, and acts on them only after the write is confirmed.
//
// A job that has left the backlog stays in the table of package jobs until it ends. Package delayed decides about jobs
// that have not entered the queue, and package ids about ids and versions. Every message passes [Queue.Admit] before it
// starts. Package locks decides whether a job can take its lock. DESIGN.md explains rates, locks, revocation and crash
// isolation.
//
// # Guarantees
//
//   - Levels are strict, or have a starvation guard, as package priority describes. The shares of a level are served
//     fairly, as package fairshare describes.
//   - A returned job starts before the fresh jobs of its share, unless it has to be isolated.
//   - Neither the queue nor a tenant, counted over all levels, exceeds its limit of jobs in flight. The scheduler skips
//     a tenant that is at its limit or has to wait for its rate.
//   - In an ordered queue, a job that is running or waiting for a retry holds up the rest of its share.
//   - The same calls give the same decisions: the package uses no clock, random number or mutex. Map order decides only
//     in which step of a listing the queue notices that a subject has disappeared.
//   - Work on all waiting jobs or all of their tenants is done in steps: see [Queue.TakeIn], [Queue.Chores],
//     [Queue.Due] and [Effects]. [New] and [Queue.Begin] are the exceptions, and DESIGN.md lists the scans that remain.
//   - Memory use is proportional to the read-ahead window, the tenants that have jobs, and the jobs in flight.
//
// # Non-guarantees
//
//   - A Queue is not safe for concurrent use.
//   - The order of turns resets when the leader changes. Rates, budgets and snoozes are in the journal, so they
//     survive.
package queue
