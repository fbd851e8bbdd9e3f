package longtest

import (
	"strings"
	"testing"
)

func TestWhichReleasesRun(t *testing.T) {
	for variable, want := range map[string]string{"": "a d e", "1": "a b c d e"} {
		t.Setenv("ALL_RELEASES", variable)
		if got := strings.Join(Releases(strings.Fields("a b c d e")), " "); got != want {
			t.Errorf("with ALL_RELEASES=%s: got %q, want %q", variable, got, want)
		}
	}
}
