package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fairlead/fairlead/internal/spelling"
)

// flagError converts an error about a flag into a usage error, and names the flag that was probably meant: cobra
// does that for commands only.
func flagError(command *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) && len(unknown.GetSpecifiedName()) > 1 {
		if meant := closestFlag(command, unknown.GetSpecifiedName()); meant != "" {
			err = fmt.Errorf("%w, did you mean --%s?", err, meant)
		}
	}
	return usageError(err)
}

// withUsageHint adds the command's usage to an error about its arguments: cobra only counts them.
func withUsageHint(check cobra.PositionalArgs) cobra.PositionalArgs {
	if check == nil {
		return nil
	}
	return func(command *cobra.Command, args []string) error {
		err := check(command, args)
		if err == nil || command.Parent() == nil {
			return err
		}
		written := command.Parent().CommandPath() + " " + command.Use
		if strings.HasPrefix(err.Error(), "unknown command") { // cobra's word for an argument where there are none
			return usagef("the command takes no arguments, but got %s; write: %s", quote(args[0]), written)
		}
		return usagef("%w; write: %s", err, written)
	}
}

// closestFlag returns the flag whose name is at most two edits away, the first of them in alphabetical order. It never names one that
// skips a question or selects everything: whoever meant a filter would delete or retry far more with it.
func closestFlag(command *cobra.Command, name string) string {
	best, found := 3, ""
	command.Flags().VisitAll(func(f *pflag.Flag) {
		if d := spelling.Distance(name, f.Name); d < best && d < len(f.Name) && f.Name != "yes" && f.Name != "all" {
			best, found = d, f.Name
		}
	})
	return found
}
