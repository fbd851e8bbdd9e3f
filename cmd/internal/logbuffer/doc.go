// Package logbuffer stands between the agent and the reader of its log, so that a slow reader cannot hold up a decision.
//
// # Guarantees
//
//   - A write never waits for the output. A line that does not fit into the buffer is dropped whole.
//   - Lines keep their order. Each reaches the output in one write, so that it does not mix with the lines of an app that
//     shares the pipe.
//   - The number of dropped lines is reported where they are missing, without waiting for another line.
//
// # Non-guarantees
//
//   - The buffered lines are lost if the process crashes, or if the output does not take them before Flush gives up.
//   - Errors of the output are ignored, because there is nowhere to report them.
package logbuffer
