// Package version determines the version string of a Fairlead build.
package version

import "strings"

// Source is the version that this source tree declares. The client packages declare the same version.
const Source = "1.5.0"

// Of returns the version of a build, given the module version that the go command recorded. If the repository has tags,
// the result is that version without its "v". Otherwise it is [Source] followed by "+" and the commit, or by "+devel"
// if the commit is unknown.
func Of(module string) string {
	if pseudo, untagged := strings.CutPrefix(module, "v0.0.0-"); untagged {
		_, commit, _ := strings.Cut(pseudo, "-")
		return Source + "+" + strings.ReplaceAll(commit, "+", ".")
	}
	if tagged, ok := strings.CutPrefix(module, "v"); ok {
		return tagged
	}
	return Source + "+devel"
}
