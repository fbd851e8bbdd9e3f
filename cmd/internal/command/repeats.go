package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// selectingFlags lists the flags that choose the jobs or schedules on which a command acts, by command. Whoever gives two
// values means both. With any other flag, a later value overrides an earlier one, such as the default in a wrapper script.
var selectingFlags = map[string][]string{
	"cancel":           {"id", "key", "kind", "seq"},
	"dead list":        filterNames,
	"dead purge":       filterNames,
	"dead retry":       append([]string{"all"}, filterNames...),
	"dead show":        filterNames,
	"dead summary":     filterNames,
	"job":              {"id", "key"},
	"jobs":             append([]string{"state"}, filterNames...),
	"pause":            {"key", "kind"},
	"peek":             {"key", "priority"},
	"purge":            {"key", "kind"},
	"rerun":            append([]string{"all", "resume", "state"}, filterNames...),
	"resume":           {"key", "kind"},
	"schedules delete": {"key"},
	"schedules list":   {"key"},
	"schedules pause":  {"key"},
	"schedules resume": {"key"},
	"schedules run":    {"key"},
	"schedules show":   {"key"},
	"signal":           {"id", "key", "seq"},
	"wake":             {"all", "id", "key"},
}

func selectsJobs(command *cobra.Command, flag string) bool {
	return slices.Contains(selectingFlags[strings.TrimPrefix(command.CommandPath(), command.Root().Name()+" ")], flag)
}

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
	case selectsJobs(f.command, f.name):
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
