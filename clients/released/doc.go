// Package released runs the test suites of released clients against today's clients and today's agent. It takes them from the git history.
//
// # Guarantees
//
//   - Every test of a release runs, but for those in corrections, each of which names the wrong result that it expected.
//   - The others run unchanged, but for repairs, which remove a race or lengthen a lease, as in today's versions of those tests.
//
// # Non-guarantees
//
//   - A checkout without the releases' commits skips these tests, except in CI.
//   - They run only with LONG_TESTS=1, which CI sets.
package released
