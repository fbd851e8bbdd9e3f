// Package cron implements the API calls for schedules, and publishes the jobs of the schedules that are due.
//
// A schedule comes from the configuration file or from the API. A tick is one run of a schedule, and publishes one job.
// Package timetable decides when a tick is due, and package recurring stores the schedules and their progress. This
// package connects both to the node. Any agent can change a schedule, but only the queue's leader publishes its ticks.
//
// # Guarantees
//
//   - The job of a tick takes the same path as an app's publish, with the same limits and metrics.
//   - The API cannot set a schedule with the name of a configured one.
//   - A pause is a record of package controls, so it lasts however the schedule is set again. A resume publishes no tick
//     from before it.
//
// # Non-guarantees
//
//   - The counts of schedules in a status can be a few seconds old.
//   - Only the status at a queue's leader says that schedules which were set through the API are overdue.
//   - A pause or a resume takes effect when the leader's agent sees it, usually within milliseconds.
package cron
