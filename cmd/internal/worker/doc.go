// Package worker runs a command for each message of a worker of package client: the payload is on its stdin, and the metadata in
// FAIRLEAD_* variables. Exit code 0 is an ack, anything else a nack with the code and the last line of stderr as the reason.
// If stderr ends with a stack trace, the reason has that too.
// Lines on file descriptor 3 report progress, output and cost, or snooze or reject the job.
//
// # Guarantees
//
//   - A message is acknowledged only after its command exited with 0.
//   - When a message is revoked, its command's process group gets SIGTERM, and SIGKILL ten seconds later. The exit code counts for
//     nothing, and the job is settled only when the whole group is gone.
//   - On Linux the process groups of a killed worker's commands get SIGTERM: their messages are somebody else's then.
//   - A command has no terminal, so none can stop it. As a container's first process, the worker reaps what its commands leave behind.
//
// # Non-guarantees
//
//   - What a command leaves running in the background is not waited for.
package worker
