// Package testbinary builds and starts programs for the tests that need real processes.
//
// # Guarantees
//
//   - [Build] always builds from the current source. The go command links the program once and keeps it in its build
//     cache, so the tests of all packages share that work.
//   - A process that [Start] runs ends with its test. It and its descendants also die with the test binary, even if
//     that is killed.
//   - Once a test has called [Adopt], [Start] or [Agent], go test reuses its result only while the module's files are
//     unchanged.
//
// # Non-guarantees
//
//   - A built program has no debug information, and its version names no commit.
//   - A cached result survives a change of the installed tools, and a new file or folder at the top of the module.
package testbinary
