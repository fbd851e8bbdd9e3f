// Package harness starts and drives the agents, NATS servers, clusters and networks that the integration suites share. A helper that
// only one suite needs belongs in that suite. Package integration is the guide to the suites.
//
// A suite calls [Main] from its TestMain, and its tests call [Parallel] instead of t.Parallel. Paths are relative to the suite's
// folder, so each suite must be directly below integration/.
//
// # Guarantees
//
//   - Every process that the harness starts ends with its test. If the test has failed, the process's output is logged.
//   - The limits on parallel tests and on clusters hold for all suites of one go test command together.
//
// # Non-guarantees
//
//   - Tests that do not call [Parallel] are not counted by those limits. They run alone in their suite, but beside other suites.
package harness
