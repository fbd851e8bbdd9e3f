// Package broker connects an agent to NATS JetStream, which stores the queues. It publishes jobs, and converts the jobs
// that a queue's leader assigns into messages for apps. Only this package and its subpackages know the names of
// subjects and streams.
//
// A [Client] is one agent's connection. The other parts are subpackages. Each of them imports only those below it in
// this list:
//
//	world          the access of a queue's leader and members to NATS
//	delays         delayed jobs
//	deadletters    jobs that have failed permanently
//	streams        creates, updates and checks the streams of a queue
//	headers        the headers of a stored job
//	counters       counters for metrics
//	bucket         the coordination bucket: records that agents share, cached in memory
//	wire           sends requests to JetStream, and interprets its responses and timeouts
//	rights         the NATS permissions that an agent may need, and how to check them
//	names          the names of streams and subjects, and the encoding of tenant keys
//	credentials, embedded, logthrottle    authentication, the in-process server, rate-limited logging
//
// # Publishing
//
// Every publish takes the same steps, which are in publishop.go. It first gets a ticket in its tenant's lane, which
// keeps the tenant's publishes in order (package lanes). It then asks the queue's leader, if its id or its lock
// requires that. Finally it is written, alone or in a group that shares one disk sync (package groupcommit).
//
// # Subjects
//
// A queue is one stream. A message's subject contains its priority level and its tenant key:
//
//	fl.q.<queue>.p<level>.<key>     a job with a priority
//	fl.q.<queue>.d.<key>            a job without one, which runs at the queue's current default level
//
// # Guarantees
//
//   - No limit is exceeded, and every accepted job is stored.
//   - A tenant key cannot add a token or a wildcard to a subject. Keys are encoded reversibly, so two keys never share
//     a token ([names.EncodeKey]).
//   - An expired job is not admitted. A job that expires while it runs stays in the stream for 24 more hours.
//
// # Non-guarantees
//
//   - After a crash of the server, events that were copied from a source in the previous two minutes or so can arrive
//     again, even if their jobs are finished.
//   - An acknowledged write reaches the disk within the server's sync interval, not at once.
package broker
