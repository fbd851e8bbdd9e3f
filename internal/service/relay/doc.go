// Package relay runs the relay of client/outbox inside the agent, and reports on it.
//
// The relay publishes through a server of its own, which listens only in memory. Its rows therefore pass the same checks
// as an app's batch, but no list of users applies to it, and it needs no socket file. The caller opens the database, so
// that the agent links no driver.
//
// # Guarantees
//
//   - No failure of the database stops the relay, or makes [Service.Status] wait.
//   - The same failure is logged at most once a minute.
//   - A measurement of the table reads at most 10,000 rows.
//   - The status warns if row-level security can hide rows from the relay.
//   - [Service.Stop] lets the batch in progress finish.
//
// # Non-guarantees
//
//   - A status shows the table as it was up to five seconds ago, or longer while a batch holds the only connection.
//   - Beyond 10,000 rows, their number is PostgreSQL's estimate.
package relay
