// Package checker runs random operations on two agents through their sockets, and checks the responses against the
// promises of the manual.
//
// A seed determines a [Plan], which has a few queue definitions and a script of steps for each queue. The operations of
// a step run concurrently, and so do the scripts. Some operations stop, restart or kill a leader, restart or freeze
// NATS, or fail a journal record.
// [Plan.Run] records every call in a history, with its start time, its end time and its response. After the scripts, it
// empties each queue and reads the queue once more. The rules then check the history.
//
// Drills (drills.go) are fixed sequences of calls that cover cases which random operations rarely produce. The drills
// before the script publish to idle workers, use the same ids for delayed and undelayed jobs, repeat publishes with
// tokens (tokens.go), and debounce an id. The drills after the script give the leader some state, such as a pause, and
// restart both agents. They then attempt the operations that this state forbids.
//
// Pipelines (pipelines.go) run last, in each of the random queues. They cover signals, the costs of steps, unknown
// kinds, frameworks' retries, full stores, a full NATS and restores. Scripts and pipelines both check that every wait
// has a reason (reasons.go), and that everything drains. Finally, one tenant keeps publishing, and must not starve another
// (turns.go).
//
// One operation is a worker that asks to prefetch a backlog (prefetch.go). It gives waiting jobs back, or is killed with them.
//
// Most plans add network latency between the agents and NATS, because agents behave differently when their leader is
// far away.
//
// In virtual time, the rules allow for no clock drift. Virtual time also makes it possible to run the plan of [DrawDay]
// (day.go), which spans a day. That plan probes dedup windows, delays, backoffs, TTLs and maximum debounce waits a few
// milliseconds before and after they end.
//
// The oracle, which evaluates the history, knows nothing about the agent's internals. It assumes that a call takes
// effect at some moment between its start and its end. A call whose outcome is unknown might take effect at any later
// time, or never. The oracle therefore keeps two kinds of fact about a job:
//
//   - A fact about what might have happened (causes.go) can justify a response.
//   - A fact about what has certainly happened (ends.go) constrains all later responses.
//
// Events (events.go) and the ticks of schedules (schedules.go) become jobs at a time that no response reveals. The
// rules treat such a job like the job of a publish whose outcome is unknown. In addition, the job must be delivered if
// a response has confirmed its event or tick.
//
// A rule reports a violation only if no ordering of the overlapping calls explains the responses.
//
// To add an operation, add a row to the table in operations.go, and a session method that makes the call and records
// its response. If the operation can end a job, add it to causes.go too. To add a promise, add a rule to the table in
// rules.go, and add a history that violates the promise to rules_test.go.
//
// # Guarantees
//
//   - A seed always gives the same plan.
//   - On a slow machine the rules detect fewer violations, but they never report a false one. The only deadline applies
//     to things that must happen eventually, and it is half a minute without progress.
//
// # Non-guarantees
//
//   - The seed does not determine the timing, so a seed that has found a race might need several runs to find it again.
//   - The checker does not cover the sizes of fair shares, whether a rate is kept, which job ran alone, cron expressions
//     or plain NATS publishers. definition_test.go lists the settings that it does not draw.
package checker
