package command

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
)

// warningsOf returns the warnings that "fairlead status" shows.
func warningsOf(s *api.AgentStatus) []string { return append(s.DescribeFailing(), s.Warnings...) }

// addFailOnWarningFlag adds --fail-on-warning to a command that prints a status. Once the command has succeeded, *shown
// must be that status. The error repeats the warnings, so that cron mails them although stdout is discarded.
func addFailOnWarningFlag(command *cobra.Command, shown **api.AgentStatus) {
	fail := command.Flags().Bool("fail-on-warning", false, "exit with 1 if the status has a warning, and repeat the warnings on stderr")
	show := command.RunE
	command.RunE = func(command *cobra.Command, args []string) error {
		if err := show(command, args); err != nil || !*fail {
			return err
		}
		if warnings := warningsOf(*shown); len(warnings) > 0 {
			return fmt.Errorf("the agent has %s:\n  %s", countOf(len(warnings), "warning"), strings.Join(warnings, "\n  "))
		}
		return nil
	}
}
