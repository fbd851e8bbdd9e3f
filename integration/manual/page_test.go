package manual

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Pages are run: the tests read the blocks of a Markdown page, type them into a shell as a reader would, and compare what is printed with
// what the page says is printed. A page is read from top to bottom, in one shell, in one folder, so that a block can use what an earlier
// one has left.
//
//	```sh       runs. It has to end with exit code 0.
//	```text     after a block that ran: its output. Otherwise it needs a directive.
//	```json     the same, compared as JSON.
//	```yaml     a configuration file, or a part of one: goes through validate.
//	```         a picture. It cannot have lines that look like commands.
//
// An HTML comment before a block, which readers do not see, says what is special about it:
//
//	<!-- doc: run
//	commands …
//	-->                              a block that readers do not see: what the page takes for granted
//	<!-- doc: exit 78 -->            the next block ends with this exit code
//	<!-- doc: until TEXT -->         the next block goes on in the background; wait until it has printed TEXT
//	<!-- doc: numbers vary -->       the numbers in the next output are an example
//	<!-- doc: file NAME -->          the next block is the text of this file: it is written into the folder
//	<!-- doc: schema NAME -->        the next block is JSON of this schema of docs/openapi.yaml
//	<!-- doc: given NAME -->         the page needs NAME; the test decides what it is
//	<!-- doc: read per tab -->       the page has tabs for Python, TypeScript, Go or Ruby, and is read once for each. A reading
//	                                 skips the blocks in the other tabs. In hidden blocks, $language is python, ts, go or ruby
//	<!-- doc: not run: REASON -->    the next block, and its output, are for reading only
//	<!-- doc: example NAME -->       the next four blocks are one example in Python, TypeScript, Go and Ruby
//	<!-- doc: each
//	commands …
//	-->                              like run, but once for each of those languages: see page_examples_test.go
//
// In outputs … stands for anything, and on a line of its own for any lines. What differs from run to run by its nature (times, sequences,
// tokens, ids) is compared by its type. JSON on a page may show fewer members than there are. After a line HTTP/1.1 … headers that the
// page does not show are ignored.
//
// No block is left out in silence: one that neither runs, nor is compared, nor has a reason is an error, and so is a directive that
// nothing follows.

// A page is a Markdown file, as the blocks in it.
type page struct {
	Name   string
	Given  []string // what it asks for with a given directive
	PerTab bool     // it is read once for each language of its tabs
	OnlyGo bool     // its examples run in no other language
	Blocks []block
}

// A block is one fenced block, or a run directive.
type block struct {
	Line   int    // of its first line in the file, from 1
	Lang   string // sh, text, json, yaml, …; "" is a picture
	Text   string // ends with a newline
	Hidden bool   // a run directive

	Exit   int    // the exit code that it has to end with
	Until  string // it goes on in the background until it has printed this
	Like   bool   // its numbers are an example
	Schema string // the schema that it follows
	NotRun string // why it is for reading only
	Output bool   // it shows what the block before it prints
	File   string // it is the text of this file

	Example string // it is one language's version of this example
	Each    bool   // an each directive
	Tab     string // the title of the tab that it is in
}

// Read reads a page. name is what messages call it.
func readPage(file, name string) (*page, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return parsePage(name, string(text))
}

var (
	fence     = regexp.MustCompile("^( *)```([a-z]*)$")
	directive = regexp.MustCompile(`^<!-- doc: ([a-z]+)(?:[: ]+(.*))?$`)
	tabStart  = regexp.MustCompile(`^<details(?: open)?><summary>(.*)</summary>$`)
	commands  = regexp.MustCompile(`(?m)^ *(\$ +)?(curl|fairlead|go (run|build|test|install)|nats (-s|pub|stream|consumer)|docker|kubectl) `)
)

// languages are those that a block can have.
var languages = []string{"", "sh", "text", "json", "yaml", "sql", "nginx", "python", "js", "ts", "go", "ruby", "java", "php", "ini"}

// Parse reads the text of a page. The error names the line of the first thing that is wrong.
func parsePage(name, text string) (*page, error) {
	p := &parser{page: &page{Name: name}, lines: strings.Split(text, "\n")}
	for p.at < len(p.lines) {
		line := p.lines[p.at]
		p.at++
		var err error
		switch {
		case fence.MatchString(line):
			err = p.block(fence.FindStringSubmatch(line))
		case directive.MatchString(line):
			err = p.directive(directive.FindStringSubmatch(line))
		case tabStart.MatchString(line):
			p.tab = tabStart.FindStringSubmatch(line)[1]
		case line == "</details>":
			p.tab = ""
		case strings.HasPrefix(line, "<<<<<<< "), strings.HasPrefix(line, ">>>>>>> "):
			err = p.errorf("two versions were not merged here")
		case strings.HasPrefix(line, "<!-- doc"):
			err = p.errorf("this directive cannot be read")
		}
		if err != nil {
			return nil, err
		}
	}
	if p.pending || len(p.tabs) > 0 {
		return nil, p.errorf("no block follows the last directive")
	}
	return p.page, nil
}

