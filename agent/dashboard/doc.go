// Package dashboard shows an agent in a browser: live, without anything from elsewhere.
//
//	/                 the page, also at /queues/…, /search and /agent, with its scripts and styles
//	/overview         what it shows, asked for once a second
//	/history          the last hour
//	/tenant           the figures of one tenant
//	/jobs             one job, or a page of jobs
//	/enter/SECRET     the link that fairlead dashboard prints
//	/v1/queues/…      the calls of the admin socket, for browsers that opened such a link
//
// The files are embedded as they were written; there is no build step. The address is reached without any sign-in, so
// everything else is read-only and bounded, and the name that a browser asked for is looked at: a page from elsewhere whose name was made to
// lead here (DNS rebinding) is refused.
//
// # Who may act
//
// Who may use the admin socket can ask it for a link (see [Server.Link]). The link holds a secret that is good once and for minutes. The browser
// that opens it gets a session: another secret, in a cookie that no script can read and that no other site's page can send along.
// A request that changes something has to come from this page, by what the browser says of its origin. It is logged with the address that it
// came from, and then handled as if it had come over the admin socket.
//
// Retrying a dead letter creates a new job with the same id. The page then shows the new job.
//
// # Guarantees
//
//   - Without a session, nothing that is asked here changes anything or shows a payload, an output, a job's progress or its errors.
//   - The page loads nothing from elsewhere and runs no code but its own: its Content-Security-Policy says so to the browser.
//   - Keys, reasons and whatever else comes from messages and files reaches the page as text, never as HTML.
//   - All who look are shown the same overviews. While nobody looks, none is taken.
//   - A client beyond [MaxConnections] is hung up on.
//   - After Stop no goroutine of the server is left.
//
// # Non-guarantees
//
//   - There is no TLS and no sign-in: whoever reaches the address sees tenants' keys, job ids, and
//     how much work there is. It is loopback unless the file says otherwise.
//   - Browsers send a cookie to all ports of a host. Another server on the same host name that the operator visits could take the session over.
package dashboard
