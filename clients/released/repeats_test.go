package released

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

// todaysTestFiles returns the texts of today's Python and Node test files, which the clients' own packages run.
func todaysTestFiles(t *testing.T, today string) map[string]bool {
	t.Helper()
	texts := map[string]bool{}
	for _, file := range slices.Concat(longtest.Files(t, today+pythonFiles), longtest.Files(t, today+nodeFiles)) {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		texts[string(data)] = true
	}
	return texts
}

// removeRepeats deletes a release's Python or Node test files whose texts are in seen, and
// adds the others to seen. These files need nothing of their release, so a repeat would run the same code against the
// same client. A file with a correction stays, because the suite checks that each correction applies. So does a
// file that another one imports.
func removeRepeats(t *testing.T, pattern, release string, seen map[string]bool) {
	t.Helper()
	files, _ := filepath.Glob(pattern)
	left, texts := len(files), make([]string, len(files))
	for i, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		texts[i] = string(data)
	}
	for i, file := range files {
		text, imports := texts[i], "from "+strings.TrimSuffix(filepath.Base(file), ".py")+" import "
		if slices.ContainsFunc(texts, func(other string) bool { return strings.Contains(other, imports) }) {
			continue
		}
		if slices.ContainsFunc(corrections, func(c correction) bool { return c.release == release && strings.Contains(text, c.test) }) {
			continue
		}
		if seen[text] && left > 1 { // an empty suite would count as a failure
			left--
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
		}
		seen[text] = true
	}
}

func TestEachVersionOfATestFileRunsOnce(t *testing.T) {
	seen, corrected := map[string]bool{}, corrections[0]
	for _, c := range []struct {
		name, release, text string
		runs                bool
	}{
		{"a new file", "a", "one", true},
		{"an unchanged file", "b", "one", false},
		{"a file that another uses with from a import x", "b", "one", true},
		{"a changed file", "c", "two", true},
		{"a corrected file", corrected.release, corrected.test, true},
		{"the same file without its correction", "d", corrected.test, true},
	} {
		tree := t.TempDir()
		file := tree + "/a"
		if err := errors.Join(os.WriteFile(file, []byte(c.text), 0o600), os.WriteFile(tree+"/b", []byte(c.name), 0o600)); err != nil {
			t.Fatal(err)
		}
		removeRepeats(t, tree+"/*", c.release, seen)
		_, err := os.Stat(file)
		expect.Equal(t, c.name+" runs", err == nil, c.runs)
	}
}
