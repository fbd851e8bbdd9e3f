package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/agnivade/levenshtein"
)

// flagError converts a flag parsing error into a usage error. For an unknown flag, it suggests a similar one, because
// cobra only makes suggestions for commands.
func flagError(command *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) && len(unknown.GetSpecifiedName()) > 1 {
		if meant := closestFlag(command, unknown.GetSpecifiedName()); meant != "" {
			err = fmt.Errorf("%w, did you mean --%s?", err, meant)
		}
	}
	return usageError(err)
}

// withUsageHint wraps an argument validator so that its errors show the command's usage line. Cobra's own errors only
// give the number of arguments.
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
		if strings.HasPrefix(err.Error(), "unknown command") { // cobra's message for arguments to a command that takes none
			return usagef("the command takes no arguments, but got %s; write: %s", quote(args[0]), written)
		}
		return usagef("%w; write: %s", err, written)
	}
}

// closestFlag returns the flag of command that is most similar to name, or "" if none is within two edits. Ties go to
// the first flag in alphabetical order. It never suggests --yes or --all, because a user who mistyped a filter would
// then delete or retry far more than intended.
func closestFlag(command *cobra.Command, name string) string {
	best, found := 3, ""
	command.Flags().VisitAll(func(f *pflag.Flag) {
		if d := levenshtein.ComputeDistance(name, f.Name); d < best && d < len(f.Name) && f.Name != "yes" && f.Name != "all" {
			best, found = d, f.Name
		}
	})
	return found
}
