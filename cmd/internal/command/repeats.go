package command

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// singleFlag wraps a flag that holds one value. It refuses a second, different value, which would replace the first.
type singleFlag struct {
	pflag.Value
	first *string // nil until the flag is given
}

func (f *singleFlag) Set(s string) error {
	if f.first != nil && *f.first != s {
		return fmt.Errorf("the flag takes only one value, and already has %s: remove one of them, or run the command once for each", quote(*f.first))
	}
	f.first = &s
	return f.Value.Set(s)
}

// refuseRepeatedFlags makes the flags of command and its subcommands refuse a second value, unless they collect a list.
func refuseRepeatedFlags(command *cobra.Command) {
	for _, child := range command.Commands() {
		refuseRepeatedFlags(child)
	}
	command.Flags().VisitAll(func(f *pflag.Flag) {
		switch f.Value.(type) {
		case pflag.SliceValue, *numbersFlag:
		default:
			f.Value = &singleFlag{Value: f.Value}
		}
	})
}
