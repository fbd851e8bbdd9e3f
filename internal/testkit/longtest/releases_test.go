package longtest

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestWhichReleasesAreBuilt(t *testing.T) {
	text, err := os.ReadFile("../../../.ci/releases")
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Fields(string(text))
	t.Setenv("LONG_TESTS", "1")
	t.Setenv("FAIRLEAD_SLOW", "")
	for variable, want := range map[string][]string{"": all[len(all)-2:], "1": all} {
		t.Setenv("ALL_TESTS", variable)
		var got []string
		for _, commit := range all {
			t.Run(commit, func(t *testing.T) {
				WithBuildOf(t, commit)
				got = append(got, commit)
			})
		}
		if !slices.Equal(got, want) {
			t.Errorf("with ALL_TESTS=%s: got %q, want %q; update the list built", variable, got, want)
		}
	}
}
