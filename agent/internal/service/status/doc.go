// Package status answers the questions of operators, metrics and the dashboard about an agent and its queues.
//
// A [Reporter] collects what the other services and each queue's leader know, and turns it into the types of package api.
//
// # Guarantees
//
//   - A report changes no job and no setting.
//   - A queue whose leader does not answer hides no other queue.
//   - [Reporter.CachedStatus] sends no request, so metrics can call it at every scrape.
//
// # Non-guarantees
//
//   - A report is not a snapshot. Its parts are read one after another.
package status
