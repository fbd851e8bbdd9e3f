package longtest

import (
	"errors"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// CheckTag returns an error if long tests are enabled, but the test binary was built without the tag "long". Such a run would
// omit the tagged files and still pass. TestMain calls it in the packages that have such files, or stand beside those that do.
func CheckTag() error { return checkTag(buildSettings()) }

func checkTag(settings []debug.BuildSetting) error {
	if !Enabled() || slices.ContainsFunc(settings, hasLongTag) {
		return nil
	}
	return errors.New("LONG_TESTS or FAIRLEAD_SLOW is set, but most long tests are not compiled: add -tags long")
}

// WithTag skips the test unless the binary was built with the tag "long". It is for a test whose file cannot have the tag,
// because quick tests need its helpers. Its package must call [CheckTag].
func WithTag(t testing.TB) {
	t.Helper()
	if !slices.ContainsFunc(buildSettings(), hasLongTag) {
		t.Skip("takes long; add -tags long to run it")
	}
}

func buildSettings() []debug.BuildSetting {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info.Settings
	}
	return nil
}

func hasLongTag(s debug.BuildSetting) bool {
	return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), "long")
}
