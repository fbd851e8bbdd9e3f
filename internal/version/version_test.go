package version

import (
	"os"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	for module, want := range map[string]string{
		"v0.2.0":  "0.2.0",
		"(devel)": Source + "+devel",
		"v0.0.0-20261220100000-0123456789ab+dirty": Source + "+0123456789ab.dirty",
		"v0.1.1-0.20261220100000-0123456789ab":     "0.1.1-0.20261220100000-0123456789ab",
	} {
		if got := Of(module); got != want {
			t.Errorf("%s is %s, want %s", module, got, want)
		}
	}
}

func TestTheClientsDeclareTheSameVersion(t *testing.T) {
	for _, file := range []string{"node/package.json", "python/fairlead_client/__init__.py"} {
		text, err := os.ReadFile("../../clients/" + file)
		if err != nil || !strings.Contains(string(text), `"`+Source+`"`) {
			t.Errorf("%s does not declare %s (%v)", file, Source, err)
		}
	}
}