type parser struct {
	page    *page
	lines   []string
	at      int
	next    block // what directives said of the block to come
	pending bool
	example string   // the latest example
	tabs    []string // the languages that it still lacks
	tab     string   // the title of the current tab
}

func (p *parser) errorf(format string, args ...any) error {
	return fmt.Errorf("pages: %s:%d: %s", p.page.Name, p.at, fmt.Sprintf(format, args...))
}

// directive reads one that begins on the line before at.
func (p *parser) directive(m []string) error {
	verb, rest := m[1], m[2]
	if verb == "run" || verb == "each" {
		return p.hidden(verb == "each")
	}
	rest, closed := strings.CutSuffix(rest, "-->")
	if rest = strings.TrimSpace(rest); !closed || rest == "" {
		return p.errorf("a directive is one line, says something, and ends with -->")
	}
	switch verb {
	case "given":
		p.page.Given = append(p.page.Given, rest)
		return nil
	case "read":
		if p.page.PerTab = true; rest != "per tab" {
			return p.errorf("write: read per tab")
		}
		return nil
	case "example":
		if len(p.tabs) > 0 {
			return p.errorf("the example %s lacks %s", p.example, p.tabs[0])
		}
		p.example, p.tabs = rest, exampleLanguages
	case "exit":
		n, err := strconv.Atoi(rest)
		if err != nil {
			return p.errorf("%q is no exit code", rest)
		}
		p.next.Exit = n
	case "until":
		p.next.Until = rest
	case "numbers":
		if p.next.Like = true; rest != "vary" {
			return p.errorf("write: numbers vary")
		}
	case "file":
		p.next.File = rest
	case "schema":
		p.next.Schema = rest
	case "not":
		reason, ok := strings.CutPrefix(rest, "run:")
		if p.next.NotRun = strings.TrimSpace(reason); !ok || p.next.NotRun == "" {
			return p.errorf("write: not run: and the reason")
		}
	default:
		return p.errorf("there is no directive %q", verb)
	}
	p.pending = true
	return nil
}

// hidden reads a run or each directive to its end.
func (p *parser) hidden(each bool) error {
	b := block{Line: p.at + 1, Lang: "sh", Hidden: true, Each: each, Exit: p.next.Exit, Tab: p.tab}
	p.next, p.pending = block{}, false
	for ; p.at < len(p.lines); p.at++ {
		if p.lines[p.at] == "-->" {
			p.at++
			p.page.Blocks = append(p.page.Blocks, b)
			return nil
		}
		b.Text += p.lines[p.at] + "\n"
	}
	return p.errorf("a run directive does not end: write --> on a line of its own")
}

// block reads a fenced block whose first line was just passed.
func (p *parser) block(m []string) error {
	b := p.next
	p.next, p.pending = block{}, false
	b.Line, b.Lang, b.Tab = p.at+1, m[2], p.tab
	if !slices.Contains(languages, b.Lang) {
		return p.errorf("the tests know nothing of the language %q", b.Lang)
	}
	if len(p.tabs) > 0 {
		if b.Lang != p.tabs[0] {
			return p.errorf("the example %s lacks %s", p.example, p.tabs[0])
		}
		b.Example, p.tabs = p.example, p.tabs[1:]
	}
	for ; ; p.at++ {
		if p.at == len(p.lines) {
			return p.errorf("a block does not end")
		}
		if p.lines[p.at] == m[1]+"```" {
			p.at++
			break
		}
		b.Text += strings.TrimPrefix(p.lines[p.at], m[1]) + "\n"
	}
	if b.Lang == "" && b.NotRun == "" && commands.MatchString(b.Text) {
		return p.errorf("a block without a language has commands: call it sh")
	}
	if b.Lang != "" && b.Lang != "sh" && b.Lang != "yaml" && b.Schema == "" && b.File == "" && b.Example == "" && b.NotRun == "" {
		before := len(p.page.Blocks) - 1
		if before < 0 || p.page.Blocks[before].Lang != "sh" || b.Lang != "text" && b.Lang != "json" {
			return p.errorf("no block was run before this one whose output it could be: give it a directive")
		}
		b.Output, b.NotRun = true, p.page.Blocks[before].NotRun
	}
	p.page.Blocks = append(p.page.Blocks, b)
	return nil
}
