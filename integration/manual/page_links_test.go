package manual

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	repositoryRoot = "../.."
	// repositoryURL begins an absolute link to a file of the repository. Unlike a relative link, it works in an installed package.
	repositoryURL = "https://github.com/fairlead/fairlead/blob/main/"
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	markdownLink = regexp.MustCompile(`\]\(((?:` + regexp.QuoteMeta(repositoryURL) + `)?[^):\s]+)\)`) // any other colon leads to another site
	manualLink   = regexp.MustCompile(`\bdocs/[a-z-]+\.md(#[a-z0-9-]+)?`)
	headingLine  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
)

// These match paths from the repository's root.
var (
	manualPage    = regexp.MustCompile(`^(README|(docs|examples)/.*|clients/[^/]+/README)\.md$`)
	packageReadme = regexp.MustCompile(`^(clients/[^/]+|deploy/bin)/README\.md$`)
	designNote    = regexp.MustCompile(`(^|/)(DESIGN\.md|doc\.go)$`)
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

// resolveLink returns the file and the anchor that a link in a file names. Both files are paths from the repository's root.
func resolveLink(file, link string) (target, anchor string) {
	path, anchor, _ := strings.Cut(link, "#")
	path, isAbsolute := strings.CutPrefix(path, repositoryURL)
	switch {
	case isAbsolute || filepath.Ext(file) != ".md":
		return path, anchor
	case path == "":
		return file, anchor
	}
	return filepath.Join(filepath.Dir(file), path), anchor
}

// forbiddenLink says why a file must not have a link, or returns "". The file is a path from the repository's root.
func forbiddenLink(file, link string) string {
	target, _ := resolveLink(file, link)
	path, _, _ := strings.Cut(link, "#")
	switch {
	case manualPage.MatchString(file) && file != "docs/README.md" && designNote.MatchString(target):
		return "which is a design note that the site and its search omit: state the fact in the manual"
	case packageReadme.MatchString(file) && path != "" && !strings.HasPrefix(path, repositoryURL) && !filepath.IsLocal(path):
		return "which is outside the installed package: link to " + repositoryURL + target
	}
	return ""
}

func TestForbiddenLinks(t *testing.T) {
	for _, c := range []struct {
		file, link string
		forbidden  bool
	}{
		{"docs/nats.md", "../DESIGN.md#further-notes", true},
		{"docs/nats.md", "../internal/core/queue/doc.go", true},
		{"docs/nats.md", repositoryURL + "clients/DESIGN.md", true},
		{"README.md", "DESIGN.md", true},
		{"docs/nats.md", "backup.md", false},
		{"docs/README.md", "../DESIGN.md", false},
		{"CONTRIBUTING.md", "DESIGN.md", false},
		{"clients/node/README.md", "../../docs/node.md", true},
		{"clients/node/README.md", "../node/package.json", true},
		{"clients/node/README.md", repositoryURL + "docs/node.md", false},
		{"clients/node/README.md", "package.json", false},
		{"clients/node/README.md", "#publish", false},
	} {
		if problem := forbiddenLink(c.file, c.link); (problem != "") != c.forbidden {
			t.Errorf("%s links to %s: got %q, want forbidden = %t", c.file, c.link, problem, c.forbidden)
		}
	}
}

// checkLinks checks the links of a Markdown file, or the pages of the manual that a source file names. The file is a path from the
// repository's root.
func checkLinks(t *testing.T, file string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repositoryRoot, file))
	if err != nil {
		t.Fatal(err)
	}
	links := manualLink.FindAllString(string(text), -1)
	if filepath.Ext(file) == ".md" {
		links = nil
		for _, m := range markdownLink.FindAllStringSubmatch(prose(text), -1) {
			links = append(links, m[1])
		}
	}
	for _, link := range links {
		target, anchor := resolveLink(file, link)
		if problem := cmp.Or(forbiddenLink(file, link), brokenLink(filepath.Join(repositoryRoot, target), anchor)); problem != "" {
			t.Errorf("%s links to %s, %s", file, link, problem)
		}
	}
}

// Links in pages lead somewhere, and so do those that programs, clients and alerts print. No link is one that forbiddenLink refuses.
func TestPageLinks(t *testing.T) {
	err := fs.WalkDir(os.DirFS(repositoryRoot), ".", func(file string, entry fs.DirEntry, err error) error {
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
