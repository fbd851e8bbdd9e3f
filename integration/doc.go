// Package integration is the guide to the tests that use Fairlead as its users do: with the built binary as its own process, a real
// nats-server, and real sockets, files and signals. They do not look inside the agent, and do not repeat what a cheaper test can show.
//
// # Suites
//
// The tests are in five packages. Each one links another test binary, so do not add more.
//
//   - behaviour tests what each feature does for apps and operators.
//   - recovery tests crashes, network faults, clusters, damaged stores, and backup and restore. It also has the random tests: the
//     checker, the torture run and the soak.
//   - scale tests and measures costs under load.
//   - manual runs the documentation and the examples.
//   - upgrade opens the stores of every release, and runs the current code together with the previous one.
//
// go test ./integration/... builds the binary and the server once, and runs the quick tests: those of manual, and the few in
// behaviour/essentials_test.go. All other tests need -tags long. Three variables add more, and the first two fail without the tag:
//
//   - LONG_TESTS=1, which CI sets, adds the tests that call harness.Slow. They run in parallel, so harness.TimeLimit widens their time limits.
//   - FAIRLEAD_SLOW=1, which make faults and make scale set, also adds those that call harness.BenchmarkOnly. Every test then runs at its
//     full size and asserts the promised times, which needs a quiet machine, one suite at a time, and -parallel=1.
//   - ALL_TESTS=1, which make everything sets, adds to LONG_TESTS=1 the tests that first compile a program for minutes, such as most
//     earlier releases.
//
// # Harness
//
// Package internal/harness has the helpers that several suites need. An Agent is a running binary. Its methods speak HTTP on its
// socket without the project's own client, so that a mistake which server and client share is still seen. A NATSServer is a standalone
// server that can be killed and restarted on the same port and store. A Cluster is three servers, and a Link is a proxy that delays or
// cuts traffic. In the recovery suite, a worker is an app that survives these faults and records its deliveries in a history, which is
// checked at the end.
//
// When a test fails, every process that it started prints its log. No test sleeps in order to wait. It waits for the condition itself,
// with a generous deadline unless the time is what is promised.
//
// Parallel tests call harness.Parallel instead of t.Parallel. go test runs several suites at once, and the harness limits the tests
// and the clusters of all of them together.
//
// # Virtual time
//
// A test that only waits for time runs inside harness.Virtually. The harness then starts its agents and servers in the test's process,
// on a virtual clock, and the test asserts promised times exactly. Package inprocess has an example and the limits. Signals, clusters,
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
