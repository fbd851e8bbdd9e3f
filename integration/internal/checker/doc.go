// Package checker runs random operations on two agents through their sockets, and judges the answers by what the manual promises.
//
// A seed gives a [Plan]: a few queue definitions, and for each a script of steps. The operations of a step run concurrently, and so do the
// scripts. Some operations stop or kill a leader, or restart or freeze NATS. [Plan.Run] records every call with its start, its end and its
// answer in a history. In the end it works each queue empty, and reads it once more. The rules then judge the history.
//
// Drills (drills.go) add what chance rarely produces. Before the script, they feed idle workers, share ids between delayed and undelayed
// jobs, and debounce an id. After it, they leave state with the leader, restart both agents, and try what that state forbids.
//
// Most plans put a distance between the agents and NATS, because agents behave differently when their leader is far away.
//
// In virtual time, the rules allow for no drift of the clock. [DrawDay] (day.go) then gives a plan that spans a day, and probes dedup
// windows, delays, backoffs, TTLs and longest waits a few milliseconds before and after they end.
//
// The oracle knows nothing of the agent's inside. A call takes effect at some moment between its start and its end; one whose outcome is
// unknown may take effect at any later time, or never. So each fact about a job comes in two strengths:
//
//   - What may have happened (causes.go) excuses an answer.
//   - What has surely happened (ends.go) obliges later answers.
//
// Events (events.go) and the ticks of schedules (schedules.go) become jobs at a time that no answer tells. Every rule applies to them, as
// it does to a publish whose outcome is unknown, and those that an answer has confirmed must be delivered.
//
// A rule reports only what no order of the overlapping calls explains.
//
// To add an operation, add a row to the table in operations.go, and a call that records its answer. If it can end a job, add it to
// causes.go. To add a promise, add a rule to the table in rules.go, and a history that breaks it to rules_test.go.
//
// # Guarantees
//
//   - A seed always gives the same plan.
//   - A slow machine makes the rules weaker, never wrong. Only what has to happen in the end has a deadline: half a minute without progress.
//
// # Non-guarantees
//
//   - Timing is the machine's, so a seed that has found a race may need several runs to find it again.
//   - Shares, rates, which job ran alone, cron expressions, single active consumers and plain NATS publishers are not checked.
package checker
