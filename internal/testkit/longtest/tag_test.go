package longtest

import (
	"runtime/debug"
	"testing"
)

func TestLongTestsNeedTheirTag(t *testing.T) {
	for _, c := range []struct {
		long, slow, tags string
		refused          bool
	}{
		{},
		{tags: "long"},
		{long: "1", tags: "netgo,long"},
		{long: "1", refused: true},
		{long: "1", tags: "longer", refused: true},
		{slow: "1", refused: true},
	} {
		t.Setenv("LONG_TESTS", c.long)
		t.Setenv("FAIRLEAD_SLOW", c.slow)
		err := checkTag([]debug.BuildSetting{{Key: "-tags", Value: c.tags}})
		if (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
