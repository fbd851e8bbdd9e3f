// Package child runs the command of "fairlead run -- COMMAND", and passes signals on to it.
//
// The command stays in this process's group, so that it can read the terminal and Ctrl-Z stops both. A terminal, and a platform that
// signals every process, therefore reach the command directly. Passing such a signal on would deliver it twice, and many workers take
// a second signal as an order to abandon their jobs. Go does not tell who sent a signal, so an idle cat runs beside the command as a
// witness: a signal that has killed or stopped the witness went to the command too.
//
// # Guarantees
//
//   - A signal to this process alone reaches the command. A signal to the whole process group reaches it once.
//   - SIGTSTP, SIGTTIN and SIGTTOU stop this process only if they have stopped the command, and only on a terminal.
//   - Every child of this process is reaped while the command runs, including the orphans that process 1 inherits. Nothing else in
//     the process may wait for a child during that time.
//   - On Linux, the command gets SIGTERM if this process is killed.
//
// # Non-guarantees
//
//   - A signal can arrive twice if there is no cat, or if the sender takes more than 100 ms to go through the processes one by one.
//   - SIGWINCH and SIGCONT to the whole group arrive twice. So do the signals of job control to a group that no shell controls.
//   - The command's own children are neither signalled nor waited for.
package child
