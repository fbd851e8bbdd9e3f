package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	markdownLink = regexp.MustCompile(`\]\(([^):\s]+)\)`) // an address with a colon leads to another site
	manualLink   = regexp.MustCompile(`\bdocs/[a-z-]+\.md(#[a-z0-9-]+)?`)
	headingLine  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
)

// prose returns a Markdown file without its code blocks and comments.
func prose(text []byte) string {
	return fencedBlock.ReplaceAllString(htmlComment.ReplaceAllString(string(text), ""), "")
}

// brokenLink says why a link leads nowhere, or returns "". The path is that of the file, and the anchor may be empty.
func brokenLink(path, anchor string) string {
	if _, err := os.Stat(path); err != nil {
		return "which does not exist"
	}
	if anchor == "" || filepath.Ext(path) != ".md" {
		return ""
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	for _, m := range headingLine.FindAllStringSubmatch(prose(text), -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return ""
		}
	}
	return "which has no such heading"
}

// checkLinks checks the links of a Markdown file, or the pages of the manual that a source file names.
func checkLinks(t *testing.T, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	base, links := "../..", manualLink.FindAllString(string(text), -1)
	if filepath.Ext(file) == ".md" {
		base, links = filepath.Dir(file), nil
		for _, m := range markdownLink.FindAllStringSubmatch(prose(text), -1) {
			links = append(links, m[1])
		}
	}
	for _, link := range links {
		path, anchor, _ := strings.Cut(link, "#")
		target := file
		if path != "" {
			target = filepath.Join(base, path)
		}
		if problem := brokenLink(target, anchor); problem != "" {
			t.Errorf("%s links to %s, %s", file, link, problem)
		}
	}
}

// Links in pages lead somewhere, and so do those that programs, clients and alerts print.
func TestPageLinks(t *testing.T) {
	err := filepath.WalkDir("../..", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "dist", "node_modules", "third_party"}, entry.Name()):
			return filepath.SkipDir
		case entry.Type().IsRegular() && slices.Contains([]string{".md", ".go", ".py", ".js", ".rb", ".yaml", ".service"}, filepath.Ext(file)):
			checkLinks(t, file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestPageIndexListsAllPages(t *testing.T) {
	index, err := os.ReadFile("../../docs/README.md")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if name := filepath.Base(file); name != "README.md" && !strings.Contains(string(index), "]("+name+")") {
			t.Errorf("docs/README.md does not list %s", name)
		}
	}
}
