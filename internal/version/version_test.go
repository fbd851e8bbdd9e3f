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
	for _, file := range []string{
		"package.json", "clients/node/package.json", "clients/python/pyproject.toml", "clients/python/fairlead_client/__init__.py",
		"clients/ruby/lib/fairlead/version.rb",
	} {
		text, err := os.ReadFile("../../" + file)
		if err != nil || !strings.Contains(string(text), `"`+Source+`"`) {
			t.Errorf("%s does not declare %s (%v)", file, Source, err)
		}
	}
}

func TestTheChartAndTheManualNameTheSameVersion(t *testing.T) {
	for file, want := range map[string]string{
		"deploy/chart/Chart.yaml": "\nversion: " + Source + "\nappVersion: " + Source + "\n",
		"docs/kubernetes.md":      "dist/fairlead-" + Source + ".tgz",
		"docs/other-languages.md": "fairlead:" + Source,
		"CHANGELOG.md":            "\n## " + Source,
		"docs/upgrading.md":       "\n| " + Source + " |",
	} {
		if text, err := os.ReadFile("../../" + file); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (%v)", file, want, err)
		}
	}
}
