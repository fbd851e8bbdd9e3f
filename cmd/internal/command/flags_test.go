package command

import (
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
