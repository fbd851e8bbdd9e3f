// Package cron carries out the API's calls about schedules, and publishes the jobs of the schedules that are due.
//
// A schedule comes from the configuration file or from the API. Package timetable decides when it is due, and package recurring stores it
// and its progress. This package connects those to the node: any agent can change a schedule, and the queue's leader publishes its jobs.
//
// # Guarantees
//
//   - The job of a tick takes the same path as an app's publish, with the same limits and metrics.
//   - The API cannot set a schedule with the name of a configured one.
//
// # Non-guarantees
//
//   - The counts of schedules in a status can be a few seconds old.
package cron
