// Package released runs the test suites of released clients against today's clients and today's agent. It takes them from the git history.
//
// # Guarantees
//
//   - Every test of a release runs, but for those in corrections, each of which names the wrong result that it expected.
//   - What a test expects is never changed. The changes in repairs keep a slow machine from failing one.
//
// # Non-guarantees
//
//   - A checkout without the releases' commits skips these tests, except in CI.
//   - They run only with LONG_TESTS=1, which CI sets.
package released
