// This file collects the reasons why queues cannot serve. Any part of the agent reports to one [ProblemBoard]; status, the list of
// queues, the log and the metric fairlead_queue_problem all read from it.
//
// # Guarantees
//
//   - A problem is logged when it begins, once a minute while it is reported again, and when it ends. A retry loop can therefore
//     report every failure.
//   - A problem stays on the board until its reporter clears it.
//
// # Non-guarantees
//
//   - A board belongs to one agent. Other agents see a leader's problem only as its effect, such as a queue without a leader.

package node
