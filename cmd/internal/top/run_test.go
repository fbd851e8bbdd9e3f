package top

import (
	"context"
	"errors"
	"testing"

	tea "charm.land/bubbletea/v2"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestAFailedRefreshKeepsTheLastOverviewUntilTheNextOne(t *testing.T) {
	first, second, failure := new(api.Overview), new(api.Overview), errors.New("the agent is gone")
	var p program
	for _, c := range []struct {
		fetched, shown *api.Overview
		err            error
	}{{first, first, nil}, {nil, first, failure}, {second, second, nil}} {
		p.terminal.FetchOverview = func(context.Context) (*api.Overview, error) { return c.fetched, c.err }
		_, fetch := p.Update(refreshMsg{})
		_, next := p.Update(fetch())
		expect.Equal(t, "the right overview is shown", p.model.overview == c.shown, true)
		expect.Equal(t, "the error", p.model.fetchErr, c.err)
		expect.Equal(t, "another refresh follows", next != nil, true)
	}
}

func TestPastedTextGoesOnlyIntoTheFilter(t *testing.T) {
	var p program
	for _, msg := range []tea.Msg{tea.PasteMsg{Content: "q"}, tea.KeyPressMsg{Text: "/a"}, tea.PasteMsg{Content: "q"}, tea.KeyPressMsg{Code: tea.KeyEnter}} {
		if _, quit := p.Update(msg); quit != nil {
			t.Fatalf("%v ends the program", msg)
		}
	}
	expect.Equal(t, "the filter", p.model.Filter, "aq")
	_, quit := p.Update(tea.KeyPressMsg{Text: "q"})
	expect.Equal(t, "a typed q ends the program", quit != nil, true)
}
