//go:build long

package manual

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
	"github.com/fairlead/fairlead/internal/testkit/longtest"
)

func goBlocks(p *page) (texts []string) {
	for _, b := range p.Blocks {
		if b.Lang == "go" {
			texts = append(texts, b.Text)
		}
	}
	return texts
}

// takeUpgradeSteps changes a page's commands as the changelog says. It changes no program.
func takeUpgradeSteps(p *page) {
	for i, b := range p.Blocks {
		if b.Lang == "sh" && strings.HasPrefix(p.Name, "docs/transactions.md") {
			p.Blocks[i].Text = strings.ReplaceAll(b.Text, "run --dev", "run --dev --relay")
		}
		if strings.HasPrefix(p.Name, "docs/tutorial.md") { // a script edits the file from init, whose queue is now only a name
			p.Blocks[i].Text = strings.ReplaceAll(b.Text, "s/name: default/name: reports/", "s/- default/- name: reports/")
		}
	}
}

// This test types the previous release's pages with today's client and agent. TestPages already runs the Go programs that a page
// still has, so such a page waits for a release.
func TestTheGoProgramsOfThePreviousManualRun(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	tree := harness.ReleaseTree(t, harness.PreviousRelease)
	files, err := filepath.Glob(tree + "/docs/*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d pages, %v", len(files), err)
	}
	for _, file := range append(files, tree+"/README.md") {
		name := strings.TrimPrefix(file, tree+"/")
		released, err := readPage(file, name)
		if err != nil {
			t.Fatal(err)
		}
		all, err := readings(released)
		if err != nil {
			t.Fatal(err)
		}
		for _, reading := range slices.DeleteFunc(all, func(p *page) bool { return len(goBlocks(p)) == 0 }) {
			t.Run(strings.ReplaceAll(name, "/", "_"), func(t *testing.T) {
				if today, err := readPage("../../"+name, name); err == nil && slices.Equal(goBlocks(today), goBlocks(released)) {
					longtest.BeforeRelease(t)
				}
				harness.Parallel(t)
				reading.OnlyGo = true
				takeUpgradeSteps(reading)
				read(t, reading)
			})
		}
	}
}

// A file that is named on the command line takes its imports from the module of the working directory.
func TestTheGoExamplesOfThePreviousReleaseCompile(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	programs := 0
	err := filepath.WalkDir(harness.ReleaseTree(t, harness.PreviousRelease)+"/examples", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Base(path) != "main.go" {
			return err
		}
		programs++
		files, err := filepath.Glob(filepath.Dir(path) + "/*.go")
		if out, failure := exec.CommandContext(t.Context(), "go", append([]string{"vet", "-C", "../.."}, files...)...).CombinedOutput(); failure != nil {
			t.Errorf("%s: %v\n%s", path, failure, out)
		}
		return err
	})
	if err != nil || programs == 0 {
		t.Fatalf("%d programs, %v", programs, err)
	}
}
