// Package worker provides the two ways in which "fairlead work" runs a job. A [Poster] posts it to an app's HTTP handler. A
// [Runner] runs a command, which gets the payload on stdin, and the metadata in FAIRLEAD_* variables.
//
// Exit code 0 acknowledges the job. Any other code fails the attempt, with the code and the last line of stderr as the
// reason. If stderr ends with a stack trace, the reason includes it. The command can write lines to file descriptor 3
// to report progress, output and cost, or to snooze or reject the job.
//
// # Guarantees
//
//   - A job is acknowledged only after its command has exited with 0.
//   - When a job is revoked, its command's process group gets SIGTERM, and SIGKILL ten seconds later. The exit code is
//     ignored, and the job is settled only when the whole group is gone.
//   - On Linux, if the worker is killed, the process groups of its commands get SIGTERM, because their jobs will go to
//     other workers.
//   - A command has no controlling terminal, so a terminal cannot stop it. If the worker is a container's first
//     process, it reaps the orphans of its commands.
//   - A posted job is acknowledged only after a complete 2xx response with "Fairlead-Result: done".
//   - An attempt posts its job at most once. A job of which no byte was sent uses no attempt.
//   - A Poster takes no job while its app fails the pings.
//   - The secret appears in no error, output or log.
//
// # Non-guarantees
//
//   - The worker does not wait for background processes that a command leaves running.
//   - A handler can outlive its request, for example if a proxy or the worker dies. The job's next attempt can then run beside it.
package worker
