package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestTenantIsAnotherNameOfKey(t *testing.T) {
	s := newShell(t, nil)
	commands := 0
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		for _, child := range c.Commands() {
			visit(child)
		}
		if key := c.Flags().Lookup("key"); key != nil {
			commands++
			if err := c.ParseFlags([]string{"--tenant", "acme"}); err != nil || !key.Changed || key.Value.String() != "acme" {
				t.Errorf("%s --tenant acme: the key is %q, %v", c.CommandPath(), key.Value, err)
			}
		}
	}
	visit(s.app.rootCommand())
	if commands == 0 {
		t.Error("no command has --key")
	}
	s.mustRun(exitUsage, "publish", "q", "--batch", "f", "--tenant", "acme") // the rules of --key apply
}

func TestHelpShowsPlainSwitches(t *testing.T) {
	s := newShell(t, nil)
	calls := [][]string{{}, {"--help"}, {"help"}, {"help", "run"}}
	for _, command := range withSubcommands(s.app.rootCommand().Commands()) {
		calls = append(calls, append(strings.Fields(command.CommandPath())[1:], "--help"))
	}
	for _, args := range calls {
		out := s.mustRun(0, args...)
		if !strings.Contains(out, "-h, --help  ") || strings.Contains(out, "true|false") || strings.Contains(out, "(default false)") {
			t.Errorf("fairlead %s:\n%s", strings.Join(args, " "), out)
		}
	}
}
