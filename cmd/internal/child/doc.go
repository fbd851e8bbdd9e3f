// Package child runs the command of "fairlead run -- COMMAND", and relays signals to it.
//
// The command stays in this process's group, so that it can read the terminal and Ctrl-Z stops both. Signals from a
// terminal, or from a platform that signals every process, therefore reach the command directly. Relaying such a signal
// would deliver it twice, and many workers abandon their jobs on a second signal.
//
// Go does not reveal who sent a signal. So an idle cat process, the witness, runs beside the command. If a signal has
// killed or stopped the witness, it was sent to the command too, and is not relayed.
//
// # Guarantees
//
//   - A signal that is sent only to this process reaches the command. A signal to the whole process group reaches the
//     command once.
//   - SIGTSTP, SIGTTIN and SIGTTOU stop this process only if they have stopped the command, and only on a terminal.
//   - While the command runs, every child of this process is reaped, including the orphans that process 1 inherits. No
//     other code in the process may wait for a child during that time.
//   - On Linux, the command gets SIGTERM if this process is killed.
//   - If LISTEN_PID names this process, the command finds its own id there, and can use the inherited sockets.
//
// # Non-guarantees
//
//   - A signal can arrive twice if cat is not installed, or if the sender takes more than 100 ms to signal the
//     processes one by one.
//   - SIGWINCH and SIGCONT arrive twice if they are sent to the whole group. So do job-control signals to a group that
//     no shell controls.
//   - The command's own children are neither signalled nor waited for.
package child
