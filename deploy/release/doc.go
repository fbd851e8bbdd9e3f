// Command release builds everything that a release consists of, from the commit that is checked out:
//
//	make release          all of it, into dist/
//
// It needs Go, git, and for the clients python3 and npm. It uses no Docker, and no network but the Go module proxy.
//
// # Guarantees
//
//   - Only committed files go in: the program works on a clone of the commit.
//   - The version is the tag's (v0.1.0 gives 0.1.0). Between tags it names the commit, as the go command does.
//     In a repository without tags it is the version that the source declares.
//   - The same commit gives the same bytes, with the same versions of Go, npm and Python.
package main
