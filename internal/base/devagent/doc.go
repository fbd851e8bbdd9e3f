// Package devagent lets commands and clients find the agent of `fairlead run --dev` without being told its socket.
//
// The agent keeps a symbolic link to its socket at $TMPDIR/fairlead-dev-UID/agent.sock. The Python and Node clients
// look there by the same rules.
//
// # Guarantees
//
//   - Any user can create files in /tmp, so the link is trusted only if its folder is private to this user and this
//     user owns the socket. Another user therefore cannot intercept this user's jobs.
//   - The first dev agent keeps the link for as long as it runs. If that agent is killed, the next dev agent replaces
//     the link.
//
// # Non-guarantees
//
//   - Another user can create the folder first. The socket must then be named explicitly.
package devagent
