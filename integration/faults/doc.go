// Command faults runs the fault matrix. It injects every fault that Fairlead must survive, using the real binary and
// real servers. It then prints a table that shows which faults were injected, and whether each promise held.
//
//	go run ./integration/faults                       all rows, about 25 minutes on two cores
//	go run ./integration/faults --only cluster        rows whose name contains a word
//	go run ./integration/faults --seed 7              different random choices
//	go run ./integration/faults --soak 1h             random faults for an hour, and then the checker
//	go run ./integration/faults --soak 1h --only cluster   the same on three servers
//
// # How it works
//
// A scenario is a test in an integration suite. The command runs the scenarios of the selected rows, and gives them an
// event log. The harness writes each fault to the log when it injects the fault. Each scenario writes its verdicts,
// which say whether a promise held, together with its measurements. The table takes its faults and verdicts from that
// log alone, so it counts only the injections that the log records.
//
// # Guarantees
//
// The exit code is 0 only if every scenario of every selected row ran and passed, every verdict says that its promise
// held, and each row's faults were injected.
//
// # Non-guarantees
//
// Clock faults change the clock of a single process, and not that of the machine. Clocks that run at different speeds
// are only simulated, so their row counts scenarios instead of injected faults.
package main
