// Package tcp opens the agent's TCP listeners, and serves HTTP on them with resource limits.
//
// # Guarantees
//
//   - Errors from [Listen] name the setting that the address comes from, and say how to change it.
//   - A connection beyond the limit is closed at once, without affecting the other connections.
//   - After [Server.Stop], the address is free and all connections are closed. If Stop returns nil, no request is in
//     progress.
//
// # Non-guarantees
//
//   - The package limits only time, header size and connections. Authorization and any other limits are up to the
//     handlers.
package tcp
