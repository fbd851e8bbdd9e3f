package wire

import (
	"strings"

	"golang.org/x/mod/semver"
)

// This file compares the versions that NATS servers announce. An unknown version counts as a new one.

// IsOlderVersion reports whether the first version is older than the second. It compares the three numbers of a version such
// as 2.14.10, and ignores any suffix. It returns false if the first version does not have that form.
func IsOlderVersion(version, than string) bool {
	version = "v" + strings.TrimPrefix(version, "v")
	release := strings.TrimSuffix(semver.Canonical(version), semver.Prerelease(version))
	return release != "" && strings.HasPrefix(version, release) && semver.Compare(release, "v"+than) < 0
}

// RevivesDeletions reports whether a server of this version can bring deleted messages back after it was killed.
func RevivesDeletions(version string) bool { return precedesPatch(version, "2.14.11", "2.15.4") }

// ReportsEachReplica reports whether a server of this version counts a stream's size once for each replica, when it
// reports the reserved bytes of an account without tiers.
func ReportsEachReplica(version string) bool { return !precedesPatch(version, "2.14.11", "2.15.4") }

// precedesPatch reports whether a version lacks a change that the given releases of 2.14 and 2.15 brought.
func precedesPatch(version, in214, in215 string) bool {
	if IsOlderVersion(version, "2.15.0") {
		return IsOlderVersion(version, in214)
	}
	return IsOlderVersion(version, in215)
}
