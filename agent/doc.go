// Package agent assembles a Fairlead agent from its services, and starts, reloads, drains and stops it.
//
// The package only connects the services, which are under internal/service. Each service owns its state, and none
// receives the [Agent]. A service imports only the services in the rows below it:
//
//	admin      operator calls: pause, weights, purge, cancel, erase, dead letters
//	status     reports for the API, the metrics and the dashboard
//	provision  creates and audits the streams;  cron: schedules;  events: topics
//	node       the NATS connection, a member of each queue, the capsules and the delivery registry
//	store      the folder of an embedded server: its owner, its disk and its socket for backups
//
// A member is this agent's participant in one queue, and may be that queue's leader. A capsule serves an app's pulls
// from a list of queues. Requests take these paths:
//
//	app socket ──┬─ publish ─> node.Publisher ─> broker ─> JetStream
//	             ├─ pull ────> capsule ───────────┐
//	             └─ settle ──> delivery registry ─┴─> member ─> the queue's leader
//	admin socket ── status, admin, drain
//	TCP          ── /livez, /readyz, /metrics and the dashboard
//
// An [Agent] is started once and stopped once. [Setup], [Check], [CreateBackup] and [RestoreBackup] need no running
// agent.
//
// # Guarantees
//
//   - /livez answers from before the first attempt to reach NATS until the very end of Stop. /readyz reports whether
//     apps are served.
//   - Start returns when the sockets answer. If NATS is unreachable at that time, publishes fail with an error and
//     pulls wait until it is back.
//   - Until it drains, the agent creates a removed socket file again, unless something else has taken the path. It is
//     not ready while either socket file is lost.
//   - A queue's current definition is applied before its first job is delivered, and whenever it changes. It is applied
//     to the streams first, and then to the capsules.
//   - This agent leads a queue when no other agent does, even if its own apps do not use the queue. When it stops,
//     another agent takes over at once.
//   - A capsule takes jobs from a queue with a single active consumer only while it holds that queue's lease. It
//     competes for the lease while its app asks for jobs. During a drain, it releases the lease as soon as no job is in
//     flight. If the queue stops having a single active consumer, the lease is kept until the jobs delivered under it
//     are settled.
//   - Drain stops new deliveries and lets apps settle their running jobs. Publishing works until the sockets close.
//   - Stop leaves no goroutine and no socket file behind. Jobs that apps still hold return to their queues, unless they
//     stay with their workers for the next agent to adopt.
package agent
