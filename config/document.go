package config

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/internal/base/textfile"
)

// parseDocument parses the text of a configuration file, and returns its root YAML node. If the text cannot be parsed,
// it records a problem and returns nil.
func (d *decoder) parseDocument(text string) *yaml.Node {
	if len(text) > maxFileSize { // check first: decoding could shrink a truncated file below the limit
		d.problemAt(newPosition(1, 1), "", "the file is larger than the limit of 1MiB")
		return nil
	}
	text = textfile.Decode(text)
	if at, problem := findInvalidByte(text); problem != "" {
		d.problemAt(positionOf(text, at), "", "%s", problem)
		return nil
	}
	text, masked := maskVariables(versionDirective.ReplaceAllString(text, "${1}1.1"))
	dec := yaml.NewDecoder(strings.NewReader(text))
	doc, err := nextDocument(dec)
	second, more := doc, err
	if err == nil {
		second, more = nextDocument(dec)
	}
	switch {
	case errors.Is(err, io.EOF):
		d.problemAt(newPosition(1, 1), "", "the file is empty: write at least the nats and queues sections, such as\nnats: {url: nats://HOST:4222}\nqueues: [{name: orders}]")
		return nil
	case more == nil:
		d.problemAt(second, "", "a second YAML document begins here: the file must have only one")
	case !errors.Is(more, io.EOF):
		where, problem := syntaxProblem(text, more)
		d.problemAt(where, "", "%s", problem)
	}
	if err != nil {
		return nil
	}
	if masked {
		unmaskVariables(doc)
	}
	return doc.Content[0]
}

// versionDirective matches a %YAML 1.2 directive at the start of a file. The YAML parser accepts only 1.1, so the
// version is rewritten. That is safe because this package interprets all scalars itself.
var versionDirective = regexp.MustCompile(`^((?:[ \t]*(?:#.*)?\r?\n)*%YAML[ \t]+)1\.2\b`)

// nextDocument returns the next non-empty YAML document from dec. It converts panics of the YAML parser to errors,
// because a malformed file must never crash the agent.
func nextDocument(dec *yaml.Decoder) (doc *yaml.Node, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("yaml: cannot be parsed (%v)", r)
		}
	}()
	for {
		doc = new(yaml.Node)
		if err := dec.Decode(doc); err != nil || (value{Node: *doc.Content[0]}).describe() != "an empty value" {
			return doc, err
		}
	}
}

// findInvalidByte returns the offset of the first control character or invalid UTF-8 byte that YAML forbids, and a
// message about it. The message is "" if there is none.
func findInvalidByte(text string) (at int, problem string) {
	for i, r := range text {
		switch {
		case r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f:
			return i, fmt.Sprintf("the control character 0x%02X is not allowed in YAML: remove it", r)
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)):
			return i, fmt.Sprintf("the byte 0x%02X is not UTF-8: save the file as UTF-8", text[i])
		}
	}
	return 0, ""
}

// positionOf returns a node that holds the line and column of byte offset i in text.
func positionOf(text string, i int) *yaml.Node {
	line := text[strings.LastIndexByte(text[:i], '\n')+1 : i]
	return newPosition(strings.Count(text[:i], "\n")+1, utf8.RuneCountInString(line)+1)
}

var errorForm = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line ([0-9]+): )?(.*?)(?:unknown anchor '(.*)' referenced)?$`)

// findAlias returns the offset of the first alias of an anchor in text, or -1. It prefers one that is outside a comment, and is
// not the start of a longer name.
func findAlias(text, anchor string) int {
	alias := regexp.MustCompile(`(?m)^[^#\n]*?(\*` + regexp.QuoteMeta(anchor) + `)(?:[^\w-]|$)`)
	if found := alias.FindStringSubmatchIndex(text); found != nil {
		return found[2]
	}
	return strings.Index(text, "*"+anchor)
}

// syntaxProblem converts an error of the YAML parser to a position in text and a helpful message. The parser reports no
// column, and its line number is sometimes missing or wrong.
func syntaxProblem(text string, err error) (*yaml.Node, string) {
	m := errorForm.FindStringSubmatch(err.Error())
	if at := findAlias(text, m[3]); m[3] != "" && at >= 0 {
		return positionOf(text, at), fmt.Sprintf("there is no anchor &%s before this alias", shorten(m[3]))
	}
	line, _ := strconv.Atoi(m[1])
	if strings.HasPrefix(m[2], "did not find expected") {
		line++ // grammar errors count lines from 0, and scanner errors from 1
	}
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	line = min(max(line, 1), len(lines))
	if isReportedAtBlockStart(m[2]) {
		line = findErrorLine(err, lines)
	}
	for n := line; n <= min(line+1, len(lines)); n++ { // for a tab, the parser reports the previous line
		if rest := strings.TrimLeft(lines[n-1], " "); strings.HasPrefix(rest, "\t") {
			return newPosition(n, len(lines[n-1])-len(rest)+1), "a tab cannot indent YAML: use spaces"
		}
	}
	if line > 1 && strings.Contains(lines[line-2], ":\u00a0") { // that key parses as a value, so the error is one line late
		line--
	}
	message, content := "the file is not YAML: "+m[2], lines[line-1]
	if before, _, ok := strings.Cut(content, "${"); ok && strings.ContainsAny(before, "{[") {
		message += " (inside {…} and […], put \"${VAR}\" in quotes)"
	} else {
		message += syntaxHint(m[2], content)
	}
	return newPosition(line, len(content)-len(strings.TrimLeft(content, " "))+1), message
}
