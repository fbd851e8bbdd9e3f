package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mostWordsInGuide is the limit of a guide, in visible words. When a guide outgrows it, split the guide by task, or move its
// details to a reference page. Do not compress its sentences.
const mostWordsInGuide = 950

// These limit the words of all guides, and of all written pages. When a feature needs more, first look for a fact that stands
// twice, or that has become untrue.
const (
	mostWordsInGuides = 33_400
	mostWordsWritten  = 78_600
)

// uncountedPages are generated.
var uncountedPages = []string{"commands-reference.md", "configuration-reference.md"}

// referencePages are looked up and not read through, so each is as long as its facts. So is any page named *-reference.md.
var referencePages = []string{
	"benchmarks.md", "clients.md", "go.md", "guarantees.md", "logs.md", "metrics.md", "node.md",
	"operations.md", "protocol.md", "python.md", "ruby.md", "simulate.md", "upgrading.md",
}

func isReferencePage(file string) bool {
	return strings.HasSuffix(file, "-reference.md") || slices.Contains(referencePages, filepath.Base(file))
}

var (
	htmlComment = regexp.MustCompile(`(?s)<!--.*?-->`)
	closedTab   = regexp.MustCompile(`(?s)<details>.*?</details>`)
	markup      = regexp.MustCompile("(?m)^ *```.*$|\\]\\([^)]*\\)|</?(details|summary|picture|source|img)\\b[^>]*>")
	wordLike    = regexp.MustCompile(`[\pL\pN]`)
)

// visibleWords counts what a reader of a page sees, in prose, tables and code. Of an example in several languages, that is one tab.
func visibleWords(text string) int {
	for _, hidden := range []*regexp.Regexp{htmlComment, closedTab, markup} {
		text = hidden.ReplaceAllString(text, "")
	}
	return len(slices.DeleteFunc(strings.Fields(text), func(word string) bool { return !wordLike.MatchString(word) }))
}

func TestVisibleWords(t *testing.T) {
	text := "# One\n\n| [two](a.md#b) | three |\n| --- | --- |\n<!-- doc: run\nls\n-->\n" +
		"<details open><summary>four</summary>\n\n```python\nfive = 6\n```\n</details>\n<details><summary>Go</summary>\n\nhidden\n</details>\n"
	if got := visibleWords(text); got != 6 {
		t.Errorf("%d words, want 6", got)
	}
}

// With -v, this prints the length of each page.
func TestPageLengths(t *testing.T) {
	files, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	guides, written := 0, 0
	for _, file := range append(files, "../../README.md") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		words := visibleWords(string(text))
		t.Logf("%5d %s", words, file)
		if !slices.Contains(uncountedPages, filepath.Base(file)) {
			written += words
		}
		if isReferencePage(file) {
			continue
		}
		guides += words
		if words > mostWordsInGuide {
			t.Errorf("%s has %d words, and a guide may have %d", file, words, mostWordsInGuide)
		}
	}
	t.Logf("%5d in the guides, and %d in all written pages", guides, written)
	if guides > mostWordsInGuides {
		t.Errorf("the guides have %d words, and may have %d", guides, mostWordsInGuides)
	}
	if written > mostWordsWritten {
		t.Errorf("the written pages have %d words, and may have %d", written, mostWordsWritten)
	}
}
