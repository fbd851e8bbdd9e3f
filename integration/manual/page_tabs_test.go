package manual

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/harness"
)

// tabLanguages maps the titles of the tabs in a page that is read per tab to the value of $language.
var tabLanguages = map[string]string{"Python": "python", "TypeScript": "ts", "Go": "go", "Ruby": "ruby"}

// readings returns the page as each of its readers sees it: once, or once for each title that its tabs have.
func readings(p *page) ([]*page, error) {
	if !p.PerTab {
		return []*page{p}, nil
	}
	tabs := map[string]bool{}
	for _, b := range p.Blocks {
		if b.Tab == "" {
			continue
		}
		if tabLanguages[b.Tab] == "" {
			return nil, fmt.Errorf("%s:%d: no reading runs the tab %s", p.Name, b.Line, b.Tab)
		}
		tabs[b.Tab] = true
	}
	if len(tabs) == 0 {
		return nil, fmt.Errorf("%s is read per tab, but has no tabs", p.Name)
	}
	var all []*page
	for _, tab := range slices.Sorted(maps.Keys(tabs)) {
		setLanguage := block{Lang: "sh", Hidden: true, Text: "language=" + tabLanguages[tab] + "\n"}
		seen := slices.DeleteFunc(slices.Clone(p.Blocks), func(b block) bool { return b.Tab != "" && b.Tab != tab })
		all = append(all, &page{Name: p.Name + " in " + tab, Given: p.Given, Blocks: append([]block{setLanguage}, seen...)})
	}
	return all, nil
}

func TestAReadingSkipsTheOtherTab(t *testing.T) {
	tab := func(title, command string) string {
		return "<details><summary>" + title + "</summary>\n\n```sh\n" + command + "\n```\n\n</details>\n"
	}
	text := "<!-- doc: read per tab -->\n" + tab("Python", "python3") + tab("TypeScript", "node") + "```sh\nboth\n```\n"
	typed := func(text string) string {
		p, err := parsePage("p", text)
		if err != nil {
			t.Fatal(err)
		}
		all, err := readings(p)
		if err != nil {
			return err.Error()
		}
		var words []string
		for _, reading := range all {
			for _, b := range reading.Blocks {
				words = append(words, strings.TrimSpace(b.Text))
			}
		}
		return strings.Join(words, " ")
	}
	harness.Equal(t, "what is typed", typed(text), "language=python python3 both language=ts node both")
	harness.Equal(t, "with a tab for Go", typed(text+tab("Go", "vet")), "language=go both vet language=python python3 both language=ts node both")
	harness.Equal(t, "with an unknown tab", typed(text+tab("Rust", "cargo")), "p:22: no reading runs the tab Rust")
	harness.Equal(t, "without tabs", typed("<!-- doc: read per tab -->\n```sh\nboth\n```\n"), "p is read per tab, but has no tabs")
}
