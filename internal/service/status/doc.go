// Package status reports the state of an agent and its queues to operators, the metrics and the dashboard.
//
// A [Reporter] collects data from the other services and from each queue's leader, and converts it into the types of
// package api.
//
// # Guarantees
//
//   - A report changes no job and no setting.
//   - If one queue's leader does not answer, the other queues are still reported.
//   - [Reporter.CachedStatus] sends no request, so the metrics can call it at every scrape.
//
// # Non-guarantees
//
//   - A report is not a snapshot. Its parts are read one after another.
package status
