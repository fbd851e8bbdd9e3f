package command

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// selectingFlags lists the flags that choose what a command acts on. Whoever gives two values means both. With any other
// flag, a later value overrides an earlier one, such as the default in a wrapper script.
var selectingFlags = []string{"all", "error", "group", "id", "key", "kind", "priority", "queue", "reason", "seq", "state", "tenant"}

// singleFlag wraps a flag that holds one value, so that a second, different value never replaces the first in silence.
type singleFlag struct {
	pflag.Value
	name    string
	command *cobra.Command
	earlier *string // nil until the flag is given
}

func (f *singleFlag) Set(s string) error {
	switch {
	case f.earlier == nil || *f.earlier == s:
	case slices.Contains(selectingFlags, f.name):
		return fmt.Errorf("the flag takes only one value, and already has %s: remove one of them, or run the command once for each", quote(*f.earlier))
	default:
		f.command.PrintErrf("warning: --%s was given more than once, and only its last value applies\n", f.name)
	}
	f.earlier = &s
	return f.Value.Set(s)
}

// checkRepeatedFlags makes the flags of command and its subcommands report a second value, unless they collect a list.
func checkRepeatedFlags(command *cobra.Command) {
	for _, child := range command.Commands() {
		checkRepeatedFlags(child)
	}
	command.Flags().VisitAll(func(f *pflag.Flag) {
		switch f.Value.(type) {
		case pflag.SliceValue, *numbersFlag:
		default:
			f.Value = &singleFlag{Value: f.Value, name: f.Name, command: command}
		}
	})
}
