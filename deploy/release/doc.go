// Command release builds all release artifacts from the commit that is checked out:
//
//	make release                        all of it, into dist/
//	make release PLATFORM=linux/amd64   the same for one platform
//	make release CLIENT=python          one language's packages for this machine; also node or ruby
//
// It needs Go and git, and Python 3.15, npm or Ruby for that language's packages. It does not use Docker, and contacts
// only the Go module proxy and PyPI.
// The scripts scan, verify and publish in this folder take the result to the registries.
// The templates of the fairlead-bin packages are in deploy/bin.
//
// # Guarantees
//
//   - The artifacts contain only committed files, because the build uses a clone of the commit.
//   - The version comes from the tag (v0.1.0 gives 0.1.0). Between tags it names the commit, as the go command does. In
//     a repository without tags it is the version that the source declares.
//   - The binaries are built with the toolchain that go.mod names, which the go command downloads.
//     The patches of nats-server in this folder are the only changes to them.
//   - Everything that contains a binary also has the licences and notices of what that binary contains. A dependency
//     whose licence is unknown, or asks for more than that, fails the build.
//   - The same commit gives the same bytes, with the same versions of Go, npm, Python and RubyGems.
package main
