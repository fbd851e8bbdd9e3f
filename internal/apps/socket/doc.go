// Package socket serves the agent's API as HTTP/1.1 with keep-alive on two Unix sockets: one for apps and one for
// operators. Package api defines the API's types and terms. This package parses requests, enforces limits on them, and
// writes the responses.
//
// # Concepts
//
// Listen creates the socket file. A Server serves one of two sets of routes on it, which its Face selects: App
// (publish, pull, settle, sessions and reads) or Admin (reads and operator actions). A Server makes no decisions about
// jobs. It calls the Agent for those, and records the jobs that it delivers to apps in a delivery.Book.
//
//	connection -> conn (peer credentials, connection limit, write deadlines, its session)
//	           -> exchange (one request: its route, queue, key and parameters)
//	           -> the route's handler, such as handlePublish, handlePull or handleSettle
//
// # Guarantees
//
//   - The server checks a body's declared size before it reads the body or allocates memory for it. A body without a
//     declared size is measured while it arrives. The total size of all bodies in memory is limited too.
//   - No part of a request is silently ignored. Unknown parameters, unknown Fairlead headers and features that this
//     version lacks are rejected with an error that names them.
//   - An app receives exactly the bytes that were published, however they are stored. If a payload cannot be
//     decompressed within its limits, the agent rejects that job on the app's behalf and delivers the pull's other
//     jobs. A pull holds little more decompressed data than its largest payload.
//   - If a pull's response cannot be written, its jobs return to their queues at once, and no attempt is counted. Once
//     the response is written, a lost job counts as an attempt.
//   - A session ends when its connection closes. Closing a connection also ends the deliveries that were pulled on it
//     with session=connection.
//   - A client that sends or reads too slowly is disconnected, and does not affect other clients. Waiting for a job,
//     holding a session open and leaving a connection idle do not count as slow. An idle connection is closed only to
//     make room for a new one.
//   - Clients that look up or wait for jobs always leave half of the connections to workers and publishers.
//   - Every response has the Fairlead-State header. Every error from a handler has the form
//     {"error":{"code","message"}}.
//   - The socket file has its permissions before any client can connect. An existing file is replaced only if its owner
//     is dead. On shutdown, the file is removed only if it is still the one that this process created.
//
// # Non-guarantees
//
//   - A request that is not valid HTTP gets net/http's own error response.
//   - A response counts as written once the kernel has accepted it. If the app dies before reading it, each job in it
//     loses an attempt.
//   - A client that half-closes its connection during a pull is treated as disconnected, and gets an error that says
//     so. Its earlier publishes and settlements are still applied.
//   - An allow list of groups is compared only with the peer's primary group.
package socket
