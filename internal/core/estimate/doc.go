// Package estimate predicts how many jobs start before a waiting job, and how long that job waits. It is arithmetic on
// a [Line], a summary of the queue from the job's point of view.
//
// Each other tenant goes first with the least of three numbers of jobs:
//
//   - Its backlog, plus the jobs that it publishes during the wait.
//   - The turns that it gets before the job's own turn. A higher level has no such bound.
//   - What its limits allow during the wait.
//
// The wait is the time in which the busy slots do the work of all those jobs. That work depends on the wait, so
// bisection finds it.
//
// # Guarantees
//
//   - The wait is never shorter than the limits of the job's tenant and queue allow.
//   - The cost depends only on the number of groups in the Line.
//
// # Non-guarantees
//
//   - The results are estimates, and no decision may depend on them.
//   - Starvation guards, headroom and changes in the number of workers are ignored.
package estimate
