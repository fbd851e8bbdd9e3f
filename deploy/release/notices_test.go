package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-licenses/v2/licenses"
)

// placeholderNotices stands for the real file in the tests that pack placeholder binaries.
const placeholderNotices = "the notices of others\n"

func TestOnlyKnownLicencesAreShipped(t *testing.T) {
	classifier, err := licenses.NewClassifier()
	check(t, err)
	content, err := os.ReadFile("../../internal/apps/dashboard/page/third_party/uplot/LICENSE.txt")
	check(t, err)
	mit := string(content)
	// The classifier's own module has the text of a licence that is known, but not allowed.
	assets, err := commandOutput("", nil, "go", "list", "-f", "{{.Dir}}", "github.com/google/licenseclassifier/v2/assets")
	check(t, err)
	gpl, err := os.ReadFile(filepath.Join(assets, "License/GPL-3.0/license.txt"))
	check(t, err)

	for name, c := range map[string]struct {
		files map[string]string
		want  []string
	}{
		"a licence, a notice and a package's own licence": {
			map[string]string{"LICENSE": mit, "NOTICE.txt": "Thanks to all.", "README.md": "", "used/COPYING": mit, "used/license.go": "", "unused/LICENSE": "No."},
			[]string{"lib v1: LICENSE\n", mit, "lib v1: NOTICE.txt\n", "Thanks to all.", "lib v1: used/COPYING\n"},
		},
		"no licence":                         {map[string]string{"NOTICE": mit, "README.md": mit, "used/lib.go": ""}, []string{"no licence file covers"}},
		"an unknown licence":                 {map[string]string{"LICENSE": "Ask us before you use this.", "used/lib.go": ""}, []string{"LICENSE is unknown"}},
		"an unknown licence of one package":  {map[string]string{"LICENSE": mit, "used/LICENSE": "Ask us."}, []string{"used/LICENSE is unknown"}},
		"a licence that asks for the source": {map[string]string{"LICENSE": string(gpl), "used/lib.go": ""}, []string{"has the licence GPL-3.0"}},
	} {
		root := t.TempDir()
		for file, text := range c.files {
			check(t, os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o755))
			check(t, os.WriteFile(filepath.Join(root, file), []byte(text), 0o644))
		}
		text, err := (&component{name: "lib v1", root: root, folders: []string{filepath.Join(root, "used")}}).notices(classifier)
		got := fmt.Sprintf("%s%v", text, err)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: there is no %q in\n%s", name, want, got)
			}
		}
	}
}
