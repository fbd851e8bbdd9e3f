package top

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/fairlead/fairlead/agent/api"
)

// Terminal holds the terminal's input and output for [Run], and the function that fetches data from the agent.
type Terminal struct {
	In  io.Reader
	Out io.Writer
	// Interval is the time between two refreshes. Zero means one second.
	Interval time.Duration
	// FetchOverview fetches the latest overview from the agent. It must return within a bounded time.
	FetchOverview func(ctx context.Context) (*api.Overview, error)
}

// Run displays m in full screen, and refreshes it until the user quits or ctx ends. It returns nil in both cases, after
// restoring the terminal.
func Run(ctx context.Context, t Terminal, m Model) error {
	p := tea.NewProgram(&program{ctx: ctx, terminal: t, model: m}, tea.WithContext(ctx), tea.WithInput(t.In), tea.WithOutput(t.Out), tea.WithoutSignalHandler())
	if _, err := p.Run(); err != nil && !errors.Is(err, tea.ErrProgramKilled) && ctx.Err() == nil {
		return fmt.Errorf("top: %w", err)
	}
	return nil
}

// program adapts a Model to bubbletea's tea.Model interface.
type program struct {
	ctx      context.Context
	terminal Terminal
	model    Model
}

type overviewMsg struct {
	overview *api.Overview
	err      error
}

type refreshMsg struct{}

// Init implements tea.Model.
func (p *program) Init() tea.Cmd { return p.fetchOverview }

func (p *program) fetchOverview() tea.Msg {
	o, err := p.terminal.FetchOverview(p.ctx)
	return overviewMsg{o, err}
}

// Update implements tea.Model.
func (p *program) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		p.model = p.model.Resize(msg.Width, msg.Height)
	case tea.KeyPressMsg:
		if msg.Text == "" {
			return p, p.press(msg.String())
		}
		return p, p.press(strings.Split(msg.Text, "")...)
	case tea.PasteMsg:
		if p.model.typing {
			return p, p.press(strings.Split(msg.Content, "")...)
		}
	case overviewMsg:
		if msg.err != nil {
			p.model = p.model.SetError(msg.err, time.Now())
		} else {
			p.model = p.model.SetOverview(msg.overview, time.Now())
		}
		return p, tea.Tick(cmp.Or(p.terminal.Interval, time.Second), func(time.Time) tea.Msg { return refreshMsg{} })
	case refreshMsg:
		return p, p.fetchOverview
	}
	return p, nil
}

// press passes the named key presses to the model in order. It returns tea.Quit if one of them quits the program, and
// otherwise nil.
func (p *program) press(names ...string) tea.Cmd {
	for _, name := range names {
		var quit bool
		if p.model, quit = p.model.Press(name); quit {
			return tea.Quit
		}
	}
	return nil
}

// View implements tea.Model.
func (p *program) View() tea.View {
	v := tea.NewView(p.model.Screen())
	v.AltScreen = true
	return v
}
