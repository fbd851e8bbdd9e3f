// Package released runs the test suites of released clients against today's clients and today's agent. It takes them from the git history.
//
// # Guarantees
//
//   - Every quick test of a release runs, but for those in corrections, each of which names the wrong result that it expected. Releases
//     before 0.4.0 have no other tests. A Python or Node file that is identical in several releases, or today, runs once.
//   - The others run unchanged, but for repairs, which remove a race, lengthen a lease or complete a TypeScript literal, as in today's
//     versions of those tests.
//
// # Non-guarantees
//
//   - A checkout without the releases' commits skips these tests, except in CI.
//   - The tests that a release marks as long do not run, nor do those of its adapters in real frameworks.
//   - They run only with LONG_TESTS=1, which CI sets. CI runs those of the first release and the last two, and "make releases" runs all.
package released
