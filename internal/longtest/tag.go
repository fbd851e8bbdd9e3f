package longtest

import (
	"errors"
	"runtime/debug"
	"slices"
	"strings"
)

// CheckTag returns an error if long tests are enabled, but the test binary was built without the tag "long". Such a run would
// omit the tagged files and still pass. TestMain calls it in the packages that have such files, or stand beside those that do.
func CheckTag() error {
	info, _ := debug.ReadBuildInfo()
	return checkTag(info)
}

func checkTag(info *debug.BuildInfo) error {
	if !Enabled() || info != nil && slices.ContainsFunc(info.Settings, hasLongTag) {
		return nil
	}
	return errors.New("LONG_TESTS or FAIRLEAD_SLOW is set, but most long tests are not compiled: add -tags long")
}

func hasLongTag(s debug.BuildSetting) bool {
	return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), "long")
}
