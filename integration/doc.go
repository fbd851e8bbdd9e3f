// Package integration tests Fairlead as its users meet it: the built binary as a process of its own, a real nats-server,
// real sockets, files and signals, and nothing of the agent's inside. What a cheaper test can show is not shown again here.
//
// # Layers
//
// go test ./integration/ builds the binary and the server once and takes about a minute on two cores. Two variables add to it:
//
//   - LONG_TESTS=1, which CI sets, adds the tests that call slow. They run side by side, so shared widens their time limits.
//   - FAIRLEAD_SLOW=1, which make faults and make scale set, also adds those that call benchmarkOnly. Every test then runs at its
//     full size and asks for the promised times, which needs a quiet machine and -parallel=1.
//
// # Harness
//
// An [agent] is a running binary; its methods speak HTTP on its socket without the project's own client, so that a
// mistake which server and client share is still seen. A natsServer is a standalone server that can be killed and
// started again on the same port and store, a cluster is three of them, and a link a network to it that loses what a test wants. A worker is an app that
// survives all that and writes down what happens to it in a history, which is judged in the end. Everything a failed test started
// prints its log. Nothing sleeps in order to wait: tests wait for the thing itself, with a deadline that is far beyond the
// promise unless the promise is the time.
//
// # Virtual time
//
// A test that only waits for time runs inside [virtually]. The same harness then starts its agents and servers in this process, on a
// virtual clock, and the test asserts promised times exactly. Package inprocess has an example and the limits. Signals, clusters,
// disks and real hosts need processes.
//
// # Sizing
//
// For each row that make sizing prints, the benchmark starts a new server and new agents, and measures three seconds of idle time.
// It then publishes the jobs directly to NATS. The agents split the jobs equally, and pull 64 at a time.
//
// # Guarantees
//
// A test here asserts what users are promised: orders, counts, ratios, answers, exit codes. Where a promise is a time,
// that time is asserted and no other: of three or more rounds, half have to keep it, because machines that tests run on stand still
// now and then.
//
// # Non-guarantees
//
// Throughput is not asserted, only compared within one run.
package integration
