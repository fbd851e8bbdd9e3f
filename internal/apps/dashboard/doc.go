// Package dashboard serves a live web page about an agent. The page needs no external resources.
//
//	/                 the page, also at /queues/…, /search and /agent, with its scripts and styles
//	/overview         the page's data, which it fetches once a second
//	/history          the last hour
//	/tenant           the figures of one tenant
//	/profile          the details of one tenant
//	/schedules        the schedules of a queue or a tenant, the paused ones first
//	/suggestions      the tenants whose keys contain a text
//	/jobs             one job, or a page of jobs
//	/kept             whether the history keeps a done job's payload, for an operator
//	/enter/SECRET     the sign-in link that fairlead dashboard prints
//	/v1/queues/…      the admin socket's API, for browsers that have signed in
//
// The files are embedded unchanged; there is no build step. They are served to everyone. The data needs a session, the
// proxy's secret or the setting dashboard.anonymous. All routes except the admin API are read-only and bounded. The
// server also checks the Host header, to reject a foreign page whose domain name resolves to this address (DNS rebinding).
//
// # Operator actions
//
// Any user of the admin socket can request a sign-in link (see [Server.Link]). The link contains a secret that is valid
// once, for a few minutes. The browser that opens it gets a session. That is another secret, in a cookie that scripts
// cannot read and that pages of other sites cannot send. A request that changes anything must come from the dashboard's
// own page, according to the origin that the browser reports. It is then handled and logged
// as if it had arrived on the admin socket.
//
// Retrying a dead letter creates a new job with the same id. The page then shows the new job.
//
// # Behind a proxy
//
// With dashboard.url, all routes are also served below that URL's path. A request that has the proxy's secret can name
// its user in a header. A named user is a viewer, who may read errors. One in dashboard.operators has the same
// permissions as a session. Each request reads the current settings, so a reload applies at once.
//
// # Guarantees
//
//   - Without dashboard.anonymous, a request that has neither a session nor the proxy's secret gets none of the agent's data.
//   - Only an operator can change anything, or read or search a job's payload, headers, output or progress.
//   - The text of the search box is in no address and no log, and neither is the text around a match.
//   - Only operators and viewers can read a job's errors.
//   - The page loads nothing from other origins, and runs only its own code. Its Content-Security-Policy enforces this.
//   - Tenant keys, reasons and all other content from jobs and configuration files reach the page as text, never as
//     HTML.
//   - All viewers share the same overviews. Without viewers, no overview is built.
//   - Connections beyond [MaxConnections] are closed.
//   - After Stop, none of the server's goroutines is left.
//
// # Non-guarantees
//
//   - There is no TLS. The address is a loopback address unless it is configured otherwise.
//   - Browsers send a cookie to all ports of a host. If the operator visits another server with the same host name,
//     that server could steal the session.
package dashboard
