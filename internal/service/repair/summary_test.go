package repair

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/selection"
)

func TestGroupsHaveOneKindAndOneFirstLine(t *testing.T) {
	long := "x" + strings.Repeat("é", maxLine)
	letters := []api.DeadLetter{
		{Kind: "mail", Key: "a", LastError: "timeout after 5 s"},
		{Kind: "mail", Key: "a", LastError: "timeout\n  at send"},
		{Kind: "mail", Key: "b", LastError: "\ntimeout \r\n  at connect"},
		{Key: "a", LastError: "timeout"},
		{Kind: "mail", Key: "a", LastError: "timeout"},
		{},
		{LastError: long + "a"},
		{LastError: long + "b"},
	}
	tally := newTally(100)
	for i := range letters {
		letters[i].DiedAt = time.Unix(int64(i), 0)
		tally.add(&letters[i])
	}
	summary := tally.summary()
	var got []string
	for _, g := range summary.Groups {
		got = append(got, fmt.Sprintf("%s|%.17s|%d|%d %q|%d-%d", g.Kind, g.Error, g.Count, g.Tenants, g.Keys, g.FirstAt.Unix(), g.LastAt.Unix()))
		filter := selection.Filter{Group: g.ID, Since: g.FirstAt, Until: g.LastAt}
		selected := slices.DeleteFunc(slices.Clone(letters), func(d api.DeadLetter) bool { return !filter.SelectsLetter(&d) })
		if len(selected) != int(g.Count) || len(g.Error) > maxLine+len("…") || !utf8.ValidString(g.Error) {
			t.Errorf("%+v selects %d dead letters", g, len(selected))
		}
	}
	want := []string{
		`mail|timeout|3|2 ["a" "b"]|1-4`, `mail|timeout after 5 s|1|1 ["a"]|0-0`, `|timeout|1|1 ["a"]|3-3`, `||1|1 [""]|5-5`,
		`|xéééééééééééééééé|1|1 [""]|6-6`, `|xéééééééééééééééé|1|1 [""]|7-7`,
	}
	if !slices.Equal(got, want) || summary.Matched != 8 || summary.GroupsTotal != 6 {
		t.Errorf("%d dead letters in %d groups:\n%s", summary.Matched, summary.GroupsTotal, strings.Join(got, "\n"))
	}
}

func TestALateLargeGroupIsFoundAmongUniqueErrors(t *testing.T) {
	tally := newTally(2)
	for i := range 1000 {
		tally.add(&api.DeadLetter{LastError: "no order " + strings.Repeat("x", i+1)})
	}
	for i := range 50 {
		tally.add(&api.DeadLetter{Key: fmt.Sprint(i % 10), LastError: "the database is down"})
	}
	withText := 0
	for _, g := range tally.groups {
		if g.text != nil {
			withText++
		}
	}
	s := tally.summary()
	if withText != 3 || s.GroupsTotal != 1001 || len(s.Groups) != 2 || s.Groups[1].Error != "no order x" {
		t.Fatalf("the text of %d groups was kept; %+v", withText, s)
	}
	if g := s.Groups[0]; g.Error != "the database is down" || g.Count != 50 || g.Tenants != 10 || len(g.Keys) != sampleKeys {
		t.Errorf("%+v", g)
	}
}

func TestAGroupShowsAPatternOnlyIfItsLinesDiffer(t *testing.T) {
	letters := []api.DeadLetter{
		{LastError: "no order 1"}, {LastError: "no order 2"}, {LastError: "no order 1"},
		{LastError: "timeout after 30 s"}, {LastError: "timeout after 30 s"},
		{LastError: "no order <*>"},
	}
	tally := newTally(100)
	for i := range letters {
		tally.add(&letters[i])
	}
	var got []string
	for _, g := range tally.summary().Groups {
		filter := selection.Filter{Group: g.ID}
		selected := slices.DeleteFunc(slices.Clone(letters), func(d api.DeadLetter) bool { return !filter.SelectsLetter(&d) })
		got = append(got, fmt.Sprintf("%s|%s|%d|%d", g.Error, g.Pattern, g.Count, len(selected)))
	}
	if want := []string{"no order 1|no order <*>|3|3", "timeout after 30 s||2|2", "no order <*>||1|1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
