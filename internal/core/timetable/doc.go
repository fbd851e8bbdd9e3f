// Package timetable decides which tick of which schedule is published next. A tick is one scheduled time. The package
// has no clock or I/O: callers pass the time.
//
// [Times] says when a schedule ticks, and [Progress] says which ticks have been handled. From these two, [Progress.Due]
// picks the tick to publish. A [Table] orders the schedules of a queue by the time at which each must next be checked.
// It holds only that time, and no payloads or cron expressions. Checking a schedule too early is harmless, so the table
// may lag behind the stored schedules, as long as it is told about each change.
//
//	      Wake                 its time comes                Take
//	──────────> sleeping ───────────────────────> ready ───────────> running
//	               ^                                                    │
//	               └──────────────────────── Done ──────────────────────┘
//
// # Guarantees
//
//   - Ticks come in order, and none before its time.
//   - After an outage or a refusal, only the latest tick is due. Ticks that a change of leader has delayed are all due.
//   - A schedule has at most one run at a time. A Wake during its run is not lost.
//   - Tenants with ready schedules take turns, and one tenant uses at most a quarter of the concurrent runs.
//   - A schedule that failed is retried with exponential backoff, and at its next tick at the latest.
//
// # Non-guarantees
//
//   - A deleted schedule stays in the table until its next tick, or until [Table.Forget].
//   - While 8,192 tenants wait for their turn, other due schedules join them in the order of their times.
package timetable
