// Package devagent lets commands and clients find the agent of `fairlead run --dev`
// without being told its socket.
//
// The agent keeps a symbolic link to its socket at $TMPDIR/fairlead-dev-UID/agent.sock.
// The Python and Node clients look there by the same rules.
//
// # Guarantees
//
//   - Anybody can create names in /tmp, so the link counts only if its folder is
//     private to this user and the socket is this user's too. No other user can
//     attract this one's jobs.
//   - The first dev agent keeps the link for as long as it runs. The link of one
//     that was killed is replaced by the next.
//
// # Non-guarantees
//
//   - Another user can take the folder's name. The socket must then be named explicitly.
package devagent
