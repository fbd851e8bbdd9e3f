// Package outbox publishes jobs within a transaction of the app's own PostgreSQL or SQLite database.
//
// [Outbox.Publish] writes each job as a row of the table "outbox", so the job commits or rolls back with the app's other
// changes. [Outbox.Relay] sends committed rows to the agent, and deletes a row once the agent has confirmed its job:
//
//	box := outbox.Outbox{Dialect: outbox.Postgres}
//	go box.Relay(ctx, db)
//
//	err := box.Publish(ctx, tx, outbox.NewTypedJob(sendReceipt, Receipt{Order: 17}, client.Message{Key: "acme"}))
//
// Create the table in the app's migrations, with [PostgresSchema] or [SQLiteSchema]. The package imports no driver.
//
// A job without an ID gets the id of its row. If a relay fails between its publish and its delete, the next relay sends
// the same id again, and the agent drops the duplicate. So give each queue a dedup_window that outlasts an outage.
//
// # Guarantees
//
//   - A committed row becomes exactly one job, if it is deleted within the queue's dedup_window after its first publish.
//     A row that is rolled back becomes none.
//   - A tenant's jobs reach their queue in the order of the arguments of Publish, and in the order of transactions that
//     ran one after another.
//   - Any number of relays may run, and one works at a time. On SQLite, no transaction is open while it publishes.
//   - If a queue has no room for a tenant, the relay skips that tenant's rows, and tries them again after a second.
//     Other tenants' rows do not wait for them. A queue that is unknown or full is skipped in the same way.
//   - A row that the agent refuses as invalid stays in the table unchanged, is logged, and blocks no other row. The relay
//     tries it again after ten seconds.
//   - After a request without an answer, a relay leaves the table to the others until its agent answers and is connected
//     to NATS.
//   - A published row that row-level security keeps from being deleted is logged, and no relay publishes it again.
//   - After an error of PostgreSQL, a relay closes that connection.
//   - [Outbox.Stats] counts every row that is not yet a job, and a refusal does not reset a row's age.
//   - Publish writes all of its jobs or none. If it refuses a job, the transaction remains usable.
//   - A job keeps its options and its headers, including traceparent.
//   - A relay uses one connection at a time, and leaves no state in a database session. It therefore works with a pool of
//     one connection, and through a pooler in transaction mode.
//
// # Non-guarantees
//
//   - A job with the ID of an earlier job of its tenant is a duplicate, whatever its Kind, unless Dedup or Replace say
//     otherwise. Relay logs such a row. A repeated row with Replace replaces again. The agent also forgets the id of a job
//     that was cancelled, purged, evicted, expired or erased.
//   - Later rows of a batch can overtake a row for which the agent returns an error. The order is also lost if a relay of
//     another kind reads the table, or if PostgreSQL's clock steps back.
//   - The table is not shared fairly. Rows leave it oldest first, so a flood that the agent accepts delays later rows.
//     Each read also passes over the rows that the relay skips, so a great many of those slow it down.
//   - All rows of a queue without a Key are one tenant, even if the queue finds their tenants with key_from.
//   - A request that the agent does not answer holds up all rows for ten seconds, once. So does a relay that freezes, for
//     30 seconds on PostgreSQL. On SQLite, a relay that freezes or is killed holds them up for three seconds.
//   - While a tenant's oldest rows find no room, its later rows wait too, even those of another priority level.
//   - PostgreSQL keeps a payload's value, but not its text. It reorders the fields of an object, keeps only the last of
//     two fields with one name, and changes white space, escapes and the notation of numbers.
//   - The relay skips a row that PostgreSQL expands beyond any job's size, unless the numbers that cause it are nested
//     more than 1000 levels deep. If such a row passes 1 GB as text, every read fails until you delete it.
//   - A job's Delay and TTL start when the relay publishes it.
package outbox
